# Lets Traefik verify the upload proxy behind an Ingress. After applying it, run:
#
#   kubectl -n decant annotate service cdi-uploadproxy \
#     traefik.ingress.kubernetes.io/service.serverstransport=decant-upload-proxy@kubernetescrd
#
# If decant is in another namespace, change it below and at the start of the annotation's value.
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
