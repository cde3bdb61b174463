# The controller's cluster-wide permissions. It reads no Secret outside its own namespace: the kubelet mounts them into workers.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: decant-controller
  labels:
    app.kubernetes.io/name: decant
rules:
  # It creates and deletes only those of DataImportCrons.
  - apiGroups: [cdi.kubevirt.io]
    resources: [datavolumes]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [cdi.kubevirt.io]
    resources: [datavolumes/status]
    verbs: [patch]
  # Populator sources: created for a DataVolume, and deleted once its PVC is filled.
  - apiGroups: [cdi.kubevirt.io]
    resources: [volumeimportsources, volumeuploadsources]
    verbs: [get, list, watch, create, patch, delete]
  # It deletes those that CDI made for its DataVolumes.
  - apiGroups: [cdi.kubevirt.io]
    resources: [volumeclonesources]
    verbs: [get, list, watch, delete]
  # Their status, and those that DataImportCrons manage.
  - apiGroups: [cdi.kubevirt.io]
    resources: [datasources]
    verbs: [get, list, watch, create, patch]
  # One profile for each storage class.
  - apiGroups: [cdi.kubevirt.io]
    resources: [storageprofiles]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [cdi.kubevirt.io]
    resources: [storageprofiles/status]
    verbs: [patch]
  # CDIConfig is created if it is missing, and follows a CDI object's settings.
  - apiGroups: [cdi.kubevirt.io]
    resources: [cdiconfigs]
    verbs: [get, list, watch, create, patch]
  # KubeVirt needs exactly one, so an empty one stands in while there is no other.
  - apiGroups: [cdi.kubevirt.io]
    resources: [cdis]
    verbs: [get, list, watch, create]
  - apiGroups: [cdi.kubevirt.io]
    resources: [cdis]
    resourceNames: [decant]
    verbs: [delete]
  # The installation's health.
  - apiGroups: [cdi.kubevirt.io]
    resources: [cdis/status]
    verbs: [patch]
  - apiGroups: [cdi.kubevirt.io]
    resources: [dataimportcrons]
    verbs: [get, list, watch, patch]
  # A DataVolume's PVC, the prime that is filled in its place, and scratch space.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, create, patch, delete]
  # A condition records that a PVC is finished, where no backup tool turns that back.
  - apiGroups: [""]
    resources: [persistentvolumeclaims/status]
    verbs: [patch]
  # A filled PV is rebound from the prime to the user's PVC, under the reclaim policy Retain.
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, patch]
  # Worker pods. Other pods are watched for the PVCs they mount, and its own is read for the worker image.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, create, delete]
  # The TLS certificates of clone and upload workers.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  # Whether a worker's node still exists, responds, and is not cordoned.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  # Nothing is created in a namespace that is being deleted.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  # On OpenShift: workers run as user 107, outside the namespace's range.
  - apiGroups: [security.openshift.io]
    resources: [securitycontextconstraints]
    resourceNames: [nonroot-v2]
    verbs: [use]
  # Whether a user may clone from another namespace, or upload.
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  # It writes its CA into these two.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [decant]
    verbs: [get, patch]
  - apiGroups: [apiregistration.k8s.io]
    resources: [apiservices]
    resourceNames: [v1beta1.upload.cdi.kubevirt.io]
    verbs: [get, patch]
  # It warns if the policy that guards temporary PVCs is missing.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [decant-temporary-claims]
    verbs: [get]
  # After a switch from CDI, it removes the owner reference to the CDI object.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles]
    resourceNames: ["cdi.kubevirt.io:clone-sourcer"]
    verbs: [get, patch]
  # For volume-data-source-validator, where it is installed.
  - apiGroups: [populator.storage.k8s.io]
    resources: [volumepopulators]
    verbs: [create]
  # The API server's front-proxy CA, in kube-system. proxy-ca-role.yaml has the other rights to ConfigMaps.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [extension-apiserver-authentication]
    verbs: [get]
  # For blockOwnerDeletion in owner references, where OwnerReferencesPermissionEnforcement is on.
  - apiGroups: [cdi.kubevirt.io]
    resources: [datavolumes/finalizers, dataimportcrons/finalizers]
    verbs: [update]
  - apiGroups: [""]
    resources: [persistentvolumeclaims/finalizers, pods/finalizers]
    verbs: [update]
  # It creates events, counts repeats, and lists those of Pending PVCs and pods to report the cause.
  - apiGroups: [""]
    resources: [events]
    verbs: [list, create, patch]
  # A class's binding mode and defaults, and whether its provisioner supports populators.
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses, csidrivers]
    verbs: [get, list, watch]
  # Clones and DataImportCrons, where snapshots are installed.
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses]
    verbs: [get, list, watch]
  # A clone's temporary snapshot gets the deletion policy Delete.
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents]
    verbs: [get, list, watch, patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots]
    verbs: [get, list, watch, create, patch, delete]
  # It creates missing CRDs and updates its own. RBAC cannot restrict create by name.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [create]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames:
      - cdiconfigs.cdi.kubevirt.io
      - cdis.cdi.kubevirt.io
      - dataimportcrons.cdi.kubevirt.io
      - datasources.cdi.kubevirt.io
      - datavolumes.cdi.kubevirt.io
      - objecttransfers.cdi.kubevirt.io
      - storageprofiles.cdi.kubevirt.io
      - volumeclonesources.cdi.kubevirt.io
      - volumeimportsources.cdi.kubevirt.io
      - volumeuploadsources.cdi.kubevirt.io
    verbs: [get, patch]
  # It refuses to run beside CDI or another decant, which it detects by these Leases.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [cdi-controller-leader-election-helper, decant-controller]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: decant-controller
  labels:
    app.kubernetes.io/name: decant
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: decant-controller
subjects:
  - kind: ServiceAccount
    name: decant-controller
    namespace: {{ .Release.Namespace | quote }}
