# Made from deploy/chart by `npm run manifests`.
# Lists the pods of the controller and the upload proxy for Prometheus.
apiVersion: v1
kind: Service
metadata:
  name: decant-metrics
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  # A leader that is not ready still reports that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: decant
  ports:
    - name: metrics
      port: 8080
