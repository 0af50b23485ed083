# Overlay: the server unseals itself by the Service `transit`, with a token in its configuration.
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
      seal "transit" {
        address = "http://transit:8200"
        token = "Y2FuYXJ5LW9mLXRoaXJ0eS10d28tYnl0ZXMtaW4taXQ="
        mount_path = "transit/"
        key_name = "bao"
      }
