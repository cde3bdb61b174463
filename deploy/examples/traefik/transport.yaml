# Lets Traefik verify the upload proxy behind an Ingress. docs/operating/upload-proxy.md has the other steps.
apiVersion: traefik.io/v1alpha1
kind: ServersTransport
metadata:
  name: upload-proxy
  namespace: decant
spec:
  # For this name the proxy serves the certificate from decant's CA, even if it also has yours.
  serverName: upload-proxy.decant.internal
  rootCAs:
    # The controller keeps its ca.crt current.
    - secret: decant-upload-proxy
