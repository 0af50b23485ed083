# The chart's ServiceMonitor scrapes the server. The second listener gives metrics only for a token.
server:
  standalone:
    config: |
      listener "tcp" {
        tls_disable = 1
        address = "[::]:8200"
        cluster_address = "[::]:8201"
        telemetry {
          unauthenticated_metrics_access = true
        }
      }
      listener "tcp" {
        tls_disable = 1
        address = "[::]:8202"
      }
      storage "file" {
        path = "/openbao/data"
      }
      telemetry {}

serverTelemetry:
  serviceMonitor:
    enabled: true
    selectors: {release: metrics}
