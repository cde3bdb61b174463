# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: volumeclonesources.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 19000-47c2c852ce90
spec:
  group: cdi.kubevirt.io
  scope: Namespaced
  names:
    kind: VolumeCloneSource
    listKind: VolumeCloneSourceList
    plural: volumeclonesources
    singular: volumeclonesource
  versions:
    - name: v1beta1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          title: decant
          type: object
          description: A clone source for PVCs that name it in their dataSourceRef.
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
              description: The source to clone.
              required:
                - source
              properties:
                source:
                  type: object
                  description: The source to clone.
                  required:
                    - kind
                    - name
                  x-kubernetes-map-type: atomic
                  properties:
                    apiGroup:
                      type: string
                      description: The API group of the source.
                      maxLength: 4096
                    kind:
                      type: string
                      description: The kind of the source.
                      enum:
                        - PersistentVolumeClaim
                        - VolumeSnapshot
                    name:
                      type: string
                      description: The name of the source, in the same namespace.
                      maxLength: 253
                      minLength: 1
                preallocation:
                  type: boolean
                  description: Whether the disk is preallocated; the default is in CDIConfig.
                priorityClassName:
                  type: string
                  description: The priority class of worker pods.
                  maxLength: 253
