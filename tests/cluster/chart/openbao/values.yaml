# Names and defaults are the upstream chart's, so that a test's values fit either chart.
# Only this chart has server.shell.
fullnameOverride: ""

global:
  tlsDisable: true
  imagePullSecrets: []

injector:
  enabled: true
  # Upstream runs one, for every pod. The test cluster has no image of it.
  replicas: 0
  webhook:
    objectSelector: {matchLabels: {inject: "true"}}

server:
  image:
    registry: quay.io
    repository: openbao/openbao
    tag: 2.6.2
    pullPolicy: IfNotPresent

  # An upgrade changes no running pod: the operator deletes them one by one.
  updateStrategyType: OnDelete
  podManagementPolicy: OrderedReady
  # False for an image with nothing but the server: its configuration is read in place, and nothing in it is replaced.
  shell: true

  logLevel: ""
  extraArgs: ""
  resources: {}
  terminationGracePeriodSeconds: 10
  preStopSleepSeconds: 5
  # The command of the container's postStart hook.
  postStart: []

  readinessProbe:
    enabled: true
    # With a path an HTTP probe; without one `bao status`, which fails while the server is sealed.
    path: ""
    port: 8200
    failureThreshold: 2
    initialDelaySeconds: 5
    periodSeconds: 5
    successThreshold: 1
    timeoutSeconds: 3

  livenessProbe:
    enabled: false
    path: /v1/sys/health?standbyok=true
    port: 8200
    failureThreshold: 2
    initialDelaySeconds: 60
    periodSeconds: 5
    successThreshold: 1
    timeoutSeconds: 3

  extraEnvironmentVars: {}
  # Entries of {envName, secretName, secretKey}.
  extraSecretEnvironmentVars: []
  extraContainers: null
  volumes: []
  volumeMounts: []
  extraVolumeClaimTemplates: []

  affinity: |
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              {{- include "openbao.selector" . | nindent 10 }}
  tolerations: []
  nodeSelector: {}
  annotations: {}
  extraLabels: {}

  service:
    enabled: true
    active:
      enabled: true
      annotations: {}
    standby:
      enabled: true
      annotations: {}
    publishNotReadyAddresses: true
    port: 8200
    targetPort: 8200
    annotations: {}

  ingress:
    enabled: false
    # With HA it leads to the leader's Service.
    activeService: true

  authDelegator:
    enabled: true

  dataStorage:
    enabled: true
    size: 10Gi
    mountPath: /openbao/data
    storageClass: null
    accessMode: ReadWriteOnce
  auditStorage:
    enabled: false
    size: 10Gi
    mountPath: /openbao/audit
    storageClass: null
    accessMode: ReadWriteOnce
  # {whenDeleted, whenScaled}
  persistentVolumeClaimRetentionPolicy: {}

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

  ha:
    enabled: false
    replicas: 3
    apiAddr: null
    clusterAddr: null
    raft:
      enabled: false
      setNodeId: false
      config: |
        ui = true
        listener "tcp" {
          tls_disable = 1
          address = "[::]:8200"
          cluster_address = "[::]:8201"
        }
        storage "raft" {
          path = "/openbao/data"
        }
        service_registration "kubernetes" {}
    disruptionBudget:
      enabled: true
      maxUnavailable: null

  serviceAccount:
    create: true
    name: ""
    annotations: {}
    serviceDiscovery:
      enabled: true

  statefulSet:
    annotations: {}
    securityContext:
      pod: {}
      container: {}

serverTelemetry:
  serviceMonitor: {enabled: false, selectors: {}}
  prometheusRules: {enabled: false, selectors: {}, rules: []}
