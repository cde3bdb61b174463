# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: volumeclonesources.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 2-6eb76136852e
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
          type: object
          description: The claims that name it in their dataSourceRef become copies.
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
              description: What is copied.
              required:
                - source
              properties:
                source:
                  type: object
                  description: What is copied.
                  required:
                    - kind
                    - name
                  x-kubernetes-map-type: atomic
                  properties:
                    apiGroup:
                      type: string
                      description: The API group of what is copied.
                      maxLength: 4096
                    kind:
                      type: string
                      description: The kind of what is copied.
                      enum:
                        - PersistentVolumeClaim
                        - VolumeSnapshot
                    name:
                      type: string
                      description: The name of what is copied, in the same namespace.
                      maxLength: 253
                      minLength: 1
                preallocation:
                  type: boolean
                  description: The whole volume is allocated; left out, as CDIConfig says.
                priorityClassName:
                  type: string
                  description: The priority class of worker pods.
                  maxLength: 253
