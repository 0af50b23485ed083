{{- /* The objects of an agent injector. The cluster has no image of one: a test writes the caBundle in its place. */}}
{{- if .Values.injector.enabled }}
{{- $name := printf "%s-agent-injector" (include "openbao.fullname" .) }}
{{- $global := printf "%s-%s" .Release.Namespace $name }}
{{- $pods := dict "app.kubernetes.io/name" "openbao-agent-injector" "app.kubernetes.io/instance" .Release.Name }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
spec:
  replicas: {{ .Values.injector.replicas }}
  selector:
    matchLabels: {{ toJson $pods }}
  template:
    metadata:
      labels: {{ toJson $pods }}
    spec:
      # The API server stores no `false` here, so helm patches the Deployment at each upgrade.
      hostNetwork: false
      containers:
        - {name: injector, image: localhost/injector}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $global }}
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    verbs: [get, list, watch, patch]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ $global }}-cfg
webhooks:
  - name: injector.openbao.test
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    objectSelector: {{ toJson .Values.injector.webhook.objectSelector }}
    rules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}
    clientConfig:
      caBundle: ""
      service: {name: {{ $name }}-svc, namespace: {{ .Release.Namespace }}}
{{- end }}
