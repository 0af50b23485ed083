# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Moves a server on file storage to Raft. All voters form a temporary cluster before the data is restored into it, so
# that clients are served by all of them from the start.
# migrate-raft-fast.yaml restores first: its outage is shorter, but one voter serves until the others have joined.
version: 1
name: migrate-raft
title: File storage to Raft, join before restore
operation: migrate-raft
replicas: 3
steps:
  - id: backup
    title: Snapshot the live data, after checking everything
    rollback: nothing to undo, the server is unchanged
    manual: [back-up-volume]
    actions:
      - preflight: {}
      - back-up: {}
      - list-clients: {}

  - id: test-keys
    title: Record keys, test them with a trial restore, and preview the switch
    rollback: removes the run's NetworkPolicy, if it added one; the server is unchanged
    actions:
      - read-keys: {}
      - trial-restore: {}
      - preview-switch: {}
      - open-ports: {}
      - back-up-volume: {}

  - id: switch
    title: Apply Raft to the release, after sealing the source and copying its data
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
    title: Init a temporary cluster, exactly once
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
    title: Restore the data and unseal it with the old keys
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
      - restore: {rewind-to: init}
      - unseal: {members: all, key: old}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

  - id: verify
    title: Verify every entry on every voter against the source
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    manual: [check-clients]
    actions:
      - await-voters: {}
      - compare-configuration: {}
      - compare-entries: {}
      - sync-clients: {}

  - id: finish
    title: Land the change in Git with --repo, resume the Jobs and test backups
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    manual: [update-git]
    actions:
      - resume-automation: {}
      - run-backup-jobs: {}
      - verify-backups: {}
      - write-repository: {}
      - check-guard-rails: {}
