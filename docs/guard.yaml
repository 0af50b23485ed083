# The admission policy that refuses the old values of a release on Raft.
#
# It concerns only the ConfigMaps and StatefulSets with the label `baoctl/guard`, whose value is the
# number of members. A run applies it if it may. Otherwise an administrator does, once for the cluster:
#
#   baoctl docs guard-policy | kubectl apply -f -
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: baoctl-guard
spec:
  # A fault of this policy must not block a deployment.
  failurePolicy: Ignore
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: baoctl/guard, operator: Exists}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [configmaps]}
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets]}
  matchConditions:
    - name: was-guarded
      expression: "oldObject.metadata.?labels['baoctl/guard'].hasValue()"
    - name: not-by-baoctl
      expression: "!has(request.options.fieldManager) || request.options.fieldManager != 'baoctl'"
  variables:
    - name: hint
      expression: "oldObject.metadata.?annotations['baoctl/guard-hint'].orValue('See `baoctl docs guard`')"
    - name: quorum
      expression: "int(oldObject.metadata.labels['baoctl/guard']) / 2 + 1"
    # A stanza in HCL or JSON, on a line that is no comment.
    - name: raft
      expression: |-
        r'(?m)^\s*([^#/\s].*\W|")?(storage|backend)["\s:\[{]+raft\b'
    # baoctl tries a run that begins with one member as a dry run, and lifts the guard for the run itself.
    - name: isSet
      expression: "request.resource.resource == 'statefulsets' && !(has(request.dryRun) && request.dryRun)"
  validations:
    - expression: >-
        request.resource.resource != 'configmaps' ||
        object.?data.orValue({}).exists(key, object.data[key].matches(variables.raft)) ||
        !oldObject.?data.orValue({}).exists(key, oldObject.data[key].matches(variables.raft))
      messageExpression: >-
        'the data of this OpenBao is on Raft, and this change would configure another storage. ' + variables.hint
    - expression: >-
        !variables.isSet || object.spec.replicas >= variables.quorum ||
        object.spec.replicas >= oldObject.spec.replicas || object.spec.replicas == 0
      messageExpression: >-
        'this OpenBao needs ' + string(variables.quorum) + ' members for its quorum, and this change would leave ' +
        string(object.spec.replicas) + '. ' + variables.hint
    - expression: >-
        !variables.isSet ||
        object.spec.template.spec.containers.exists(it, it.?env.orValue([]).exists(it, it.name.endsWith('_RAFT_NODE_ID'))) ||
        !oldObject.spec.template.spec.containers.exists(it, it.?env.orValue([]).exists(it, it.name.endsWith('_RAFT_NODE_ID')))
      messageExpression: >-
        'the members of this OpenBao would lose their Raft ids by this change. ' + variables.hint
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: baoctl-guard
spec:
  policyName: baoctl-guard
  validationActions: [Deny]
