# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Adds members to a release on Raft. The cluster keeps its data and serves clients all the time: new members join it,
# are unsealed with its own keys, and get the data from the leader.
version: 1
name: scale
title: More voters for a release on Raft
operation: scale
replicas: 3
steps:
  - id: backup
    title: Check everything, save a snapshot and preview the change
    rollback: nothing to undo, the release is unchanged
    actions:
      - preflight: {}
      - read-keys: {}
      - back-up: {}
      - preview-switch: {}

  - id: prepare
    title: Prepare volumes and network of the new members, and suspend Jobs that change the release
    rollback: resumes the Jobs; the PVCs of the new members stay
    actions:
      - prepare-followers: {}
      - open-ports: {}
      - suspend-automation: {}

  - id: join
    title: Start the new members, join and unseal them, and wait until all of them vote
    rollback: possible until `baoctl cleanup`, without data loss; the new members leave the cluster
    actions:
      - route-to-first: {}
      - add-members: {}
      - join: {}
      - await-voters: {}
      - route-to-all: {}

  - id: verify
    title: Compare every entry between the members
    rollback: possible until `baoctl cleanup`, without data loss; the new members leave the cluster
    actions:
      - compare-entries: {}

  - id: finish
    title: Resume the suspended Jobs, and with --repo commit the change to Git
    rollback: possible until `baoctl cleanup`, without data loss; the new members leave the cluster
    manual: [update-git]
    actions:
      - resume-automation: {}
      - write-repository: {}
      - check-guard-rails: {}
