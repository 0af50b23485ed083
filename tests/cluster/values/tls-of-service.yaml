# Overlay after tls.yaml, for a certificate that names the Service and no member.
server:
  extraEnvironmentVars:
    BAO_ADDR: https://127.0.0.1:8200
