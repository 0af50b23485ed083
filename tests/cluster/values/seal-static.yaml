# Overlay: the server unseals itself by a key from the Secret `seal`.
server:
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
      seal "static" {
        current_key_id = "one"
        current_key = "env://SEAL_KEY"
      }
  extraSecretEnvironmentVars:
    - {envName: SEAL_KEY, secretName: seal, secretKey: key}
