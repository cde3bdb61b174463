# Made from deploy/chart by `npm run manifests`.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: decant-controller
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: controller
spec:
  # Unlike minAvailable, this lets a node with the only replica be drained.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: decant
      app.kubernetes.io/component: controller
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: decant-upload-proxy
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: upload-proxy
spec:
  # Unlike minAvailable, this lets a node with the only replica be drained.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: decant
      app.kubernetes.io/component: upload-proxy
