# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storageprofiles.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 2-d5129b3ed81b
spec:
  group: cdi.kubevirt.io
  scope: Cluster
  names:
    kind: StorageProfile
    listKind: StorageProfileList
    plural: storageprofiles
    singular: storageprofile
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          type: object
          description: What claims of the storage class of the same name may ask for.
          required:
            - spec
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              type: object
              description: What a person knows better.
              properties:
                claimPropertySets:
                  type: array
                  description: What goes together, the best first.
                  maxItems: 8
                  items:
                    type: object
                    required:
                      - accessModes
                      - volumeMode
                    properties:
                      accessModes:
                        type: array
                        description: How nodes may mount the volume.
                        maxItems: 4
                        items:
                          type: string
                          description: An access mode.
                          maxLength: 64
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                          - rule: self.all(mode, mode in ['ReadWriteOnce', 'ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOncePod'])
                            message: give access modes out of ReadWriteOnce, ReadOnlyMany, ReadWriteMany, ReadWriteOncePod
                      volumeMode:
                        type: string
                        description: Filesystem or Block.
                        enum:
                          - Block
                          - Filesystem
                  x-kubernetes-list-type: atomic
                cloneStrategy:
                  type: string
                  description: "How claims are copied: copy by pods, by a snapshot, or by the storage itself."
                  enum:
                    - copy
                    - snapshot
                    - csi-clone
                dataImportCronSourceFormat:
                  type: string
                  description: What a DataImportCron keeps its images as.
                  enum:
                    - snapshot
                    - pvc
                snapshotClass:
                  type: string
                  description: The class of snapshots.
                  maxLength: 253
            status:
              type: object
              description: What holds.
              properties:
                storageClass:
                  type: string
                  description: The storage class.
                  maxLength: 253
                provisioner:
                  type: string
                  description: Its provisioner.
                  maxLength: 4096
                claimPropertySets:
                  type: array
                  description: What goes together, the best first.
                  maxItems: 8
                  items:
                    type: object
                    required:
                      - accessModes
                      - volumeMode
                    properties:
                      accessModes:
                        type: array
                        description: How nodes may mount the volume.
                        maxItems: 4
                        items:
                          type: string
                          description: An access mode.
                          maxLength: 64
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                          - rule: self.all(mode, mode in ['ReadWriteOnce', 'ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOncePod'])
                            message: give access modes out of ReadWriteOnce, ReadOnlyMany, ReadWriteMany, ReadWriteOncePod
                      volumeMode:
                        type: string
                        description: Filesystem or Block.
                        enum:
                          - Block
                          - Filesystem
                  x-kubernetes-list-type: atomic
                cloneStrategy:
                  type: string
                  description: "How claims are copied: copy by pods, by a snapshot, or by the storage itself."
                  enum:
                    - copy
                    - snapshot
                    - csi-clone
                dataImportCronSourceFormat:
                  type: string
                  description: What a DataImportCron keeps its images as.
                  enum:
                    - snapshot
                    - pvc
                snapshotClass:
                  type: string
                  description: The class of snapshots.
                  maxLength: 253
                conditions:
                  type: array
                  description: What is the case now, and why.
                  maxItems: 32
                  items:
                    type: object
                    required:
                      - type
                      - status
                    properties:
                      type:
                        type: string
                        description: Recognized.
                        maxLength: 4096
                      status:
                        type: string
                        description: True, False or Unknown.
                        maxLength: 4096
                      lastTransitionTime:
                        type: string
                        format: date-time
                        description: When status changed last.
                        nullable: true
                      lastHeartbeatTime:
                        type: string
                        format: date-time
                        description: When anything changed last.
                        nullable: true
                      reason:
                        type: string
                        description: One word for a program.
                        maxLength: 4096
                      message:
                        type: string
                        description: A sentence for a person.
                        maxLength: 32768
                  x-kubernetes-list-type: atomic
