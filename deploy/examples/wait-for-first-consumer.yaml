# Where the storage class waits for the first consumer, so does the import: it runs on the node that the scheduler chooses for the
# pod. On a CSI class the pod starts when the disk is complete; on others it runs first, and finds no disk yet.
apiVersion: cdi.kubevirt.io/v1beta1
kind: DataVolume
metadata:
  name: local-disk
spec:
  source:
    http:
      url: https://cloud.debian.org/images/cloud/bookworm/latest/debian-12-generic-amd64.qcow2
  storage:
    # storageClassName: a class with volumeBindingMode WaitForFirstConsumer, unless that is the default
    resources:
      requests:
        storage: 10Gi
---
apiVersion: v1
kind: Pod
metadata:
  name: consumer
spec:
  restartPolicy: Never
  securityContext:
    runAsNonRoot: true
    runAsUser: 107
    fsGroup: 107
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: consumer
      image: docker.io/library/busybox:stable
      command: [ls, -ls, /disk/disk.img]
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: disk
          mountPath: /disk
  volumes:
    - name: disk
      persistentVolumeClaim:
        claimName: local-disk
