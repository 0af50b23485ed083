# Velero's node agent runs on this node alone.
server:
  nodeSelector:
    kubernetes.io/hostname: node-0
