# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Moves a server on file storage to Raft. baoctl writes the Raft store of the first member itself, and clients return
# to that member before the others join. The format of that store is internal to OpenBao, so the server's own version
# opens one before the outage. If it cannot, migrate-by-restore.yaml and operator-migrate.yaml remain.
version: 1
name: migrate-raft
title: File storage to Raft
operation: migrate-raft
replicas: 3
steps:
  - id: snapshot
    title: Check everything and back up the live data
    rollback: nothing to undo, the server is unchanged
    manual: [back-up-volume]
    actions:
      - preflight: {}
      - back-up: {}
      - list-clients: {}

  - id: record-keys
    title: Test the keys and the new server on a copy of the data
    rollback: removes the run's NetworkPolicy, if it added one; the server is unchanged
    actions:
      - read-keys: {}
      - trial-restore: {}
      - trial-store: {}
      - preview-switch: {}
      - open-ports: {}
      - back-up-volume: {}

  - id: apply
    title: "Seal the source, copy its data and apply Raft: the outage starts"
    rollback: possible until `baoctl cleanup`, without data loss
    actions:
      - preview-switch: {replicas: 1}
      - prepare-followers: {}
      - open-ports: {}
      - suspend-automation: {}
      - route-to-first: {}
      - stash-unseal-key: {}
      - stop-other-cluster: {}
      - seal-source: {}
      - write-migration-lock: {}
      - copy-sealed-data: {include-raft-tls: true}
      - switch-to-raft: {replicas: 1}

  - id: init
    title: "Start the first member on Raft with the data: clients return"
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
      - write-store: {}
      - replace-source: {}
      - await-storage: {storage: raft}
      - unseal: {members: first, key: old}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

  - id: join
    title: Start any followers, which find the leader
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
      - open-ports-in-rescue: {}
      - switch-to-raft: {}
      - await-storage: {storage: raft}
      - join: {}

  - id: unseal
    title: Unseal the followers, which load the leader's data
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
      - unseal: {members: followers, key: old}

  - id: restore
    title: Wait until every member has the data and votes
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
      - route-to-all: {}
      - await-voters: {}

  - id: verify
    title: Compare every entry on every voter with the source
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    manual: [check-clients]
    actions:
      - await-voters: {}
      - archive-sealed-data: {}
      - compare-configuration: {}
      - compare-entries: {}
      - sync-clients: {}

  - id: land
    title: Resume the Jobs, test backups, and with --repo commit to Git
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    manual: [update-git]
    actions:
      - resume-automation: {}
      - run-backup-jobs: {}
      - verify-backups: {}
      - write-repository: {}
      - check-guard-rails: {}
