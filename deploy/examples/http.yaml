# A disk from a web server: a 10 GiB disk in a PVC of the default storage class, which is a little larger for its filesystem.
apiVersion: cdi.kubevirt.io/v1beta1
kind: DataVolume
metadata:
  name: debian
spec:
  source:
    http:
      url: https://cloud.debian.org/images/cloud/bookworm/latest/debian-12-generic-amd64.qcow2
  storage:
    resources:
      requests:
        storage: 10Gi
