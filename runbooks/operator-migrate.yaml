# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Moves a server on file storage to Raft. `bao operator migrate` writes the data to a Raft store on the
# same volume, without a temporary cluster and a restore. The followers join with the old keys.
# Its outage grows faster with the entries than those of the other runbooks.
version: 1
name: operator-migrate
title: File storage to Raft with `bao operator migrate`, offline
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
      - copy-sealed-data: {}
      - switch-to-raft: {replicas: 1}

  - id: init
    title: "Start the first member on what `bao` has migrated: clients return"
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
      - operator-migrate: {}
      - replace-source: {}
      - await-storage: {storage: raft}
      - unseal: {members: first, key: old}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

  - id: join
    title: Start any followers, which find the leader
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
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
