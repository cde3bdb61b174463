# Imports each new version of an image, and points the DataSource "debian-12" at it.
apiVersion: cdi.kubevirt.io/v1beta1
kind: DataImportCron
metadata:
  name: debian-12
spec:
  schedule: "0 */12 * * *"
  managedDataSource: debian-12
  importsToKeep: 2
  template:
    spec:
      source:
        http:
          url: https://cloud.debian.org/images/cloud/bookworm/latest/debian-12-generic-amd64.qcow2
      storage:
        resources:
          requests:
            storage: 4Gi
---
# A disk for a VM. It waits until the first import has finished.
apiVersion: cdi.kubevirt.io/v1beta1
kind: DataVolume
metadata:
  name: debian-vm
spec:
  sourceRef:
    kind: DataSource
    name: debian-12
  storage:
    resources:
      requests:
        storage: 10Gi
