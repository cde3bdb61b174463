{{- with .Values.monitoring }}
{{- $labels := merge (dict "app.kubernetes.io/name" "decant") (.labels | default dict) }}
{{- if .serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: decant
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "decant.labels" "metrics" | nindent 6 }}
  endpoints:
    - port: metrics
      # Keeps a DataVolume's namespace from being replaced with the controller's.
      honorLabels: true
{{- end }}
{{- if .prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: decant
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- toYaml $labels | nindent 4 }}
spec:
  {{- $.Files.Get "alerts.yaml" | replace "docs/monitoring.md#" (printf "%s#" .runbookUrl) | trim | nindent 2 }}
{{- end }}
{{- end }}
