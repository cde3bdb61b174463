# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: datasources.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 19000-fa7b22c8d59b
spec:
  group: cdi.kubevirt.io
  scope: Namespaced
  names:
    kind: DataSource
    listKind: DataSourceList
    plural: datasources
    singular: datasource
    shortNames:
      - das
    categories:
      - all
  versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          description: The status of the condition Ready
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
          description: The reason of the condition Ready
      schema:
        openAPIV3Schema:
          title: decant
          type: object
          description: A stable name for a PVC or VolumeSnapshot that DataVolumes clone.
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
                  description: The source to clone; empty while there is none.
                  properties:
                    pvc:
                      type: object
                      description: A reference to a PVC.
                      required:
                        - namespace
                        - name
                      properties:
                        namespace:
                          type: string
                          description: The namespace of a PVC.
                          maxLength: 253
                          minLength: 0
                        name:
                          type: string
                          description: The name of a PVC.
                          maxLength: 253
                          minLength: 1
                    snapshot:
                      type: object
                      description: A reference to a volume snapshot.
                      required:
                        - namespace
                        - name
                      properties:
                        namespace:
                          type: string
                          description: The namespace of a volume snapshot.
                          maxLength: 253
                          minLength: 0
                        name:
                          type: string
                          description: The name of a volume snapshot.
                          maxLength: 253
                          minLength: 1
                    dataSource:
                      type: object
                      description: A reference to a DataSource.
                      required:
                        - namespace
                        - name
                      properties:
                        namespace:
                          type: string
                          description: The namespace of a DataSource.
                          maxLength: 253
                          minLength: 0
                        name:
                          type: string
                          description: The name of a DataSource.
                          maxLength: 253
                          minLength: 1
                  x-kubernetes-validations:
                    - rule: "[has(self.pvc), has(self.snapshot), has(self.dataSource)].filter(given, given).size() <= 1"
                      message: give only one of pvc, snapshot and dataSource
            status:
              type: object
              description: Whether the source can be cloned.
              properties:
                source:
                  type: object
                  description: The resolved source, while it is ready.
                  properties:
                    pvc:
                      type: object
                      description: A reference to a PVC.
                      required:
                        - namespace
                        - name
                      properties:
                        namespace:
                          type: string
                          description: The namespace of a PVC.
                          maxLength: 253
                          minLength: 0
                        name:
                          type: string
                          description: The name of a PVC.
                          maxLength: 253
                          minLength: 1
                    snapshot:
                      type: object
                      description: A reference to a volume snapshot.
                      required:
                        - namespace
                        - name
                      properties:
                        namespace:
                          type: string
                          description: The namespace of a volume snapshot.
                          maxLength: 253
                          minLength: 0
                        name:
                          type: string
                          description: The name of a volume snapshot.
                          maxLength: 253
                          minLength: 1
                    dataSource:
                      type: object
                      description: A reference to a DataSource.
                      required:
                        - namespace
                        - name
                      properties:
                        namespace:
                          type: string
                          description: The namespace of a DataSource.
                          maxLength: 253
                          minLength: 0
                        name:
                          type: string
                          description: The name of a DataSource.
                          maxLength: 253
                          minLength: 1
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
                        description: Ready.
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
