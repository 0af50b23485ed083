# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Restores a Raft snapshot into a release whose members hold no data, by a written store as in migrate-raft.yaml.
# `baoctl restore` follows it by default. It needs no temporary cluster, so it also suits servers that unseal themselves.
version: 1
name: restore-direct
title: Raft snapshot to an empty release, by writing the Raft store directly
operation: restore
replicas: 3
steps:
  - id: snapshot
    title: Check the snapshot, and that the release holds no data
    rollback: nothing to undo
    actions:
      - preflight: {}

  - id: record-keys
    title: Test the keys or the seal on a trial Raft store, and preview the switch
    rollback: removes the run's NetworkPolicy, if it added one; the server is unchanged
    actions:
      - read-keys: {}
      - trial-restore: {}
      - trial-store: {}
      - preview-switch: {}
      - open-ports: {}

  - id: apply
    title: Prepare the snapshot and switch the release to one Raft member
    rollback: possible; the release is empty again afterwards
    actions:
      - preview-switch: {replicas: 1}
      - prepare-followers: {}
      - open-ports: {}
      - suspend-automation: {}
      - route-to-first: {}
      - stash-unseal-key: {}
      - prepare-snapshot: {}
      - switch-to-raft: {replicas: 1}

  - id: restore
    title: Write the snapshot as a Raft store, and start the first member on it
    rollback: possible until the first member is unsealed
    actions:
      - write-store: {}
      - replace-source: {}
      - await-storage: {storage: raft}
      - unseal: {members: first, key: old}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

  - id: join
    title: Start every member and join it to the leader
    rollback: impossible once a member is unsealed, because there is no older data to return to
    actions:
      - switch-to-raft: {}
      - await-storage: {storage: raft}
      - join: {}

  - id: unseal
    title: Unseal every member and wait until all of them vote
    rollback: impossible once a member is unsealed, because there is no older data to return to
    actions:
      - unseal: {members: followers, key: old}
      - route-to-all: {}
      - await-voters: {}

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
