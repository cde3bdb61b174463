# Made from deploy/chart by `npm run manifests`.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: decant-controller
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
