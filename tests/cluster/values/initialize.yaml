# Overlay of seal-static: the server initialises itself, so there are no root token and no recovery keys.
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
      initialize "admin" {
        request "method" {
          operation = "update"
          path = "sys/auth/userpass"
          data = { type = "userpass" }
        }
        request "policy" {
          operation = "update"
          path = "sys/policies/acl/admin"
          data = { policy = "path \"*\" { capabilities = [\"create\", \"read\", \"update\", \"list\", \"sudo\"] }" }
        }
        request "user" {
          operation = "update"
          path = "auth/userpass/users/admin"
          data = { password = "canary-password", token_policies = ["admin"] }
        }
      }
