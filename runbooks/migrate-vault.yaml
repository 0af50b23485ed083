# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Moves the data of a HashiCorp Vault to the empty release of OpenBao beside it, by a written store as in
# migrate-raft.yaml. The Vault is stopped with its data as it was, and a rollback starts it again. One on Raft is not
# sealed: all its members stop at `seal-source`, and the newest store is copied.
version: 1
name: migrate-vault
title: From Vault or OpenBao to a separate OpenBao release
operation: migrate-vault
replicas: 3
steps:
  - id: snapshot
    title: Check everything and back up the live data of the source
    rollback: nothing to undo, the source is unchanged
    actions:
      - preflight: {}
      - back-up: {}

  - id: record-keys
    title: Test the keys and the new server on a copy of the data
    rollback: removes the run's NetworkPolicy, if it added one; the source is unchanged
    actions:
      - read-keys: {}
      - trial-restore: {}
      - trial-store: {}
      - preview-switch: {}
      - open-ports: {}

  - id: apply
    title: "Apply Raft, then stop the source and copy its data: the outage starts"
    rollback: possible until `baoctl cleanup`, without data loss
    actions:
      - preview-switch: {replicas: 1}
      - prepare-followers: {}
      - open-ports: {}
      - suspend-automation: {}
      - route-to-first: {}
      - stash-unseal-key: {}
      - switch-to-raft: {replicas: 1}
      - seal-source: {}
      - write-migration-lock: {}
      - copy-sealed-data: {include-raft-tls: true}
      - stop-source: {}

  - id: init
    title: "Start the first member on Raft with the data: clients return"
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    actions:
      - write-store: {}
      - replace-source: {}
      - await-storage: {storage: raft}
      - unseal: {members: first, key: old}
      - take-services: {}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

  - id: join
    title: Start any followers, which find the leader
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    actions:
      - switch-to-raft: {}
      - await-storage: {storage: raft}
      - join: {}

  - id: unseal
    title: Unseal the followers, which load the leader's data
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    actions:
      - unseal: {members: followers, key: old}

  - id: restore
    title: Wait until every member has the data and votes
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    actions:
      - route-to-all: {}
      - take-services: {}
      - await-voters: {}

  - id: verify
    title: Compare every entry on every voter with the source
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    manual: [check-clients]
    actions:
      - await-voters: {}
      - compare-configuration: {}
      - compare-entries: {}

  - id: land
    title: Resume the suspended Jobs
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    manual: [update-git]
    actions:
      - resume-automation: {}
      - check-guard-rails: {}
