apiVersion: v1
kind: ServiceAccount
metadata:
  name: decant-controller
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: decant
