apiVersion: v1
kind: Namespace
metadata:
  name: decant
  labels:
    app.kubernetes.io/name: decant
    # Worker pods run in the namespaces of their PVCs, and also meet this level.
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
