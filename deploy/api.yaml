# Made from deploy/chart by `npm run manifests`.
# The admission webhook and the upload token API. The controller fills in the caBundle fields.
apiVersion: v1
kind: Service
metadata:
  name: decant-api
  namespace: "decant"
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
  service: { namespace: "decant", name: decant-api }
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
    timeoutSeconds: 30
    clientConfig:
      service: { namespace: "decant", name: decant-api, path: /admit }
    rules:
      - apiGroups: [cdi.kubevirt.io]
        apiVersions: [v1beta1]
        resources: [datavolumes]
        operations: [CREATE, UPDATE]
    # Another webhook may change the source.
    reinvocationPolicy: IfNeeded
    matchConditions:
      # The controller relies on this: only the webhook writes a grant, or forgets which PVC it was used for. Removing an
      # annotation that exempted a clone from the review brings the review back. An unfinished clone keeps a grant that
      # an update leaves out.
      - name: needs-or-widens-a-grant
        expression: >-
          (object.metadata.?annotations[?'decant.dev/clone-grant'].hasValue() &&
            (oldObject == null ||
              object.metadata.?annotations[?'decant.dev/clone-grant'] != oldObject.metadata.?annotations[?'decant.dev/clone-grant'] ||
              (oldObject.metadata.?annotations[?'decant.dev/clone-grant-used'].hasValue() &&
                !(object.metadata.?annotations[?'decant.dev/clone-grant-used'].hasValue() &&
                  object.metadata.annotations['decant.dev/clone-grant-used'].startsWith(
                    oldObject.metadata.annotations['decant.dev/clone-grant-used']))))) ||
          (oldObject != null && oldObject.?status.?phase.orValue('') != 'Succeeded' &&
            oldObject.metadata.?annotations[?'decant.dev/clone-grant'].hasValue() &&
            !object.metadata.?annotations[?'decant.dev/clone-grant'].hasValue()) ||
          ((oldObject == null ||
            ['cdi.kubevirt.io/storage.prePopulated', 'cdi.kubevirt.io/storage.checkStaticVolume'].exists(name,
              oldObject.metadata.?annotations[?name].hasValue() && !object.metadata.?annotations[?name].hasValue())) &&
            (object.?spec.?sourceRef.hasValue() ||
              object.?spec.?source.?pvc[?'namespace'].orValue(request.namespace) != request.namespace ||
              object.?spec.?source.?snapshot[?'namespace'].orValue(request.namespace) != request.namespace))
  - name: schedules.decant.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 30
    clientConfig:
      service: { namespace: "decant", name: decant-api, path: /admit }
    rules:
      - apiGroups: [cdi.kubevirt.io]
        apiVersions: [v1beta1]
        resources: [dataimportcrons]
        operations: [CREATE]
  - name: claims.decant.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 30
    clientConfig:
      service: { namespace: "decant", name: decant-api, path: /admit }
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [persistentvolumeclaims]
        operations: [CREATE]
    objectSelector:
      matchLabels:
        cdi.kubevirt.io/applyStorageProfile: "true"
