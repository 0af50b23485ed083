# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Upgrades a cluster on Raft, one member at a time and the leader last. Once the new version has led, the old one may no
# longer open the data: a rollback then restores the snapshot from right before that.
version: 1
name: upgrade
title: A newer OpenBao for a cluster on Raft
operation: upgrade
replicas: 3
steps:
  - id: backup
    title: Check everything, and save a snapshot
    rollback: nothing to undo, the cluster is unchanged
    actions:
      - preflight: {}
      - back-up: {}

  - id: trial
    title: Test the new version on a copy of the data
    rollback: removes the scratch node
    actions:
      - try-change: {}

  - id: followers
    title: Give the release the new version, and restart the followers
    rollback: restarts the followers on the old version, without data loss
    actions:
      - suspend-automation: {}
      - set-version: {}
      - roll-members: {to: followers}

  - id: leader
    title: "Pass the point of no return: save a snapshot, let the new version lead, and restart the last member"
    rollback: possible until `baoctl cleanup`; it restores the snapshot, and loses later writes
    actions:
      - save-return-point: {}
      - roll-members: {to: all}

  - id: finish
    title: Resume the suspended Jobs, and with --repo commit the change to Git
    rollback: possible until `baoctl cleanup`; it restores the snapshot, and loses later writes
    actions:
      - resume-automation: {}
      - write-repository: {}
