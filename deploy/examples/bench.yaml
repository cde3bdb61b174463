# Measures how fast a worker can fill a volume of one storage class: see docs/tasks/measure-throughput.md.
# Replace DECANT_IMAGE and my-class. The volume is deleted with the Job.
apiVersion: batch/v1
kind: Job
metadata:
  name: decant-bench
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 3600
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 107
        runAsGroup: 107
        fsGroup: 107
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: bench
          image: DECANT_IMAGE
          command: [decant, bench]
          # Add a URL to measure your own image instead of a generated one.
          args: [--peers=none, --scratch=/tmp, --to=/data/disk.img]
          # A worker's defaults under CDI. decant's controller sets no CPU limit unless the namespace demands one.
          resources:
            limits: { cpu: 750m, memory: 600M }
            requests: { cpu: 100m, memory: 60M }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tmp
          emptyDir: {}
        - name: data
          ephemeral:
            volumeClaimTemplate:
              spec:
                storageClassName: my-class
                accessModes: [ReadWriteOnce]
                resources:
                  requests: { storage: 2Gi }
