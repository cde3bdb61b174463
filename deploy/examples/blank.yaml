# An empty disk, in a PVC of the default storage class. `spec.pvc` is used unchanged.
apiVersion: cdi.kubevirt.io/v1beta1
kind: DataVolume
metadata:
  name: scratch-disk
spec:
  source:
    blank: {}
  pvc:
    accessModes: [ReadWriteOnce]
    resources:
      requests:
        storage: 5Gi
