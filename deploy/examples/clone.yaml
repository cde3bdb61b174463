# A copy of the DataVolume in http.yaml. Without a size, it gets the source's.
apiVersion: cdi.kubevirt.io/v1beta1
kind: DataVolume
metadata:
  name: debian-clone
spec:
  source:
    pvc:
      namespace: default
      name: debian
  storage: {}
