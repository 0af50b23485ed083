{{- $server := .Values.server }}
{{- if $server.ingress.enabled }}
{{- $name := include "openbao.fullname" . }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
spec:
  rules:
    - http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ $name }}{{ if and $server.ha.enabled $server.ingress.activeService }}-active{{ end }}
                port: {number: {{ $server.service.port }}}
{{- end }}
