# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Moves a server on file storage to Raft through OpenBao's API alone. All voters form a temporary cluster, and the data
# is restored into it. Clients wait for all of that, much longer than with migrate-raft.yaml.
version: 1
name: migrate-by-restore
title: File storage to Raft, by a restore into a temporary cluster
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
      - preview-switch: {}
      - prepare-followers: {}
      - open-ports: {}
      - suspend-automation: {}
      - stash-unseal-key: {}
      - stop-other-cluster: {}
      - seal-source: {}
      - write-migration-lock: {}
      - copy-sealed-data: {include-raft-tls: true}
      - switch-to-raft: {}
      - replace-source: {}
      - await-storage: {storage: raft}

  - id: init
    title: Initialise a temporary cluster
    rollback: possible until `baoctl cleanup`, without data loss
    actions:
      - init: {}
      - unseal: {members: first, key: temporary}

  - id: join
    title: Join the followers to the temporary cluster
    rollback: possible until `baoctl cleanup`, without data loss
    actions:
      - join: {}

  - id: unseal
    title: Unseal every member and wait until all of them vote
    rollback: possible until `baoctl cleanup`, without data loss
    actions:
      - unseal: {members: followers, key: temporary}
      - await-voters: {}

  - id: restore
    title: "Restore the data and unseal it with the old keys: clients return"
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
      - restore: {rewind-to: init}
      - unseal: {members: all, key: old}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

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
