# A server without the chart: a Deployment on a PVC of its own, with its configuration in a variable.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: secrets
spec:
  selector:
    matchLabels: {app: secrets}
  template:
    metadata:
      labels: {app: secrets}
    spec:
      securityContext: {runAsUser: 100, fsGroup: 1000}
      volumes:
        - {name: store, persistentVolumeClaim: {claimName: store}}
      containers:
        - name: server
          image: quay.io/openbao/openbao:2.6.2
          # As the entrypoint of OpenBao's image does it.
          command: [sh, -c, 'echo "$BAO_LOCAL_CONFIG" >/tmp/local.json; exec bao server -config=/tmp/local.json']
          env:
            - name: BAO_LOCAL_CONFIG
              value: '{"storage": {"file": {"path": "/data"}}, "listener": {"tcp": {"address": "[::]:8200", "tls_disable": true}}}'
          volumeMounts:
            - {name: store, mountPath: /data}
---
apiVersion: v1
kind: Service
metadata:
  name: secrets
spec:
  selector: {app: secrets}
  ports: [{name: http, port: 8200}]
