# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: volumeuploadsources.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 19000-85678d9be305
spec:
  group: cdi.kubevirt.io
  scope: Namespaced
  names:
    kind: VolumeUploadSource
    listKind: VolumeUploadSourceList
    plural: volumeuploadsources
    singular: volumeuploadsource
  versions:
    - name: v1beta1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          title: decant
          type: object
          description: PVCs that name it in their dataSourceRef wait for an upload.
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
              description: Options of the upload.
              properties:
                contentType:
                  type: string
                  description: kubevirt for the image of a disk, which is the default, or archive for a tar that is unpacked.
                  enum:
                    - ""
                    - kubevirt
                    - archive
                preallocation:
                  type: boolean
                  description: Whether the disk is preallocated; the default is in CDIConfig.
              x-kubernetes-validations:
                - rule: "self == oldSelf || ((has(self.contentType) && has(oldSelf.contentType) ? self.contentType == oldSelf.contentType : (!has(self.contentType) || self.contentType == '') && (!has(oldSelf.contentType) || oldSelf.contentType == '')) && (has(self.preallocation) && has(oldSelf.preallocation) ? self.preallocation == oldSelf.preallocation : has(self.preallocation) == has(oldSelf.preallocation)))"
                  message: the spec cannot be changed; delete the object and create it again
            status:
              type: object
              description: Nothing.
              properties: {}
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 63
              message: the name must have at most 63 characters
