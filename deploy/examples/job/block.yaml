# Fills a block volume without a controller; see docs/start/first-pod.md. Set the image, the URL and the storage class.
# To run it again, delete only the Job: kubectl delete -f would also delete the PVC, and the disk with it.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: block-disk
spec:
  # storageClassName: standard
  volumeMode: Block
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: import-block-disk
spec:
  backoffLimit: 3
  podFailurePolicy:
    rules:
      # An eviction does not count as an attempt.
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
      # A retry cannot help with a wrong setting or an existing disk (2), a refused image (3), a volume that is too
      # small (4), or a wrong checksum (6).
      - action: FailJob
        onExitCodes:
          operator: In
          values: [2, 3, 4, 6]
  template:
    spec:
      restartPolicy: Never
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
      containers:
        - name: importer
          image: decant:0.19.0
          command: [decant, import, --standalone]
          env:
            - name: IMPORTER_ENDPOINT
              value: https://download.cirros-cloud.net/0.6.2/cirros-0.6.2-x86_64-disk.img
            # A checksum, or the URL of a list such as SHA256SUMS.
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
          volumeDevices:
            - name: disk
              devicePath: /dev/cdi-block-volume
          # volumeMounts:
          #   - name: ca
          #     mountPath: /certs
          #   - name: scratch
          #     mountPath: /scratch
      volumes:
        - name: disk
          persistentVolumeClaim:
            claimName: block-disk
        # - name: ca
        #   configMap: { name: image-ca }
        # Scratch space, which a used qcow2 needs if it is compressed or has a checksum. Uncomment its mount too.
        # - name: scratch
        #   ephemeral:
        #     volumeClaimTemplate:
        #       spec:
        #         accessModes: [ReadWriteOnce]
        #         resources: { requests: { storage: 1Gi } } # more than the unpacked image file
