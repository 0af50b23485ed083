# The state before a migration: one server on file storage, unsealed by a hook from a mounted Secret.
# No `service_registration`: the server refuses it on file storage.
# The Secret `openbao-unseal` must exist first; its value may be empty until the server is initialised.
server:
  standalone:
    enabled: true
    config: |
      ui = true
      listener "tcp" {
        tls_disable = 1
        address = "[::]:8200"
        cluster_address = "[::]:8201"
      }
      storage "file" {
        path = "/openbao/data"
      }
      audit "file" "file" {
        options = {
          file_path = "/openbao/audit/audit.log"
        }
      }

  dataStorage:
    size: 1Gi
  auditStorage:
    enabled: true
    size: 1Gi

  volumes:
    - name: unseal
      secret:
        secretName: openbao-unseal
  volumeMounts:
    - name: unseal
      mountPath: /openbao/unseal
      readOnly: true
  extraEnvironmentVars:
    # The same hooks then serve releases that mount it elsewhere.
    UNSEAL_KEY_FILE: /openbao/unseal/unseal-key

  # Starts a script in the background and returns: the server starts only beside the hook. The script has a session and
  # files of its own, because the hook counts as running while anything holds its output.
  # It reads the file repeatedly, one share per line, until the server is unsealed. It waits while the file is empty.
  postStart:
    - /bin/sh
    - -c
    - |
      cat > /tmp/unseal.sh <<'END'
      until [ -s "$UNSEAL_KEY_FILE" ] && bao status; do
        while read -r share || [ -n "$share" ]; do
          [ -z "$share" ] || bao operator unseal "$share"
        done < "$UNSEAL_KEY_FILE"
        sleep 2
      done
      END
      setsid sh /tmp/unseal.sh </dev/null >/tmp/unseal.log 2>&1 &

  # Ready also while sealed or empty, so that OrderedReady does not hold back the pods that must join.
  readinessProbe:
    path: /v1/sys/health?standbyok=true&sealedcode=204&uninitcode=204
    initialDelaySeconds: 1
    periodSeconds: 2

# The cluster has no image of the injector, so no pod may wait for its webhook.
injector:
  replicas: 0
  webhook:
    objectSelector: {matchLabels: {inject: "true"}}
