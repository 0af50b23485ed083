# A plugin directory on a volume of each pod.
server:
  extraVolumeClaimTemplates:
    - metadata: {name: plugins}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  volumeMounts:
    - name: unseal
      mountPath: /openbao/unseal
      readOnly: true
    - name: plugins
      mountPath: /openbao/plugins
  standalone:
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
      plugin_directory = "/openbao/plugins"
