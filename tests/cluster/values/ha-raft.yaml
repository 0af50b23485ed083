# The state after a migration: three voters. Add it to the values that the release has.
server:
  standalone:
    enabled: false
  ha:
    enabled: true
    replicas: 3
    raft:
      enabled: true
      setNodeId: true
      config: |
        ui = true
        disable_standby_reads = true
        listener "tcp" {
          tls_disable = 1
          address = "[::]:8200"
          cluster_address = "[::]:8201"
        }
        storage "raft" {
          path = "/openbao/data"
          performance_multiplier = 1
          retry_join {
            leader_api_addr = "http://{{ include "openbao.fullname" . }}-0.{{ include "openbao.fullname" . }}-internal:8200"
          }
          retry_join {
            leader_api_addr = "http://{{ include "openbao.fullname" . }}-1.{{ include "openbao.fullname" . }}-internal:8200"
          }
          retry_join {
            leader_api_addr = "http://{{ include "openbao.fullname" . }}-2.{{ include "openbao.fullname" . }}-internal:8200"
          }
        }
        service_registration "kubernetes" {}
        audit "file" "file" {
          options = {
            file_path = "/openbao/audit/audit.log"
          }
        }
