# Overlay: an Ingress, which the chart moves to the leader's Service with Raft.
server:
  ingress:
    enabled: true
