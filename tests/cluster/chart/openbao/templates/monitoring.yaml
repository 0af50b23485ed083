{{- $default := dict "release" "prometheus" }}
{{- $monitor := .Values.serverTelemetry.serviceMonitor }}
{{- $rules := .Values.serverTelemetry.prometheusRules }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "openbao.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $monitor.selectors | default $default | toJson }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/instance: {{ .Release.Name }}
      openbao-{{ if .Values.server.ha.enabled }}active{{ else }}internal{{ end }}: "true"
  endpoints:
    - port: {{ include "openbao.scheme" . }}
      path: /v1/sys/metrics
      params: {format: [prometheus]}
{{- end }}
{{- if and $rules.enabled $rules.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "openbao.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{ $rules.selectors | default $default | toJson }}
spec:
  groups:
    - name: {{ include "openbao.fullname" . }}
      rules: {{ toJson $rules.rules }}
{{- end }}
