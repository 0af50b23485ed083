# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Replaces the data of a cluster on Raft by a snapshot. All members stop first, so that their own
# files keep every write for a rollback.
version: 1
name: restore-over
title: Restore of a snapshot over a cluster that has data
operation: restore-overwrite
replicas: 3
steps:
  - id: plan
    title: Test the snapshot and the current data, and list what would be lost
    rollback: nothing to undo, no store is replaced
    actions:
      - preflight
      - examine-members
      - plan-overwrite

  - id: give-up
    title: Agree to replace the current data, and keep a snapshot of that data
    rollback: nothing to undo, no store is replaced
    actions:
      - give-up-data

  - id: stop
    title: Stop all members, and add their last writes to that snapshot
    rollback: starts the members again on their old Raft stores
    actions:
      - suspend-automation
      - save-last-writes

  - id: restore
    title: Move all Raft files aside, and give the first member the snapshot
    rollback: starts the members again on their old Raft stores
    actions:
      - replace-stores

  - id: join
    title: Let the other members join again, and compare every entry
    rollback: possible until `baoctl cleanup`; loses what clients wrote after the restore
    actions:
      - rejoin-members
      - compare-entries
      - compare-members
      - resume-automation
