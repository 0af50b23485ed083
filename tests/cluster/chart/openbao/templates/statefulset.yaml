{{- $server := .Values.server }}
{{- $name := include "openbao.fullname" . }}
{{- $scheme := include "openbao.scheme" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "openbao.labels" . | nindent 4 }}
  {{- with $server.statefulSet.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceName: {{ $name }}-internal
  podManagementPolicy: {{ $server.podManagementPolicy }}
  replicas: {{ include "openbao.replicas" . }}
  updateStrategy:
    type: {{ $server.updateStrategyType }}
  {{- with $server.persistentVolumeClaimRetentionPolicy }}
  persistentVolumeClaimRetentionPolicy:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "openbao.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
        {{- include "openbao.selector" . | nindent 8 }}
        {{- with $server.extraLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $server.annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- with $server.affinity }}
      affinity:
        {{- tpl . $ | trim | nindent 8 }}
      {{- end }}
      {{- with $server.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $server.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.global.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      serviceAccountName: {{ include "openbao.account" . }}
      terminationGracePeriodSeconds: {{ $server.terminationGracePeriodSeconds }}
      securityContext:
        {{- if $server.statefulSet.securityContext.pod }}
        {{- toYaml $server.statefulSet.securityContext.pod | nindent 8 }}
        {{- else }}
        runAsNonRoot: true
        runAsUser: 100
        runAsGroup: 1000
        fsGroup: 1000
        {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}-config
        - name: home
          emptyDir: {}
        {{- with $server.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      containers:
        - name: openbao
          image: {{ $server.image.registry }}/{{ $server.image.repository }}:{{ $server.image.tag }}
          imagePullPolicy: {{ $server.image.pullPolicy }}
          securityContext:
            {{- if $server.statefulSet.securityContext.container }}
            {{- toYaml $server.statefulSet.securityContext.container | nindent 12 }}
            {{- else }}
            allowPrivilegeEscalation: false
            {{- end }}
          {{- if $server.shell }}
          command: [/bin/sh, -ec]
          args:
            - |
              # The names that a configuration may leave open, which are known only here.
              sed -E \
                -e "s|HOST_IP|${HOST_IP}|g" \
                -e "s|POD_IP|${POD_IP}|g" \
                -e "s|HOSTNAME|${HOSTNAME}|g" \
                -e "s|API_ADDR|${API_ADDR}|g" \
                -e "s|TRANSIT_ADDR|${TRANSIT_ADDR}|g" \
                -e "s|RAFT_ADDR|${RAFT_ADDR}|g" \
                /openbao/config/extraconfig-from-values.hcl > /tmp/storageconfig.hcl
              exec /usr/local/bin/docker-entrypoint.sh bao server -config=/tmp/storageconfig.hcl {{ $server.extraArgs }}
          {{- else }}
          command: [/bin/bao, server, -config=/openbao/config/extraconfig-from-values.hcl]
          {{- end }}
          env:
            - name: HOST_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: BAO_K8S_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: BAO_K8S_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: HOSTNAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- if not (hasKey $server.extraEnvironmentVars "BAO_ADDR") }}
            - name: BAO_ADDR
              value: {{ $scheme }}://127.0.0.1:8200
            {{- end }}
            - name: BAO_API_ADDR
              value: {{ $server.ha.apiAddr | default (printf "%s://$(POD_IP):8200" $scheme) }}
            - name: BAO_CLUSTER_ADDR
              value: {{ $server.ha.clusterAddr | default (printf "https://$(HOSTNAME).%s-internal:8201" $name) }}
            {{- if and (include "openbao.raft" .) $server.ha.raft.setNodeId }}
            - name: BAO_RAFT_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- end }}
            - name: SKIP_CHOWN
              value: "true"
            - name: SKIP_SETCAP
              value: "true"
            - name: HOME
              value: /home/openbao
            {{- with $server.logLevel }}
            - name: BAO_LOG_LEVEL
              value: {{ . }}
            {{- end }}
            {{- range $key, $value := $server.extraEnvironmentVars }}
            - name: {{ $key }}
              value: {{ tpl (toString $value) $ | quote }}
            {{- end }}
            {{- range $server.extraSecretEnvironmentVars }}
            - name: {{ .envName }}
              valueFrom:
                secretKeyRef:
                  name: {{ .secretName }}
                  key: {{ .secretKey }}
            {{- end }}
          ports:
            - name: {{ $scheme }}
              containerPort: 8200
            - name: https-internal
              containerPort: 8201
            - name: {{ $scheme }}-rep
              containerPort: 8202
          {{- if $server.readinessProbe.enabled }}
          {{- $probe := $server.readinessProbe }}
          readinessProbe:
            {{- if $probe.path }}
            httpGet:
              path: {{ $probe.path | quote }}
              port: {{ $probe.port }}
              scheme: {{ upper $scheme }}
            {{- else }}
            exec:
              command: [/bin/bao, status, -tls-skip-verify]
            {{- end }}
            failureThreshold: {{ $probe.failureThreshold }}
            initialDelaySeconds: {{ $probe.initialDelaySeconds }}
            periodSeconds: {{ $probe.periodSeconds }}
            successThreshold: {{ $probe.successThreshold }}
            timeoutSeconds: {{ $probe.timeoutSeconds }}
          {{- end }}
          {{- if $server.livenessProbe.enabled }}
          {{- $probe := $server.livenessProbe }}
          livenessProbe:
            httpGet:
              path: {{ $probe.path | quote }}
              port: {{ $probe.port }}
              scheme: {{ upper $scheme }}
            failureThreshold: {{ $probe.failureThreshold }}
            initialDelaySeconds: {{ $probe.initialDelaySeconds }}
            periodSeconds: {{ $probe.periodSeconds }}
            successThreshold: {{ $probe.successThreshold }}
            timeoutSeconds: {{ $probe.timeoutSeconds }}
          {{- end }}
          {{- if or $server.shell $server.postStart }}
          lifecycle:
            {{- with $server.postStart }}
            postStart:
              exec:
                command:
                  {{- range . }}
                  - {{ tpl . $ | quote }}
                  {{- end }}
            {{- end }}
            {{- if $server.shell }}
            # The pod serves until its endpoint is removed.
            preStop:
              exec:
                command: [/bin/sh, -c, "sleep {{ $server.preStopSleepSeconds }}; kill -TERM $(pidof bao)"]
            {{- end }}
          {{- end }}
          {{- with $server.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - name: config
              mountPath: /openbao/config
            - name: home
              mountPath: /home/openbao
            {{- if $server.dataStorage.enabled }}
            - name: data
              mountPath: {{ $server.dataStorage.mountPath }}
            {{- end }}
            {{- if $server.auditStorage.enabled }}
            - name: audit
              mountPath: {{ $server.auditStorage.mountPath }}
            {{- end }}
            {{- with $server.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with $server.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- if $server.dataStorage.enabled }}
    {{- include "openbao.claim" (dict "name" "data" "storage" $server.dataStorage) | nindent 4 }}
    {{- end }}
    {{- if $server.auditStorage.enabled }}
    {{- include "openbao.claim" (dict "name" "audit" "storage" $server.auditStorage) | nindent 4 }}
    {{- end }}
    {{- with $server.extraVolumeClaimTemplates }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
