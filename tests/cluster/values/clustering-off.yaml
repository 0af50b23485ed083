# Overlay: an option that file storage accepts and Raft does not.
server:
  standalone:
    config: |
      disable_clustering = true
      listener "tcp" {
        tls_disable = 1
        address = "[::]:8200"
      }
      storage "file" {
        path = "/openbao/data"
      }
