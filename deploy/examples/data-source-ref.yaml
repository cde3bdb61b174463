# Two PVCs without a DataVolume, filled from one source. They need a CSI storage class.
apiVersion: cdi.kubevirt.io/v1beta1
kind: VolumeImportSource
metadata:
  name: debian-image
spec:
  source:
    http:
      url: https://cloud.debian.org/images/cloud/bookworm/latest/debian-12-generic-amd64.qcow2
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: debian-a
spec:
  accessModes: [ReadWriteOnce]
  dataSourceRef:
    apiGroup: cdi.kubevirt.io
    kind: VolumeImportSource
    name: debian-image
  resources:
    requests:
      storage: 11Gi
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: debian-b
spec:
  accessModes: [ReadWriteOnce]
  dataSourceRef:
    apiGroup: cdi.kubevirt.io
    kind: VolumeImportSource
    name: debian-image
  resources:
    requests:
      storage: 11Gi
