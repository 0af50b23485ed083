# Overlay: the default probe, which fails while the server is sealed, so that pods start one by one as they are unsealed.
server:
  readinessProbe:
    path: ""
    periodSeconds: 5
