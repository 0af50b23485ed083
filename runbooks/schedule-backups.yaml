# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Sets up, changes or removes the job that saves snapshots. It changes no member, and its journal
# stands beside those of the other runs: `rollback` and `cleanup` never mean it.
version: 1
name: schedule-backups
title: A schedule of backups
operation: backup-schedule
replicas: 3
steps:
  - id: schedule
    title: Write the job and its login, run it once, and with --repo commit it to Git
    rollback: "`baoctl backup --schedule off` removes the job; the snapshots stay"
    actions:
      - write-schedule
      - try-schedule
      - commit-schedule
