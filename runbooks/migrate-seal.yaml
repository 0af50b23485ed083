# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Gives a cluster on Raft another seal. The followers restart with both seals, and the first of them that leads migrates
# the data. Then every member restarts with the new seal alone.
version: 1
name: migrate-seal
title: Another seal for a cluster on Raft
operation: migrate-seal
replicas: 3
steps:
  - id: backup
    title: Check everything, and save a snapshot
    rollback: nothing to undo, the cluster is unchanged
    actions:
      - preflight: {}
      - back-up: {}

  - id: trial
    title: Test the new seal on a copy of the data
    rollback: removes the scratch node
    actions:
      - try-change: {}

  - id: migrate
    title: Restart the followers with the new seal, and let one of them lead and migrate the data
    rollback: possible until `baoctl cleanup`, without data loss; the old seal returns
    actions:
      - suspend-automation: {}
      - add-seal: {}
      - roll-members: {to: new-leader}

  - id: restart
    title: Restart every member with the new seal alone, and take the share out of the unseal Secret
    rollback: possible until `baoctl cleanup`, without data loss; the old seal returns
    actions:
      - settle-seal: {}
      - roll-members: {to: all}
      - update-unseal-secret: {}

  - id: finish
    title: Resume the suspended Jobs, and with --repo commit the change to Git
    rollback: possible until `baoctl cleanup`, without data loss; the old seal returns
    actions:
      - resume-automation: {}
      - write-repository: {}
