# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Restarts a cluster on Raft, one member at a time and the leader last, so that the members load a changed
# configuration. A scratch node starts on that configuration first.
version: 1
name: restart
title: A restart of each member of a cluster on Raft
operation: restart
replicas: 3
steps:
  - id: backup
    title: Check everything, and save a snapshot
    rollback: nothing to undo, the cluster is unchanged
    actions:
      - preflight: {}
      - back-up: {}

  - id: trial
    title: Test the members' next configuration on a copy of the data
    rollback: removes the scratch node
    actions:
      - try-change: {}

  - id: followers
    title: Restart the followers
    rollback: starts and unseals a member that is down; the configuration stays
    actions:
      - roll-members: {to: followers}

  - id: leader
    title: Let a restarted member lead, and restart the last one
    rollback: starts and unseals a member that is down; the configuration stays
    actions:
      - roll-members: {to: all}
