# yaml-language-server: $schema=../docs/runbook.schema.json
#
# Makes the server of one machine a member of a Raft cluster on other machines. The server has no data. The cluster
# serves clients all the while.
version: 1
name: join-host
title: One more voter for a Raft cluster, on this machine
operation: join
replicas: 1
steps:
  - id: check
    title: Check this server, and the cluster from here
    rollback: nothing to undo, nothing is changed
    actions:
      - preflight: {}

  - id: join
    title: Start the server on Raft, join the cluster and wait until it votes
    rollback: possible until `baoctl cleanup`; the cluster then has one voter less
    actions:
      - join-cluster: {}

  - id: verify
    title: Compare every entry of this server with the cluster
    rollback: possible until `baoctl cleanup`; the cluster then has one voter less
    actions:
      - compare-members: {}
