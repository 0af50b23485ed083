# yaml-language-server: $schema=../runbook.schema.json
#
# A change record and an approval before the outage. Programs are relative to this file.
version: 1
name: with-change-record
extends: migrate-raft
after:
  record-keys:
    - command:
        title: open a change record
        run: [./change-record.sh, open]
        impact: change
        check: [./change-record.sh, is-open]
        undo: [./change-record.sh, withdraw]
        timeout: 30
    - pause: {name: change-board, question: Has the change board agreed to the outage?}
