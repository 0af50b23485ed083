# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Replaces the unseal or recovery keys of a cluster on Raft. No member restarts. The old shares stay valid until the
# server has verified the new ones, as they are read back from where they are stored.
version: 1
name: rotate-keys
title: New unseal or recovery keys for a cluster on Raft
operation: rotate-keys
replicas: 3
steps:
  - id: backup
    title: Check everything, and save a snapshot
    rollback: nothing to undo, the cluster is unchanged
    actions:
      - preflight: {}
      - back-up: {}

  - id: trial
    title: Test the old keys or the seal on a copy of the data
    rollback: removes the scratch node
    actions:
      - try-change: {}

  - id: rotate
    title: Make new shares, store them, verify them, and update the unseal Secret
    rollback: possible until the new shares are in force; afterwards rotate again
    actions:
      - suspend-automation: {}
      - make-keys: {}
      - activate-keys: {}
      - update-unseal-secret: {}

  - id: finish
    title: Resume the suspended Jobs, and with --repo commit the change to Git
    rollback: possible until the new shares are in force; afterwards rotate again
    actions:
      - resume-automation: {}
      - write-repository: {}
