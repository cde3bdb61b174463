# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: datasources.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 2-537e073a64a6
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
      schema:
        openAPIV3Schema:
          type: object
          description: A name for a claim or volume snapshot that DataVolumes copy.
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
                  description: What is copied; nothing, as long as it is not there.
                  properties:
                    pvc:
                      type: object
                      description: A copy of a PVC.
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
                      description: A copy of a volume snapshot.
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
                      description: A copy of a DataSource.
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
              description: Whether it can be copied.
              properties:
                source:
                  type: object
                  description: What is copied now.
                  properties:
                    pvc:
                      type: object
                      description: A copy of a PVC.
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
                      description: A copy of a volume snapshot.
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
                      description: A copy of a DataSource.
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
                        description: Ready.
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
