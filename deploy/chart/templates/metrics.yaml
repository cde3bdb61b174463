# Lists the pods of the controller and the upload proxy for Prometheus.
apiVersion: v1
kind: Service
metadata:
  name: decant-metrics
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "decant.labels" "metrics" | nindent 4 }}
spec:
  clusterIP: None
  # A leader that is not ready still reports that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: decant
  ports:
    - name: metrics
      port: {{ .Values.controller.metricsPort | default 8080 | int }}
