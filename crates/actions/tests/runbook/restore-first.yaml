# A runbook as users may have copied it: it restores into one member, and has earlier names.
version: 1
name: migrate-raft-fast
title: File storage to Raft, restore before join
operation: migrate-raft
replicas: 3
steps:
  - id: backup
    title: Check everything and back up the live data
    rollback: nothing to undo, the server is unchanged
    manual: [back-up-volume]
    actions:
      - preflight: {}
      - back-up: {}
      - list-clients: {}

  - id: test-keys
    title: Test the unseal keys with a trial restore, and preview the switch
    rollback: removes the run's NetworkPolicy, if it added one; the server is unchanged
    actions:
      - read-keys: {}
      - trial-restore: {}
      - preview-switch: {}
      - open-ports: {}
      - back-up-volume: {}

  - id: switch
    title: Seal the source, copy its data and switch the release to one Raft member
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
      - replace-source: {}
      - await-storage: {storage: raft}

  - id: init
    title: Initialise a temporary cluster of one member
    rollback: possible until `baoctl cleanup`, without data loss
    actions:
      - init: {}
      - unseal: {members: first, key: temporary}

  - id: restore
    title: Restore the data and unseal it with the old keys
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
      - restore: {rewind-to: init}
      - move-namespaces: {rewind-to: init}
      - unseal: {members: first, key: old}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

  - id: join
    title: Start every member and join it to the leader
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
      - switch-to-raft: {}
      - await-storage: {storage: raft}
      - join: {}

  - id: unseal
    title: Unseal every member and wait until all of them vote
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--keep-writes` or `--export`
    actions:
      - unseal: {members: followers, key: old}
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
