# The admission webhook and the upload token API. The controller fills in the caBundle fields.
apiVersion: v1
kind: Service
metadata:
  name: decant-api
  namespace: decant
  labels:
    app.kubernetes.io/name: decant
spec:
  selector:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: controller
  ports:
    - port: 443
      targetPort: api
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  name: v1beta1.upload.cdi.kubevirt.io
  labels:
    app.kubernetes.io/name: decant
spec:
  group: upload.cdi.kubevirt.io
  version: v1beta1
  groupPriorityMinimum: 1000
  versionPriority: 15
  service: { namespace: decant, name: decant-api }
---
# Imports, uploads, clones within a namespace and unlabelled PVCs are admitted without it.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: decant
  labels:
    app.kubernetes.io/name: decant
webhooks:
  - name: clones.decant.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    clientConfig:
      service: { namespace: decant, name: decant-api, path: /admit }
    rules:
      - apiGroups: [cdi.kubevirt.io]
        apiVersions: [v1beta1]
        resources: [datavolumes]
        operations: [CREATE, UPDATE]
    # Another webhook may change the source.
    reinvocationPolicy: IfNeeded
    matchConditions:
      # Every new or changed grant must match: the controller relies on this annotation being written by the webhook only.
      - name: needs-or-sets-a-grant
        expression: >-
          (object.metadata.?annotations[?'decant.dev/clone-grant'].hasValue() &&
            (oldObject == null ||
              object.metadata.?annotations[?'decant.dev/clone-grant'] != oldObject.metadata.?annotations[?'decant.dev/clone-grant'])) ||
          (oldObject == null &&
            (object.?spec.?sourceRef.hasValue() ||
              object.?spec.?source.?pvc[?'namespace'].orValue(request.namespace) != request.namespace ||
              object.?spec.?source.?snapshot[?'namespace'].orValue(request.namespace) != request.namespace))
  - name: schedules.decant.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    clientConfig:
      service: { namespace: decant, name: decant-api, path: /admit }
    rules:
      - apiGroups: [cdi.kubevirt.io]
        apiVersions: [v1beta1]
        resources: [dataimportcrons]
        operations: [CREATE]
  - name: claims.decant.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    clientConfig:
      service: { namespace: decant, name: decant-api, path: /admit }
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [persistentvolumeclaims]
        operations: [CREATE]
    objectSelector:
      matchLabels:
        cdi.kubevirt.io/applyStorageProfile: "true"
