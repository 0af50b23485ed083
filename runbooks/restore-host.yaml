# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Restores a Raft snapshot into the empty server of one machine: a systemd unit or a container.
# The server starts on a written store, as in migrate-host.yaml. Other machines join it afterwards.
version: 1
name: restore-host
title: Raft snapshot to the empty server of this machine
operation: restore
replicas: 1
steps:
  - id: snapshot
    title: Check the snapshot, and that the server holds no data
    rollback: nothing to undo
    actions:
      - preflight: {}

  - id: record-keys
    title: Test the keys or the seal on a trial Raft store, and preview the switch
    rollback: nothing to undo, only the scratch node was changed
    actions:
      - read-keys: {}
      - trial-restore: {}
      - trial-store: {}
      - preview-switch: {}

  - id: apply
    title: Prepare the snapshot and switch the configuration to Raft
    rollback: possible; the server is empty again afterwards
    actions:
      - suspend-automation: {}
      - stash-unseal-key: {}
      - prepare-snapshot: {}
      - switch-to-raft: {}

  - id: restore
    title: Write the snapshot as a Raft store, then start and unseal the server
    rollback: possible until the server is unsealed
    actions:
      - write-store: {}
      - replace-source: {}
      - await-storage: {storage: raft}
      - unseal: {members: first, key: old}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

  - id: verify
    title: Compare every entry with the snapshot
    rollback: impossible once a member is unsealed, because there is no older data to return to
    actions:
      - await-voters: {}
      - compare-entries: {}

  - id: land
    title: Start any service that was stopped with the server
    rollback: impossible once a member is unsealed, because there is no older data to return to
    actions:
      - resume-automation: {}
