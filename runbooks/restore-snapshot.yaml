# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Restores a Raft snapshot (`bao operator raft snapshot save`) into a release whose members hold no data: after the loss
# of a cluster, or to rehearse that. The order is that of migrate-by-restore.yaml.
version: 1
name: restore-snapshot
title: Raft snapshot to an empty release, join before restore
operation: restore
replicas: 3
steps:
  - id: snapshot
    title: Check the snapshot, and that the release holds no data
    rollback: nothing to undo
    actions:
      - preflight: {}

  - id: record-keys
    title: Test the unseal keys with a trial restore, and preview the switch
    rollback: removes the run's NetworkPolicy, if it added one; the server is unchanged
    actions:
      - read-keys: {}
      - trial-restore: {}
      - preview-switch: {}
      - open-ports: {}

  - id: apply
    title: Prepare the snapshot and start empty Raft members
    rollback: possible; the release is empty again afterwards
    actions:
      - preview-switch: {}
      - prepare-followers: {}
      - open-ports: {}
      - suspend-automation: {}
      - stash-unseal-key: {}
      - prepare-snapshot: {}
      - switch-to-raft: {}
      - await-storage: {storage: raft}

  - id: init
    title: Initialise a temporary cluster
    rollback: possible; the release is empty again afterwards
    actions:
      - init: {}
      - unseal: {members: first, key: temporary}

  - id: join
    title: Join the followers to the temporary cluster
    rollback: possible; the release is empty again afterwards
    actions:
      - join: {}

  - id: unseal
    title: Unseal every member and wait until all of them vote
    rollback: possible; the release is empty again afterwards
    actions:
      - unseal: {members: followers, key: temporary}
      - await-voters: {}

  - id: restore
    title: Restore the data and unseal it with the old keys
    rollback: possible until the unseal with the old key
    actions:
      - restore: {rewind-to: init}
      - unseal: {members: all, key: old}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

  - id: verify
    title: Compare every entry on every voter with the snapshot
    rollback: impossible once a member is unsealed, because there is no older data to return to
    manual: [check-clients]
    actions:
      - await-voters: {}
      - compare-entries: {}

  - id: land
    title: Resume the suspended Jobs
    rollback: impossible once a member is unsealed, because there is no older data to return to
    manual: [update-git]
    actions:
      - resume-automation: {}
      - check-guard-rails: {}
