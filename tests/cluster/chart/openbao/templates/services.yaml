{{- $service := .Values.server.service }}
{{- if $service.enabled }}
{{- $spec := dict "publishNotReadyAddresses" $service.publishNotReadyAddresses }}
{{ include "openbao.service" (dict "root" . "suffix" "" "spec" $spec "annotations" $service.annotations "labels" $service.extraLabels) }}
---
{{- $headless := dict "clusterIP" "None" "publishNotReadyAddresses" true }}
{{ include "openbao.service" (dict "root" . "suffix" "-internal" "spec" $headless "labels" (dict "openbao-internal" "true")) }}
{{- if and .Values.server.ha.enabled $service.active.enabled }}
---
{{- $active := dict "openbao-active" "true" }}
{{ include "openbao.service" (dict "root" . "suffix" "-active" "spec" $spec "selector" $active "annotations" $service.active.annotations "labels" $active) }}
{{- end }}
{{- if and .Values.server.ha.enabled $service.standby.enabled }}
---
{{- $standby := dict "openbao-active" "false" }}
{{ include "openbao.service" (dict "root" . "suffix" "-standby" "spec" $spec "selector" $standby "annotations" $service.standby.annotations "labels" $service.standby.extraLabels) }}
{{- end }}
{{- end }}
