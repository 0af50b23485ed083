# A release as HashiCorp's chart `vault` makes it with its default values, one server on file storage.
# PROGRAM is the server's program on the node: there is no image of it here.
apiVersion: v1
kind: ConfigMap
metadata:
  name: vault-config
  labels: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault}
data:
  extraconfig-from-values.hcl: |-
    disable_mlock = true
    ui = true
    listener "tcp" {
      tls_disable = 1
      address = "[::]:8200"
      cluster_address = "[::]:8201"
    }
    storage "file" {
      path = "/vault/data"
    }
---
apiVersion: v1
kind: Service
metadata:
  name: vault-internal
  labels: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - {name: http, port: 8200, targetPort: 8200}
    - {name: https-internal, port: 8201, targetPort: 8201}
  selector: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault, component: server}
---
apiVersion: v1
kind: Service
metadata:
  name: vault
  labels: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault}
spec:
  publishNotReadyAddresses: true
  ports:
    - {name: http, port: 8200, targetPort: 8200}
    - {name: https-internal, port: 8201, targetPort: 8201}
  selector: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault, component: server}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vault
  labels: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault, app.kubernetes.io/managed-by: Helm}
spec:
  serviceName: vault-internal
  podManagementPolicy: Parallel
  replicas: 1
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault, component: server}
  template:
    metadata:
      labels:
        helm.sh/chart: vault-0.24.0
        app.kubernetes.io/name: vault
        app.kubernetes.io/instance: vault
        component: server
    spec:
      terminationGracePeriodSeconds: 10
      securityContext: {runAsNonRoot: true, runAsGroup: 1000, runAsUser: 100, fsGroup: 1000}
      volumes:
        - name: config
          configMap: {name: vault-config}
        - name: home
          emptyDir: {}
        - name: audit
          emptyDir: {}
        - name: program
          hostPath: {path: PROGRAM, type: File}
        # The program needs no library, but a loader.
        - name: loader
          hostPath: {path: LOADER, type: File}
      containers:
        - name: vault
          image: quay.io/openbao/openbao:2.6.2
          imagePullPolicy: IfNotPresent
          command: [/bin/sh, -ec]
          args:
            - |
              cp /vault/config/extraconfig-from-values.hcl /tmp/storageconfig.hcl;
              [ -n "${POD_IP}" ] && sed -i "s|POD_IP|${POD_IP?}|g" /tmp/storageconfig.hcl;
              /usr/local/bin/docker-entrypoint.sh vault server -config=/tmp/storageconfig.hcl
          securityContext: {allowPrivilegeEscalation: false}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: VAULT_ADDR, value: "http://127.0.0.1:8200"}
            - {name: VAULT_API_ADDR, value: "http://$(POD_IP):8200"}
            - name: HOSTNAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: VAULT_CLUSTER_ADDR, value: "https://$(HOSTNAME).vault-internal:8201"}
            - {name: HOME, value: /home/vault}
          volumeMounts:
            - {name: data, mountPath: /vault/data}
            - {name: audit, mountPath: /vault/audit}
            - {name: config, mountPath: /vault/config}
            - {name: home, mountPath: /home/vault}
            - {name: program, mountPath: /usr/local/bin/vault, readOnly: true}
            - {name: loader, mountPath: LOADER, readOnly: true}
          ports:
            - {containerPort: 8200, name: http}
            - {containerPort: 8201, name: https-internal}
          readinessProbe:
            exec: {command: [/bin/sh, -ec, vault status -tls-skip-verify]}
            failureThreshold: 2
            initialDelaySeconds: 5
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            preStop:
              exec: {command: [/bin/sh, -c, "sleep 5 && kill -SIGTERM $(pidof vault)"]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
