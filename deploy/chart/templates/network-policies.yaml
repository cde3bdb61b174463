{{- with $policies := .Values.networkPolicies }}
{{- if .enabled }}
{{- /* The API server calls the controller, and no selector can name it. */}}
{{- range $component, $clients := dict "controller" list "upload-proxy" .uploadsFrom }}
{{- $ports := ternary $.Values.controller dict (eq $component "controller") }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: decant-{{ $component }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "decant.labels" $component | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "decant.labels" $component | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{ port: {{ $ports.apiPort | default 8443 | int }} }]
      {{- with $clients }}
      from: {{ toJson . }}
      {{- end }}
    - ports: [{ port: {{ $.Values.controller.metricsPort | default 8080 | int }} }]
      {{- with $policies.metricsFrom }}
      from: {{ toJson . }}
      {{- end }}
  egress:
    # Workers: their progress, and uploads.
    - ports: [{ port: 8443 }]
      to: [{ namespaceSelector: {} }]
    # The API server.
    - ports:
        {{- range $policies.apiServerPorts }}
        - port: {{ . }}
        {{- end }}
    # Some clusters give the API server's address as a name. OpenShift's DNS listens on 5353.
    - ports: [{ port: 53, protocol: UDP }, { port: 53 }, { port: 5353, protocol: UDP }, { port: 5353 }]
{{- end }}
{{- end }}
{{- end }}
