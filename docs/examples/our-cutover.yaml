# yaml-language-server: $schema=../runbook.schema.json
version: 1
name: our-cutover
extends: migrate-raft    # without it: the runbook that the command would follow
before:
  outage:
    - command: {title: no change freeze, run: [./freeze.sh], impact: read}
after:
  outage:
    - command: {title: tell the chat, run: [./chat.sh], impact: read, optional: true}
  verify:
    - pause: {name: sign-off, question: Does the service owner sign off?}
on-failure:
  - command: {title: page the team, run: [./page.sh], impact: read}
