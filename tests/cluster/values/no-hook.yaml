# Overlay: nothing unseals a server that restarts.
server:
  postStart: []
