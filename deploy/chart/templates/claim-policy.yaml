# A quota counts only a disk's own PVC, which gets the volume of a temporary one. So only the controller may choose the size
# and class of a temporary PVC. Anybody may still annotate or delete it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: decant-temporary-claims
  labels:
    app.kubernetes.io/name: decant
spec:
  failurePolicy: Fail
  matchConstraints:
    # An update matches if the old or the new PVC has the label.
    objectSelector:
      matchExpressions:
        - { key: decant.dev/temporary, operator: Exists }
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        # A write of the status can change labels too.
        resources: [persistentvolumeclaims, persistentvolumeclaims/status]
        operations: [CREATE, UPDATE]
  matchConditions:
    # This names no namespace, because kustomize would not change it. A tenant can create an account of that name, but
    # cannot let it change PVs.
    - name: not-the-controller
      expression: >-
        !(request.userInfo.username.matches('^system:serviceaccount:[^:]+:decant-controller$') &&
          authorizer.group('').resource('persistentvolumes').check('patch').allowed())
  validations:
    - message: only decant's controller creates a temporary PVC, or changes its size or class; raise the DataVolume's size instead
      reason: Forbidden
      expression: >-
        oldObject != null &&
        object.metadata.?labels[?'decant.dev/temporary'] == oldObject.metadata.?labels[?'decant.dev/temporary'] &&
        object.spec.resources == oldObject.spec.resources &&
        object.spec.?storageClassName == oldObject.spec.?storageClassName &&
        object.metadata.?annotations[?'volume.beta.kubernetes.io/storage-class'] ==
          oldObject.metadata.?annotations[?'volume.beta.kubernetes.io/storage-class'] &&
        object.spec.?volumeAttributesClassName == oldObject.spec.?volumeAttributesClassName
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: decant-temporary-claims
  labels:
    app.kubernetes.io/name: decant
spec:
  policyName: decant-temporary-claims
  validationActions: [Deny]
