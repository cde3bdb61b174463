# Lets every user reach the upload proxy through the API server, so that `decant upload` needs no Ingress.
# Uploads still need a token, and all their bytes pass through the API server.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: decant-upload-through-api-server
  namespace: decant
rules:
  - apiGroups: [""]
    resources: [services/proxy]
    resourceNames: ["https:cdi-uploadproxy:443"]
    verbs: [get, create, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: decant-upload-through-api-server
  namespace: decant
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: decant-upload-through-api-server
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:authenticated
