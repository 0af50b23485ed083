# The smallest permissions that a run of `baoctl migrate-raft` needs on a cluster.
#
# Replace `openbao` with the namespace of the release, and `openbao-operator` with the user who runs
# baoctl. Delete the objects after `baoctl cleanup`. For a ServiceAccount use `kind: ServiceAccount`
# with its `name` and `namespace`, and no `apiGroup`. For releases in several namespaces give the
# ClusterRoleBinding one subject for each.
#
# `baoctl check` asks the API server about the same table (`cluster-permissions`), and a test keeps
# both equal. The rules of one driver are together: delete those of the drivers that you do not use.
#
# They do not let a run make the admission policy against old values: see `baoctl docs guard`.
#
# The rules cover the default objects of the upstream chart, and its Ingress. `helm upgrade` needs
# `get` and `patch` on any other object of the chart: the check `release-switch` names them.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: baoctl
  namespace: openbao
rules:
  # The members, a helper pod beside a volume, the scratch node.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, create, patch, delete]
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  # The members' API and data directory. API servers require `get` or `create` to open a stream.
  - apiGroups: [""]
    resources: [pods/exec, pods/portforward]
    verbs: [get, create]
  # The reason why a pod does not start.
  - apiGroups: [""]
    resources: [events]
    verbs: [get, list]
  # The PVCs; those of the followers are created before the outage.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, create]
  # The unseal Secret and the run's own Secrets.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, update, delete]
  # The server's configuration, and that of the scratch node.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, delete]
  # The Services by which members find each other, and clients find them.
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, patch]
  # Members that must stay stopped are removed by scaling.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, patch]
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    verbs: [get, patch]
  # Optional: where no quota counts them, the pods of the trials run side by side.
  - apiGroups: [""]
    resources: [resourcequotas]
    verbs: [list]
  # Limits of evictions.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list]
  # Policies that close the members' ports, and the run's own that opens them.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, create, delete]
  # Automation is suspended during the run. The objects of Flux and Argo CD are often in another
  # namespace: it needs the last three rules as well. Delete those that you do not use.
  # A HelmRelease in another namespace keeps helm's record there: with --driver helm, that namespace
  # also needs `get`, `list`, `create`, `update` and `delete` of secrets.
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [get, list, patch]
  - apiGroups: [helm.toolkit.fluxcd.io]
    resources: [helmreleases]
    verbs: [get, list, patch]
  - apiGroups: [kustomize.toolkit.fluxcd.io]
    resources: [kustomizations]
    verbs: [get, patch]
  # `land` after new keys: the commit that Flux has fetched.
  - apiGroups: [source.toolkit.fluxcd.io]
    resources: [gitrepositories, ocirepositories]
    verbs: [get]
  - apiGroups: [argoproj.io]
    resources: [applications]
    verbs: [patch]
  # A backup of the volume before the outage. Velero's rule belongs into its own namespace.
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots]
    verbs: [get, create]
  - apiGroups: [velero.io]
    resources: [backups]
    verbs: [get, create]
  # The routes of clients, which are read after the move. Delete those that you do not use.
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [list]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [httproutes, tlsroutes]
    verbs: [list]
  - apiGroups: [route.openshift.io]
    resources: [routes]
    verbs: [list]
  - apiGroups: [traefik.io]
    resources: [ingressroutes]
    verbs: [list]
  # One run at a time: a Lease named baoctl-<release>.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update, delete]

  # --driver helm: the Secrets with helm's revisions, and the chart's objects. The chart's own Role
  # contains `watch` and `update` of pods, and only a user with a permission may write it into a
  # Role.
  - apiGroups: [""]
    resources: [pods]
    verbs: [watch, update]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [configmaps, services, serviceaccounts]
    verbs: [get, list, create, update, patch, delete]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, create, update, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, create, update, patch, delete]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles, rolebindings]
    verbs: [get, list, create, update, patch, delete]
  - apiGroups: [monitoring.coreos.com]
    resources: [servicemonitors, prometheusrules]
    verbs: [get, create, update, patch, delete]
  # The chart's injector and Ingress.
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, patch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [get, patch]

  # A copy of each CronJob that saves snapshots, and in `baoctl reseed` of each Job that configures the
  # platform.
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, create, delete]

  # `baoctl backup --schedule` also needs `get`, `create` and `patch` of persistentvolumeclaims, and
  # these and `delete` of cronjobs, serviceaccounts and networkpolicies; with --s3 also of configmaps.
  # With `create` of localsubjectaccessreviews it first checks that the servers may review tokens.

  # --driver manifests: the configuration, and a disruption budget if there is none.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [patch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [create, patch, delete]
  # Under Argo CD or Flux, the leader's Service and its Role. Without these rules clients stay at the
  # Service of all members.
  - apiGroups: [""]
    resources: [services]
    verbs: [get, create, patch, delete]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles, rolebindings]
    verbs: [get, create, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: baoctl
  namespace: openbao
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: baoctl
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: User
    name: openbao-operator
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: baoctl
rules:
  # The number of usable nodes. Without this rule count them yourself.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list]
  # Cilium's policies, and the labels of the namespace, which policies may select. Without the first
  # rule, baoctl does not see ports that only Cilium closes between the members: open them yourself.
  - apiGroups: [cilium.io]
    resources: [ciliumnetworkpolicies, ciliumclusterwidenetworkpolicies]
    verbs: [list]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  # --driver helm: the chart's objects outside the namespace. Name your release's webhook. A user
  # who may patch it can change any new pod of the cluster: without an injector, delete that rule.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles, clusterrolebindings]
    verbs: [get]
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [openbao-agent-injector-cfg]
    verbs: [get, patch]
  # Flux's HelmReleases, if that of the release is in another namespace.
  - apiGroups: [helm.toolkit.fluxcd.io]
    resources: [helmreleases]
    verbs: [list]
  # On k3s and RKE2: whether a refusal of the guard would uninstall the release.
  - apiGroups: [helm.cattle.io]
    resources: [helmcharts, helmchartconfigs]
    verbs: [list]
  # Argo CD's Applications, to find the one that manages the release, and who creates it.
  - apiGroups: [argoproj.io]
    resources: [applications]
    verbs: [list]
  - apiGroups: [argoproj.io]
    resources: [applicationsets]
    verbs: [get]
  # Backup systems. Without these rules, and with one of them installed, only the run's own backup is
  # made.
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses]
    verbs: [list]
  - apiGroups: [velero.io]
    resources: [backupstoragelocations, podvolumebackups, datauploads, schedules]
    verbs: [list]
  # Clients of the server, in every namespace. Without one of these rules some are not found, and a
  # migration needs --accept cluster-clients. Events tell how often they failed during the outage.
  - apiGroups: [""]
    resources: [pods, configmaps, events]
    verbs: [list]
  - apiGroups: [secrets-store.csi.x-k8s.io]
    resources: [secretproviderclasses]
    verbs: [list]
  - apiGroups: [generators.external-secrets.io]
    resources: [vaultdynamicsecrets, webhooks, clustergenerators]
    verbs: [list]
  - apiGroups: [external-secrets.io]
    resources: [secretstores, clustersecretstores]
    verbs: [list]
  - apiGroups: [external-secrets.io]
    resources: [externalsecrets, pushsecrets]
    verbs: [list, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: baoctl
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: baoctl
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: User
    name: openbao-operator
