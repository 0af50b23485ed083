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
    # That stanza up to the end of its `path`, without a slash there. Comments and other texts are passed over.
    - name: upToPath
      expression: |-
        variables.raft + r'"?(#.*\n|//.*\n|/\*(?s:.*?)\*/|"[^"\n]*"|[^#/"])*?"?\bpath"?\s*[=:]\s*"[^"]*[^"/]'
    # The paths of the Raft store: before the change, and after it.
    - name: paths
      expression: >-
        [oldObject, object].map(it, it.?data.orValue({}).map(key, it.data[key].find(variables.upToPath))
          .filter(found, found != '').map(found, found.substring(found.lastIndexOf('"') + 1)))
    # Where the server has the volume with that store: before the change, and after it.
    - name: mounts
      expression: >-
        [oldObject, object].map(it, it.spec.template.spec.containers[0].?volumeMounts.orValue([])
          .filter(mount, mount.name == 'data').map(mount, mount.mountPath + ' ' + mount.?subPath.orValue('')))
    # baoctl tries a run that begins with one member as a dry run, and lifts the guard for the run itself.
    - name: isSet
      expression: "request.resource.resource == 'statefulsets' && !(has(request.dryRun) && request.dryRun)"
  # Without `reason`, a refusal says "invalid", which a forced apply answers by deleting the object.
  validations:
    - expression: >-
        request.resource.resource != 'configmaps' ||
        object.?data.orValue({}).exists(key, object.data[key].matches(variables.raft)) ||
        !oldObject.?data.orValue({}).exists(key, oldObject.data[key].matches(variables.raft))
      reason: Forbidden
      messageExpression: >-
        'the data of this OpenBao is on Raft, and this change would configure another storage. ' + variables.hint
    - expression: >-
        request.resource.resource != 'configmaps' || variables.paths[0] == [] || variables.paths[1] == [] ||
        variables.paths[1].exists(it, it in variables.paths[0])
      reason: Forbidden
      messageExpression: >-
        'the Raft store of this OpenBao is in ' + variables.paths[0][0] + ', and this change would start its members empty in ' +
        variables.paths[1][0] + '. ' + variables.hint
    - expression: >-
        !variables.isSet || variables.mounts[0].all(it, it in variables.mounts[1])
      reason: Forbidden
      messageExpression: >-
        'the members of this OpenBao would not find their Raft store with another mount of its volume. ' + variables.hint
    - expression: >-
        !variables.isSet || object.spec.replicas >= variables.quorum ||
        object.spec.replicas >= oldObject.spec.replicas || object.spec.replicas == 0
      reason: Forbidden
      messageExpression: >-
        'this OpenBao needs ' + string(variables.quorum) + ' members for its quorum, and this change would leave ' +
        string(object.spec.replicas) + '. ' + variables.hint
    - expression: >-
        !variables.isSet ||
        object.spec.template.spec.containers.exists(it, it.?env.orValue([]).exists(it, it.name.endsWith('_RAFT_NODE_ID'))) ||
        !oldObject.spec.template.spec.containers.exists(it, it.?env.orValue([]).exists(it, it.name.endsWith('_RAFT_NODE_ID')))
      reason: Forbidden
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
