# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Replaces a server by a new cluster with new keys and none of the data, for a server that Jobs configure and fill.
# It refuses a source that holds data, unless you pass `--lose-data`. The old data directory and the old keys stay until
# `baoctl cleanup`, so that a rollback is possible.
version: 1
name: reseed
title: A new Raft cluster with new keys and no data, filled by your Jobs
operation: reseed
replicas: 3
steps:
  - id: snapshot
    title: Check everything, confirm that the data may be lost, and back it up
    rollback: nothing to undo, the server is unchanged
    manual: [back-up-volume]
    actions:
      - preflight: {}
      - abandon-data: {}
      - back-up: {}

  - id: record-keys
    title: Test the old unseal keys with a trial restore, and preview the switch
    rollback: removes the run's NetworkPolicy, if it added one; the server is unchanged
    actions:
      - read-keys: {}
      - trial-restore: {}
      - preview-switch: {}
      - open-ports: {}

  - id: apply
    title: Seal the source, copy its data and switch the release to one Raft member
    rollback: possible until `baoctl cleanup`, without data loss
    actions:
      - preview-switch: {replicas: 1}
      - prepare-followers: {}
      - open-ports: {}
      - suspend-automation: {}
      - route-to-first: {}
      - stash-unseal-key: {}
      - seal-source: {}
      - write-migration-lock: {}
      - copy-sealed-data: {}
      - switch-to-raft: {replicas: 1}
      - replace-source: {}
      - await-storage: {storage: raft}

  - id: init
    title: Initialise the new cluster, store its keys and unseal it
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    actions:
      - init: {}
      - store-keys: {}
      - unseal: {members: first, key: new}

  - id: join
    title: Start every member and join it to the leader
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    actions:
      - switch-to-raft: {}
      - await-storage: {storage: raft}
      - join: {}

  - id: unseal
    title: Unseal every member and wait until all of them vote
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    actions:
      - unseal: {members: followers, key: new}
      - route-to-all: {}
      - await-voters: {}

  - id: seed
    title: Run the Jobs that configure and fill the server
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    actions:
      - run-jobs: {jobs: [vault-config, vault-seed]}

  - id: verify
    title: List the data that the new cluster does not have
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    manual: [check-clients]
    actions:
      - await-voters: {}
      - list-lost-data: {}

  - id: land
    title: Resume the suspended Jobs
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    manual: [update-git]
    actions:
      - resume-automation: {}
      - check-guard-rails: {}
