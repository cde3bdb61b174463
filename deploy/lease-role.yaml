# Made from deploy/chart by `npm run manifests`.
# The controller's permissions in its own namespace: its Lease, its keys, its Deployments, and the upload proxy's Ingress or Route.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: decant-controller
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
rules:
  # RBAC cannot restrict create by name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [decant-controller]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [decant-ca, decant-upload-proxy]
    verbs: [get, patch]
  # The CA that a Gateway verifies the upload proxy with.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [decant-upload-proxy-ca]
    verbs: [get, patch]
  # It reads the proxy's address. After a switch from CDI, it removes the owner reference to the CDI object.
  - apiGroups: [""]
    resources: [services]
    resourceNames: [cdi-uploadproxy]
    verbs: [get, patch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [list]
  - apiGroups: [route.openshift.io]
    resources: [routes]
    verbs: [list]
  - apiGroups: [apps]
    resources: [deployments]
    resourceNames: [decant-controller, decant-upload-proxy]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: decant-controller
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: decant-controller
subjects:
  - kind: ServiceAccount
    name: decant-controller
    namespace: "decant"
