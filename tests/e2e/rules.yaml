apiVersion: v1
kind: LimitRange
metadata: {name: least}
spec:
  limits:
    - {type: Container, min: {cpu: 15m, memory: 32Mi}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: three-members}
spec:
  hard: {pods: 3, persistentvolumeclaims: 6, requests.cpu: 60m, requests.memory: 192Mi}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: e2e-rules}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: e2e-rules}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
  validations:
    - expression: object.metadata.labels.team == 'platform'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: e2e-rules}
spec: {policyName: e2e-rules, validationActions: [Deny]}
