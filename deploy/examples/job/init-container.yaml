# Fills a volume when a pod first starts, and keeps it afterwards; see docs/start/first-pod.md. Set the images, the URL and
# the storage class. kubectl delete -f would also delete the PVC, and the disk with it.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: vm-disk
spec:
  # storageClassName: standard
  volumeMode: Filesystem
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: vm
spec:
  # Two pods must not use the disk at once.
  strategy:
    type: Recreate
  selector:
    matchLabels: { app: vm }
  template:
    metadata:
      labels: { app: vm }
    spec:
      automountServiceAccountToken: false
      securityContext:
        # KubeVirt runs VMs as this user and group.
        runAsUser: 107
        runAsGroup: 107
        fsGroup: 107
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: importer
          image: decant:0.19.0
          command: [decant, import, --standalone, --keep-existing]
          env:
            - name: IMPORTER_ENDPOINT
              value: https://download.cirros-cloud.net/0.6.2/cirros-0.6.2-x86_64-disk.img
            # A checksum, or the URL of a list such as SHA256SUMS. A new pod then continues only with --resume.
            # - name: IMPORTER_CHECKSUM
            #   value: https://example.org/SHA256SUMS
            # A login, from: kubectl create secret generic image-login --from-literal=username=… --from-literal=password=…
            # - name: IMPORTER_ACCESS_KEY_ID
            #   valueFrom: { secretKeyRef: { name: image-login, key: username } }
            # - name: IMPORTER_SECRET_KEY
            #   valueFrom: { secretKeyRef: { name: image-login, key: password } }
            # A private CA, from: kubectl create configmap image-ca --from-file=ca.pem. Uncomment its mount and volume too.
            # - name: IMPORTER_CERT_DIR
            #   value: /certs
          resources:
            requests:
              cpu: 100m
              memory: 150M
            limits:
              memory: 600M
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: disk
              mountPath: /data
            # - name: ca
            #   mountPath: /certs
      containers:
        # Replace this container with the one that uses /data/disk.img, such as QEMU.
        - name: vm
          image: decant:0.19.0
          command: [sh, -c, "trap exit TERM; ls -l /data/disk.img; sleep infinity & wait"]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: disk
              mountPath: /data
      volumes:
        - name: disk
          persistentVolumeClaim:
            claimName: vm-disk
        # - name: ca
        #   configMap: { name: image-ca }
