# Exposes the upload proxy on every node. Then set CDIConfig's uploadProxyURLOverride to https://NODE:31001.
apiVersion: v1
kind: Service
metadata:
  name: cdi-uploadproxy-nodeport
  namespace: decant
spec:
  type: NodePort
  selector:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: upload-proxy
  ports:
    - port: 443
      targetPort: 8443
      nodePort: 31001
