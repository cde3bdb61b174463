# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: objecttransfers.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 19000-cd58db7d9647
spec:
  group: cdi.kubevirt.io
  scope: Cluster
  names:
    kind: ObjectTransfer
    listKind: ObjectTransferList
    plural: objecttransfers
    singular: objecttransfer
    shortNames:
      - ot
      - ots
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Phase
          type: string
          jsonPath: .status.phase
      schema:
        openAPIV3Schema:
          title: decant
          type: object
          description: Moves a PVC or DataVolume to another namespace or name. Deprecated and ignored.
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
              description: The source and the destination.
              required:
                - source
                - target
              properties:
                source:
                  type: object
                  description: The object to move.
                  required:
                    - kind
                    - namespace
                    - name
                  properties:
                    apiVersion:
                      type: string
                      description: The API version of the source.
                      maxLength: 4096
                    kind:
                      type: string
                      description: The kind of the source.
                      enum:
                        - DataVolume
                        - PersistentVolumeClaim
                    namespace:
                      type: string
                      description: The namespace of the source.
                      maxLength: 253
                      minLength: 1
                    name:
                      type: string
                      description: The name of the source.
                      maxLength: 253
                      minLength: 1
                    requiredAnnotations:
                      type: object
                      description: Annotations that it must have.
                      maxProperties: 256
                      additionalProperties:
                        type: string
                        description: A value.
                        maxLength: 4096
                  x-kubernetes-validations:
                    - rule: "self == oldSelf || ((has(self.apiVersion) && has(oldSelf.apiVersion) ? self.apiVersion == oldSelf.apiVersion : (!has(self.apiVersion) || self.apiVersion == '') && (!has(oldSelf.apiVersion) || oldSelf.apiVersion == '')) && (has(self.kind) && has(oldSelf.kind) ? self.kind == oldSelf.kind : (!has(self.kind) || self.kind == '') && (!has(oldSelf.kind) || oldSelf.kind == '')) && (has(self.__namespace__) && has(oldSelf.__namespace__) ? self.__namespace__ == oldSelf.__namespace__ : (!has(self.__namespace__) || self.__namespace__ == '') && (!has(oldSelf.__namespace__) || oldSelf.__namespace__ == '')) && (has(self.name) && has(oldSelf.name) ? self.name == oldSelf.name : (!has(self.name) || self.name == '') && (!has(oldSelf.name) || oldSelf.name == '')) && (has(self.requiredAnnotations) && has(oldSelf.requiredAnnotations) ? self.requiredAnnotations == oldSelf.requiredAnnotations : (!has(self.requiredAnnotations) || size(self.requiredAnnotations) == 0) && (!has(oldSelf.requiredAnnotations) || size(oldSelf.requiredAnnotations) == 0)))"
                      message: the spec cannot be changed; delete the object and create it again
                target:
                  type: object
                  description: The destination.
                  properties:
                    namespace:
                      type: string
                      description: The new namespace.
                      maxLength: 253
                    name:
                      type: string
                      description: The new name.
                      maxLength: 253
                  x-kubernetes-validations:
                    - rule: (has(self.__namespace__) && self.__namespace__ != '') || (has(self.name) && self.name != '')
                      message: give a namespace or a name
                    - rule: "self == oldSelf || ((has(self.__namespace__) && has(oldSelf.__namespace__) ? self.__namespace__ == oldSelf.__namespace__ : (!has(self.__namespace__) || self.__namespace__ == '') && (!has(oldSelf.__namespace__) || oldSelf.__namespace__ == '')) && (has(self.name) && has(oldSelf.name) ? self.name == oldSelf.name : (!has(self.name) || self.name == '') && (!has(oldSelf.name) || oldSelf.name == '')))"
                      message: the spec cannot be changed; delete the object and create it again
                parentName:
                  type: string
                  description: The transfer that this one is a part of.
                  maxLength: 253
              x-kubernetes-validations:
                - rule: "self == oldSelf || (has(self.source) == has(oldSelf.source) && has(self.target) == has(oldSelf.target) && (has(self.parentName) && has(oldSelf.parentName) ? self.parentName == oldSelf.parentName : (!has(self.parentName) || self.parentName == '') && (!has(oldSelf.parentName) || oldSelf.parentName == '')))"
                  message: the spec cannot be changed; delete the object and create it again
            status:
              type: object
              description: The current phase.
              properties:
                phase:
                  type: string
                  description: The current phase.
                  maxLength: 4096
                data:
                  type: object
                  description: Notes.
                  maxProperties: 256
                  additionalProperties:
                    type: string
                    description: A value.
                    maxLength: 262144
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
                        description: Complete.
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
