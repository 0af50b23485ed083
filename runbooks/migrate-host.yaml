# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Moves the server of one machine from file storage to one Raft voter: a systemd unit or a container.
# baoctl writes the data as a Raft store beside it, as in migrate-raft.yaml. So the server never runs empty, and a
# script that unseals it at its start finds the data that its key opens.
# With --config baoctl starts no server, and leaves out the actions that need one.
version: 1
name: migrate-host
title: File storage to Raft on the same machine
operation: migrate-raft
replicas: 1
steps:
  - id: snapshot
    title: Check everything and back up the live data
    rollback: nothing to undo, the server is unchanged
    actions:
      - preflight: {}
      - back-up: {}

  - id: record-keys
    title: Test the keys and the new server on a copy of the data
    rollback: nothing to undo, only the scratch node was changed
    actions:
      - read-keys: {}
      - trial-restore: {}
      - trial-store: {}
      - preview-switch: {}

  - id: apply
    title: End all writes, copy the data and apply Raft to the configuration
    rollback: possible until `baoctl cleanup`, without data loss
    actions:
      - suspend-automation: {}
      - stash-unseal-key: {}
      - stop-other-cluster: {}
      - seal-source: {}
      - write-migration-lock: {}
      - copy-sealed-data: {include-raft-tls: true}
      - switch-to-raft: {}

  - id: init
    title: "Write the data as the Raft store: clients return once it is unsealed"
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--export`, or on a host `--keep-writes`
    actions:
      - write-store: {}
      - replace-source: {}
      - await-storage: {storage: raft}
      - unseal: {members: first, key: old}
      - return-unseal-key: {}
      - delete-temporary-keys: {}

  - id: verify
    title: Compare every entry with the source
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--export`, or on a host `--keep-writes`
    actions:
      - await-voters: {}
      - archive-sealed-data: {}
      - compare-configuration: {}
      - compare-entries: {}

  - id: land
    title: Start any service that was stopped with the server
    rollback: possible until `baoctl cleanup`; writes after the unseal need `--export`, or on a host `--keep-writes`
    actions:
      - resume-automation: {}
