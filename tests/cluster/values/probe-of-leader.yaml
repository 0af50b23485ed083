# Overlay: a readiness probe that no standby passes.
server:
  readinessProbe:
    path: /v1/sys/health?sealedcode=204&uninitcode=204
