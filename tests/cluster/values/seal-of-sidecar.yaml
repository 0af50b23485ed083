# Overlay: a sidecar writes the key of the seal, from the Secret `seal`.
server:
  standalone:
    config: |
      listener "tcp" {
        tls_disable = 1
        address = "[::]:8200"
        cluster_address = "[::]:8201"
      }
      storage "file" {
        path = "/openbao/data"
      }
      seal "static" {
        current_key_id = "one"
        current_key = "file:///agent/key"
      }
  volumes: [{name: agent, emptyDir: {}}]
  volumeMounts: [{name: agent, mountPath: /agent}]
  extraContainers:
    - name: seal-agent
      image: quay.io/openbao/openbao:2.6.2
      command: [sh, -c, 'printf %s "$KEY" >/agent/key; trap exit TERM; sleep 86400 & wait']
      env: [{name: KEY, valueFrom: {secretKeyRef: {name: seal, key: key}}}]
      volumeMounts: [{name: agent, mountPath: /agent}]
      readinessProbe: {exec: {command: [sh, -c, "[ -s /agent/key ]"]}, periodSeconds: 2}
