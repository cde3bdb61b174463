# Made from deploy/chart by `npm run manifests`.
# Permissions of users, aggregated into the built-in roles admin, edit and view.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: decant-edit
  labels:
    app.kubernetes.io/name: decant
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [cdi.kubevirt.io]
    resources: [datavolumes, volumeimportsources, volumeuploadsources, volumeclonesources, datasources, dataimportcrons]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
  # A virtual resource: permission to create it allows cloning the namespace's PVCs.
  - apiGroups: [cdi.kubevirt.io]
    resources: [datavolumes/source]
    verbs: [create]
  # Upload tokens.
  - apiGroups: [upload.cdi.kubevirt.io]
    resources: [uploadtokenrequests]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: decant-view
  labels:
    app.kubernetes.io/name: decant
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [cdi.kubevirt.io]
    resources: [datavolumes, volumeimportsources, volumeuploadsources, volumeclonesources, datasources, dataimportcrons]
    verbs: [get, list, watch]
---
# Bind this in a namespace to let somebody clone its PVCs and snapshots.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: cdi.kubevirt.io:clone-sourcer
  labels:
    app.kubernetes.io/name: decant
rules:
  - apiGroups: [cdi.kubevirt.io]
    resources: [datavolumes/source]
    verbs: [create]
---
# Clients read CDIConfig and StorageProfiles before they create a DataVolume.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: decant-config-reader
  labels:
    app.kubernetes.io/name: decant
rules:
  - apiGroups: [cdi.kubevirt.io]
    resources: [cdiconfigs, storageprofiles]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: decant-config-reader
  labels:
    app.kubernetes.io/name: decant
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: decant-config-reader
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:authenticated
