- alert: OpenBaoMemberSealed
  # A member keeps its last value without `cluster` beside the current one with it.
  # On 2.6 the gauge of a sealed member expires after `prometheus_retention_time`.
  expr: >-
    max by (namespace, pod) (
    {__name__=~".+_core_unsealed", MEMBERS, cluster!=""}
    or on (pod) {__name__=~".+_core_unsealed", MEMBERS}
    ) == 0
    or max by (namespace, pod) (up{MEMBERS}) == 0
    or max by (namespace, pod) (
    up{MEMBERS} unless on (pod) {__name__=~".+_core_unsealed", MEMBERS}
    )
  for: 5m
  labels:
    severity: warning
  annotations:
    summary: An OpenBao member is sealed or gives no metrics. Run baoctl status.
- alert: OpenBaoNoLeader
  # A member without a quorum may still call itself active, while it holds elections.
  expr: >-
    absent(
    {__name__=~".+_core_active", MEMBERS} == 1
    unless on (pod) increase({__name__=~".+_raft_state_candidate", MEMBERS}[2m]) > 0
    )
  for: 3m
  labels:
    severity: critical
    namespace: "NAMESPACE"
  annotations:
    summary: OpenBao has no leader. Run baoctl status.
- alert: OpenBaoNoFailureTolerance
  # A former leader keeps its last value. A single member never has tolerance.
  expr: >-
    min by (namespace) (
    {__name__=~".+_autopilot_failure_tolerance", MEMBERS}
    and on (pod) {__name__=~".+_core_active", MEMBERS} == 1
    ) < 1
    and on () count(count by (pod) (up{MEMBERS})) > 1
  for: 10m
  labels:
    severity: warning
  annotations:
    summary: OpenBao loses its quorum if one more member fails. Run baoctl check.
- alert: OpenBaoBackupLate
  # It needs kube-state-metrics. The last start of the CronJob has had no success, or its next one is overdue.
  expr: >-
    kube_cronjob_status_last_schedule_time{namespace="NAMESPACE", cronjob=~".+-raft-backup|.+-snapshot"}
    unless on (namespace, cronjob) (
    kube_cronjob_status_last_successful_time >= kube_cronjob_status_last_schedule_time
    )
    or on (namespace, cronjob)
    kube_cronjob_next_schedule_time{namespace="NAMESPACE", cronjob=~".+-raft-backup|.+-snapshot"} < time()
  for: 2h
  labels:
    severity: warning
  annotations:
    summary: A scheduled snapshot of OpenBao is late. Run baoctl check.
