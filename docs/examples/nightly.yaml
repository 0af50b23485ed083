# yaml-language-server: $schema=../runbook.schema.json
version: 1
name: nightly
title: Back up and ship
replicas: 1    # the members of your release
steps:
  - id: backup
    title: Check the server, back it up and ship the backup
    rollback: nothing to undo
    actions:
      - preflight
      - back-up
      - command: {title: ship the backup, run: [sh, -c, 'ship-backup "$BAOCTL_BACKUP"'], impact: read}
