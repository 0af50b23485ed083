# An audit volume that a test can fill. The cluster's own volumes have no limit.
server:
  auditStorage:
    enabled: false
  volumes:
    - name: unseal
      secret:
        secretName: openbao-unseal
    - name: small
      emptyDir: {medium: Memory, sizeLimit: 32Mi}
  volumeMounts:
    - name: unseal
      mountPath: /openbao/unseal
      readOnly: true
    - name: small
      mountPath: /openbao/audit
