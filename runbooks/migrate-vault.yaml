# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Moves the data of a HashiCorp Vault to the empty release of OpenBao beside it. The new members start while the Vault
# still serves; the rest is as in migrate-raft.yaml. The Vault is stopped with its data as it was, and a rollback starts
# it again. One on Raft is not sealed: all its members stop at `seal-source`, and the newest store is copied.
version: 1
name: migrate-vault
title: From Vault or OpenBao to a separate OpenBao release
operation: migrate-vault
replicas: 3
steps:
  - id: backup
    title: Check everything and back up the live data of the source
    rollback: nothing to undo, the source is unchanged
    actions:
      - preflight: {}
      - back-up: {}

  - id: test-keys
    title: Test the unseal keys with a trial restore, and preview the switch
    rollback: removes the run's NetworkPolicy, if it added one; the source is unchanged
    actions:
      - read-keys: {}
      - trial-restore: {}
      - preview-switch: {}
      - open-ports: {}

  - id: switch
    title: Start empty Raft members, then stop the source and copy its data
    rollback: possible until `baoctl cleanup`, without data loss
    actions:
      - preview-switch: {}
      - prepare-followers: {}
      - open-ports: {}
      - suspend-automation: {}
      - stash-unseal-key: {}
      - switch-to-raft: {}
      - await-storage: {storage: raft}
      - seal-source: {}
      - write-migration-lock: {}
      - copy-sealed-data: {include-raft-tls: true}
      - stop-source: {}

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
    title: Restore the data and unseal it with the keys of the source
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    actions:
      - restore: {rewind-to: init}
      - unseal: {members: all, key: old}
      - take-services: {}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

  - id: verify
    title: Compare every entry on every voter with the source
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    manual: [check-clients]
    actions:
      - await-voters: {}
      - compare-configuration: {}
      - compare-entries: {}

  - id: finish
    title: Resume the suspended Jobs
    rollback: possible until `baoctl cleanup`; loses what clients write after the unseal (`--export` saves it)
    manual: [update-git]
    actions:
      - resume-automation: {}
      - check-guard-rails: {}
