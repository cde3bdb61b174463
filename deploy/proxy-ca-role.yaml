# Made from deploy/chart by `npm run manifests`.
# Only importProxy.trustedCAProxy needs this file. The controller copies that ConfigMap next to each import.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: decant-proxy-ca
  labels:
    app.kubernetes.io/name: decant
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: decant-proxy-ca
  labels:
    app.kubernetes.io/name: decant
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: decant-proxy-ca
subjects:
  - kind: ServiceAccount
    name: decant-controller
    namespace: "decant"
---
# The copies have names that RBAC cannot list, so this policy confines the controller's writes to them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: decant-proxy-ca
  labels:
    app.kubernetes.io/name: decant
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [configmaps]
        operations: [CREATE, UPDATE]
  matchConditions:
    # In any namespace, because an overlay may move the account.
    - name: by-the-controller
      expression: request.userInfo.?username.orValue('').matches('^system:serviceaccount:[^:]+:decant-controller$')
    # Its Role allows this one, in its own namespace.
    - name: not-the-upload-proxy-ca
      expression: >-
        object.metadata.name != 'decant-upload-proxy-ca' ||
        !request.userInfo.?username.orValue('').startsWith('system:serviceaccount:' + request.namespace + ':')
  validations:
    - expression: object.metadata.name.startsWith('import-proxy-cm-')
      reason: Forbidden
      message: decant's controller may write only its copies of the import proxy's CA certificates
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: decant-proxy-ca
  labels:
    app.kubernetes.io/name: decant
spec:
  policyName: decant-proxy-ca
  validationActions: [Deny]
