{{- range $component, $values := dict "controller" .Values.controller "upload-proxy" .Values.uploadProxy }}
{{- if $values.podDisruptionBudget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: decant-{{ $component }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "decant.labels" $component | nindent 4 }}
spec:
  # Unlike minAvailable, this lets a node with the only replica be drained.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "decant.labels" $component | nindent 6 }}
{{- end }}
{{- end }}
