# Overlay: the data is on the PVC `store`, which the chart does not make.
server:
  dataStorage:
    enabled: false
  volumes:
    - {name: unseal, secret: {secretName: openbao-unseal}}
    - {name: store, persistentVolumeClaim: {claimName: store}}
  volumeMounts:
    - {name: unseal, mountPath: /openbao/unseal, readOnly: true}
    - {name: store, mountPath: /openbao/data}
