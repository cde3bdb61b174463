# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storageprofiles.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 19000-08783c0464aa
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
          title: decant
          type: object
          description: Defaults and capabilities of the storage class of the same name.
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
              description: Overrides of the detected values.
              properties:
                claimPropertySets:
                  type: array
                  description: Supported combinations of access and volume modes, in order of preference.
                  maxItems: 8
                  items:
                    type: object
                    required:
                      - accessModes
                      - volumeMode
                    properties:
                      accessModes:
                        type: array
                        description: The access modes of the volume.
                        maxItems: 4
                        items:
                          type: string
                          description: An access mode.
                          maxLength: 64
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                          - rule: self.all(mode, mode in ['ReadWriteOnce', 'ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOncePod'])
                            message: access modes must be among ReadWriteOnce, ReadOnlyMany, ReadWriteMany, ReadWriteOncePod
                      volumeMode:
                        type: string
                        description: Filesystem or Block.
                        enum:
                          - Block
                          - Filesystem
                  x-kubernetes-list-type: atomic
                cloneStrategy:
                  type: string
                  description: "The clone strategy: copy by pods, snapshot, or csi-clone."
                  enum:
                    - copy
                    - snapshot
                    - csi-clone
                dataImportCronSourceFormat:
                  type: string
                  description: Whether a DataImportCron keeps imports as PVCs or as snapshots.
                  enum:
                    - snapshot
                    - pvc
                snapshotClass:
                  type: string
                  description: The VolumeSnapshotClass.
                  maxLength: 253
            status:
              type: object
              description: The effective settings.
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
                  description: Supported combinations of access and volume modes, in order of preference.
                  maxItems: 8
                  items:
                    type: object
                    required:
                      - accessModes
                      - volumeMode
                    properties:
                      accessModes:
                        type: array
                        description: The access modes of the volume.
                        maxItems: 4
                        items:
                          type: string
                          description: An access mode.
                          maxLength: 64
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                          - rule: self.all(mode, mode in ['ReadWriteOnce', 'ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOncePod'])
                            message: access modes must be among ReadWriteOnce, ReadOnlyMany, ReadWriteMany, ReadWriteOncePod
                      volumeMode:
                        type: string
                        description: Filesystem or Block.
                        enum:
                          - Block
                          - Filesystem
                  x-kubernetes-list-type: atomic
                cloneStrategy:
                  type: string
                  description: "The clone strategy: copy by pods, snapshot, or csi-clone."
                  enum:
                    - copy
                    - snapshot
                    - csi-clone
                dataImportCronSourceFormat:
                  type: string
                  description: Whether a DataImportCron keeps imports as PVCs or as snapshots.
                  enum:
                    - snapshot
                    - pvc
                snapshotClass:
                  type: string
                  description: The VolumeSnapshotClass.
                  maxLength: 253
                conditions:
                  type: array
                  description: The current conditions.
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
                        description: When the status last changed.
                        nullable: true
                      lastHeartbeatTime:
                        type: string
                        format: date-time
                        description: When the condition last changed.
                        nullable: true
                      reason:
                        type: string
                        description: A machine-readable reason.
                        maxLength: 4096
                      message:
                        type: string
                        description: A human-readable message.
                        maxLength: 32768
                  x-kubernetes-list-type: atomic
