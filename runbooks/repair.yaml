# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Brings a cluster on Raft back to all its voters. With a leader, broken members join it again.
# Without one, the most advanced store becomes a cluster of one voter first.
version: 1
name: repair
title: Repair of broken members or of a lost quorum
operation: repair
replicas: 3
steps:
  - id: diagnose
    title: Start and unseal the members that do not serve, and examine their stores
    rollback: nothing to undo, no store is replaced
    actions:
      - preflight
      - examine-members

  - id: plan
    title: Decide what to repair
    rollback: nothing to undo, no store is replaced
    actions:
      - plan-repair

  - id: save
    title: Save the data; without a quorum, stop all members first
    rollback: starts the members again on their old Raft stores
    actions:
      - suspend-automation
      - save-stores

  - id: recover
    title: Without a quorum, give the first member the most advanced store
    rollback: starts the members again on their old Raft stores
    actions:
      - recover-quorum

  - id: join
    title: Let the other members join again, and compare every entry
    rollback: returns the old stores, unless the repaired cluster has served
    actions:
      - rejoin-members
      - compare-entries
      - compare-members
      - resume-automation
