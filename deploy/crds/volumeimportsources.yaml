# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: volumeimportsources.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 19000-7c49f791c81c
spec:
  group: cdi.kubevirt.io
  scope: Namespaced
  names:
    kind: VolumeImportSource
    listKind: VolumeImportSourceList
    plural: volumeimportsources
    singular: volumeimportsource
  versions:
    - name: v1beta1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          title: decant
          type: object
          description: An import source for PVCs that name it in their dataSourceRef.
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
              description: Where the data comes from.
              properties:
                source:
                  type: object
                  description: Where the data comes from; exactly one member.
                  properties:
                    http:
                      type: object
                      description: From a web server.
                      required:
                        - url
                      properties:
                        url:
                          type: string
                          description: The image's URL.
                          maxLength: 16384
                          x-kubernetes-validations:
                            - rule: isURL(self) && url(self).getScheme() in ['http', 'https'] && url(self).getHost() != ''
                              message: give a complete URL that starts with http:// or https://
                        secretRef:
                          type: string
                          description: A Secret in the same namespace with accessKeyId and secretKey, or a basic-auth or image pull Secret.
                          maxLength: 253
                        certConfigMap:
                          type: string
                          description: A ConfigMap in the same namespace with CA certificates to trust.
                          maxLength: 253
                        extraHeaders:
                          type: array
                          description: "Headers to send, as Name: value."
                          maxItems: 64
                          items:
                            type: string
                            description: A header.
                            maxLength: 8192
                          x-kubernetes-list-type: atomic
                        secretExtraHeaders:
                          type: array
                          description: Secrets whose values are headers to send.
                          maxItems: 64
                          items:
                            type: string
                            description: A Secret.
                            maxLength: 253
                          x-kubernetes-list-type: atomic
                        checksum:
                          type: string
                          description: "The checksum of the file as served: md5, sha1, sha256 or sha512, a colon, and hex digits."
                          maxLength: 256
                          x-kubernetes-validations:
                            - rule: self == '' || self.matches('(?i)^(md5:[0-9a-f]{32}|sha1:[0-9a-f]{40}|sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128})$')
                              message: write the checksum as algorithm:digits, with md5 (32 digits), sha1 (40), sha256 (64) or sha512 (128)
                        insecureSkipVerify:
                          type: boolean
                          description: Skip TLS certificate verification.
                      x-kubernetes-validations:
                        - rule: "self == oldSelf || ((has(self.url) && has(oldSelf.url) ? self.url == oldSelf.url : (!has(self.url) || self.url == '') && (!has(oldSelf.url) || oldSelf.url == '')) && (has(self.secretRef) && has(oldSelf.secretRef) ? self.secretRef == oldSelf.secretRef : (!has(self.secretRef) || self.secretRef == '') && (!has(oldSelf.secretRef) || oldSelf.secretRef == '')) && (has(self.certConfigMap) && has(oldSelf.certConfigMap) ? self.certConfigMap == oldSelf.certConfigMap : (!has(self.certConfigMap) || self.certConfigMap == '') && (!has(oldSelf.certConfigMap) || oldSelf.certConfigMap == '')) && (has(self.extraHeaders) && has(oldSelf.extraHeaders) ? self.extraHeaders == oldSelf.extraHeaders : (!has(self.extraHeaders) || size(self.extraHeaders) == 0) && (!has(oldSelf.extraHeaders) || size(oldSelf.extraHeaders) == 0)) && (has(self.secretExtraHeaders) && has(oldSelf.secretExtraHeaders) ? self.secretExtraHeaders == oldSelf.secretExtraHeaders : (!has(self.secretExtraHeaders) || size(self.secretExtraHeaders) == 0) && (!has(oldSelf.secretExtraHeaders) || size(oldSelf.secretExtraHeaders) == 0)) && (has(self.checksum) && has(oldSelf.checksum) ? self.checksum == oldSelf.checksum : (!has(self.checksum) || self.checksum == '') && (!has(oldSelf.checksum) || oldSelf.checksum == '')) && (has(self.insecureSkipVerify) && has(oldSelf.insecureSkipVerify) ? self.insecureSkipVerify == oldSelf.insecureSkipVerify : has(self.insecureSkipVerify) == has(oldSelf.insecureSkipVerify)))"
                          message: the spec cannot be changed; delete the object and create it again
                    s3:
                      type: object
                      description: From S3 or a compatible object store.
                      required:
                        - url
                      properties:
                        url:
                          type: string
                          description: The object's URL.
                          maxLength: 16384
                          x-kubernetes-validations:
                            - rule: isURL(self) && url(self).getScheme() in ['http', 'https', 's3'] && url(self).getHost() != ''
                              message: give a complete URL that starts with http:// or https:// or s3://
                        secretRef:
                          type: string
                          description: A Secret in the same namespace with accessKeyId and secretKey, or a basic-auth or image pull Secret.
                          maxLength: 253
                        certConfigMap:
                          type: string
                          description: A ConfigMap in the same namespace with CA certificates to trust.
                          maxLength: 253
                      x-kubernetes-validations:
                        - rule: "self == oldSelf || ((has(self.url) && has(oldSelf.url) ? self.url == oldSelf.url : (!has(self.url) || self.url == '') && (!has(oldSelf.url) || oldSelf.url == '')) && (has(self.secretRef) && has(oldSelf.secretRef) ? self.secretRef == oldSelf.secretRef : (!has(self.secretRef) || self.secretRef == '') && (!has(oldSelf.secretRef) || oldSelf.secretRef == '')) && (has(self.certConfigMap) && has(oldSelf.certConfigMap) ? self.certConfigMap == oldSelf.certConfigMap : (!has(self.certConfigMap) || self.certConfigMap == '') && (!has(oldSelf.certConfigMap) || oldSelf.certConfigMap == '')))"
                          message: the spec cannot be changed; delete the object and create it again
                    gcs:
                      type: object
                      description: From Google Cloud Storage.
                      required:
                        - url
                      properties:
                        url:
                          type: string
                          description: The object's URL.
                          maxLength: 16384
                          x-kubernetes-validations:
                            - rule: isURL(self) && url(self).getScheme() in ['http', 'https', 'gs'] && url(self).getHost() != ''
                              message: give a complete URL that starts with http:// or https:// or gs://
                        secretRef:
                          type: string
                          description: A Secret with credentials.json, in the same namespace.
                          maxLength: 253
                      x-kubernetes-validations:
                        - rule: "self == oldSelf || ((has(self.url) && has(oldSelf.url) ? self.url == oldSelf.url : (!has(self.url) || self.url == '') && (!has(oldSelf.url) || oldSelf.url == '')) && (has(self.secretRef) && has(oldSelf.secretRef) ? self.secretRef == oldSelf.secretRef : (!has(self.secretRef) || self.secretRef == '') && (!has(oldSelf.secretRef) || oldSelf.secretRef == '')))"
                          message: the spec cannot be changed; delete the object and create it again
                    registry:
                      type: object
                      description: From a container image.
                      properties:
                        url:
                          type: string
                          description: docker://host/image:tag, or oci-archive:path.
                          maxLength: 16384
                          x-kubernetes-validations:
                            - rule: self.matches('^(docker://|oci-archive:).')
                              message: "give a URL that starts with docker:// or oci-archive:"
                        imageStream:
                          type: string
                          description: An image stream in the same namespace.
                          maxLength: 253
                          minLength: 1
                        pullMethod:
                          type: string
                          description: Whether the worker pulls the image (pod, the default), or the node does.
                          enum:
                            - pod
                            - node
                        secretRef:
                          type: string
                          description: A Secret in the same namespace with accessKeyId and secretKey, or a basic-auth or image pull Secret.
                          maxLength: 253
                        certConfigMap:
                          type: string
                          description: A ConfigMap in the same namespace with CA certificates to trust.
                          maxLength: 253
                        layer:
                          type: object
                          description: Selects a volume of a virtual machine that KubeVirt has exported as an OCI artifact.
                          properties:
                            matchAnnotations:
                              type: object
                              description: Annotations that exactly one layer must have.
                              maxProperties: 16
                              additionalProperties:
                                type: string
                                description: An annotation's value.
                                maxLength: 4096
                          x-kubernetes-validations:
                            - rule: has(self.matchAnnotations) && size(self.matchAnnotations) > 0 && !('' in self.matchAnnotations)
                              message: give at least one annotation in matchAnnotations, and no empty key
                            - rule: "self == oldSelf || ((has(self.matchAnnotations) && has(oldSelf.matchAnnotations) ? self.matchAnnotations == oldSelf.matchAnnotations : (!has(self.matchAnnotations) || size(self.matchAnnotations) == 0) && (!has(oldSelf.matchAnnotations) || size(oldSelf.matchAnnotations) == 0)))"
                              message: the spec cannot be changed; delete the object and create it again
                        platform:
                          type: object
                          description: Selects an image from a multi-platform index.
                          x-kubernetes-map-type: atomic
                          properties:
                            architecture:
                              type: string
                              description: The image's architecture, such as amd64.
                              maxLength: 4096
                          x-kubernetes-validations:
                            - rule: "self == oldSelf || ((has(self.architecture) && has(oldSelf.architecture) ? self.architecture == oldSelf.architecture : (!has(self.architecture) || self.architecture == '') && (!has(oldSelf.architecture) || oldSelf.architecture == '')))"
                              message: the spec cannot be changed; delete the object and create it again
                      x-kubernetes-validations:
                        - rule: has(self.url) != has(self.imageStream)
                          message: give exactly one of url and imageStream
                        - rule: "!has(self.imageStream) || (has(self.pullMethod) && self.pullMethod == 'node')"
                          message: set pullMethod to node for an imageStream
                        - rule: "!has(self.layer) || !has(self.pullMethod) || self.pullMethod != 'node'"
                          message: "leave pullMethod out with layer: a node cannot pull an artifact"
                        - rule: "self == oldSelf || ((has(self.url) && has(oldSelf.url) ? self.url == oldSelf.url : (!has(self.url) || self.url == '') && (!has(oldSelf.url) || oldSelf.url == '')) && (has(self.imageStream) && has(oldSelf.imageStream) ? self.imageStream == oldSelf.imageStream : (!has(self.imageStream) || self.imageStream == '') && (!has(oldSelf.imageStream) || oldSelf.imageStream == '')) && (has(self.pullMethod) && has(oldSelf.pullMethod) ? self.pullMethod == oldSelf.pullMethod : (!has(self.pullMethod) || self.pullMethod == '') && (!has(oldSelf.pullMethod) || oldSelf.pullMethod == '')) && (has(self.secretRef) && has(oldSelf.secretRef) ? self.secretRef == oldSelf.secretRef : (!has(self.secretRef) || self.secretRef == '') && (!has(oldSelf.secretRef) || oldSelf.secretRef == '')) && (has(self.certConfigMap) && has(oldSelf.certConfigMap) ? self.certConfigMap == oldSelf.certConfigMap : (!has(self.certConfigMap) || self.certConfigMap == '') && (!has(oldSelf.certConfigMap) || oldSelf.certConfigMap == '')) && has(self.layer) == has(oldSelf.layer) && has(self.platform) == has(oldSelf.platform))"
                          message: the spec cannot be changed; delete the object and create it again
                    blank:
                      type: object
                      description: An empty disk.
                      properties: {}
                    imageio:
                      type: object
                      description: From oVirt.
                      required:
                        - url
                        - diskId
                      properties:
                        url:
                          type: string
                          description: The engine's URL.
                          maxLength: 16384
                          x-kubernetes-validations:
                            - rule: isURL(self) && url(self).getScheme() in ['http', 'https'] && url(self).getHost() != ''
                              message: give a complete URL that starts with http:// or https://
                        diskId:
                          type: string
                          description: The disk.
                          maxLength: 4096
                          minLength: 1
                        secretRef:
                          type: string
                          description: A Secret in the same namespace with accessKeyId and secretKey, or a basic-auth or image pull Secret.
                          maxLength: 253
                        certConfigMap:
                          type: string
                          description: A ConfigMap in the same namespace with CA certificates to trust.
                          maxLength: 253
                        insecureSkipVerify:
                          type: boolean
                          description: Skip TLS certificate verification.
                      x-kubernetes-validations:
                        - rule: has(self.secretRef) && self.secretRef != ''
                          message: give a secretRef with the engine's user and password
                        - rule: (has(self.certConfigMap) && self.certConfigMap != '') || (has(self.insecureSkipVerify) && self.insecureSkipVerify)
                          message: give a certConfigMap with the engine's CA certificate, or set insecureSkipVerify
                        - rule: "self == oldSelf || ((has(self.url) && has(oldSelf.url) ? self.url == oldSelf.url : (!has(self.url) || self.url == '') && (!has(oldSelf.url) || oldSelf.url == '')) && (has(self.diskId) && has(oldSelf.diskId) ? self.diskId == oldSelf.diskId : (!has(self.diskId) || self.diskId == '') && (!has(oldSelf.diskId) || oldSelf.diskId == '')) && (has(self.secretRef) && has(oldSelf.secretRef) ? self.secretRef == oldSelf.secretRef : (!has(self.secretRef) || self.secretRef == '') && (!has(oldSelf.secretRef) || oldSelf.secretRef == '')) && (has(self.certConfigMap) && has(oldSelf.certConfigMap) ? self.certConfigMap == oldSelf.certConfigMap : (!has(self.certConfigMap) || self.certConfigMap == '') && (!has(oldSelf.certConfigMap) || oldSelf.certConfigMap == '')) && (has(self.insecureSkipVerify) && has(oldSelf.insecureSkipVerify) ? self.insecureSkipVerify == oldSelf.insecureSkipVerify : has(self.insecureSkipVerify) == has(oldSelf.insecureSkipVerify)))"
                          message: the spec cannot be changed; delete the object and create it again
                    vddk:
                      type: object
                      description: From VMware vSphere.
                      properties:
                        url:
                          type: string
                          description: The URL of vCenter or an ESXi host.
                          maxLength: 16384
                          x-kubernetes-validations:
                            - rule: isURL(self) && url(self).getScheme() in ['http', 'https'] && url(self).getHost() != ''
                              message: give a complete URL that starts with http:// or https://
                        uuid:
                          type: string
                          description: The virtual machine.
                          maxLength: 4096
                        backingFile:
                          type: string
                          description: The disk, as in [datastore] folder/disk.vmdk.
                          maxLength: 4096
                        thumbprint:
                          type: string
                          description: The thumbprint of the server's certificate.
                          maxLength: 4096
                        secretRef:
                          type: string
                          description: A Secret in the same namespace with accessKeyId and secretKey, or a basic-auth or image pull Secret.
                          maxLength: 253
                        certConfigMap:
                          type: string
                          description: A ConfigMap in the same namespace with CA certificates to trust.
                          maxLength: 253
                        initImageURL:
                          type: string
                          description: A container image that holds VMware's VDDK.
                          maxLength: 16384
                        extraArgs:
                          type: string
                          description: A ConfigMap with settings for VMware's VDDK.
                          maxLength: 253
                      x-kubernetes-validations:
                        - rule: has(self.url) && self.url != ''
                          message: give url
                        - rule: has(self.secretRef) && self.secretRef != ''
                          message: give secretRef
                        - rule: has(self.uuid) && self.uuid != ''
                          message: give uuid
                        - rule: has(self.backingFile) && self.backingFile != ''
                          message: give backingFile
                        - rule: has(self.thumbprint) && self.thumbprint != ''
                          message: give thumbprint
                        - rule: "self == oldSelf || ((has(self.url) && has(oldSelf.url) ? self.url == oldSelf.url : (!has(self.url) || self.url == '') && (!has(oldSelf.url) || oldSelf.url == '')) && (has(self.uuid) && has(oldSelf.uuid) ? self.uuid == oldSelf.uuid : (!has(self.uuid) || self.uuid == '') && (!has(oldSelf.uuid) || oldSelf.uuid == '')) && (has(self.backingFile) && has(oldSelf.backingFile) ? self.backingFile == oldSelf.backingFile : (!has(self.backingFile) || self.backingFile == '') && (!has(oldSelf.backingFile) || oldSelf.backingFile == '')) && (has(self.thumbprint) && has(oldSelf.thumbprint) ? self.thumbprint == oldSelf.thumbprint : (!has(self.thumbprint) || self.thumbprint == '') && (!has(oldSelf.thumbprint) || oldSelf.thumbprint == '')) && (has(self.secretRef) && has(oldSelf.secretRef) ? self.secretRef == oldSelf.secretRef : (!has(self.secretRef) || self.secretRef == '') && (!has(oldSelf.secretRef) || oldSelf.secretRef == '')) && (has(self.certConfigMap) && has(oldSelf.certConfigMap) ? self.certConfigMap == oldSelf.certConfigMap : (!has(self.certConfigMap) || self.certConfigMap == '') && (!has(oldSelf.certConfigMap) || oldSelf.certConfigMap == '')) && (has(self.initImageURL) && has(oldSelf.initImageURL) ? self.initImageURL == oldSelf.initImageURL : (!has(self.initImageURL) || self.initImageURL == '') && (!has(oldSelf.initImageURL) || oldSelf.initImageURL == '')) && (has(self.extraArgs) && has(oldSelf.extraArgs) ? self.extraArgs == oldSelf.extraArgs : (!has(self.extraArgs) || self.extraArgs == '') && (!has(oldSelf.extraArgs) || oldSelf.extraArgs == '')))"
                          message: the spec cannot be changed; delete the object and create it again
                  x-kubernetes-validations:
                    - rule: "[has(self.http), has(self.s3), has(self.gcs), has(self.registry), has(self.blank), has(self.imageio), has(self.vddk)].filter(given, given).size() == 1"
                      message: "give exactly one source: http, s3, gcs, registry, blank, imageio or vddk"
                    - rule: self == oldSelf || (has(self.http) == has(oldSelf.http) && has(self.s3) == has(oldSelf.s3) && has(self.gcs) == has(oldSelf.gcs) && has(self.registry) == has(oldSelf.registry) && has(self.blank) == has(oldSelf.blank) && has(self.imageio) == has(oldSelf.imageio) && has(self.vddk) == has(oldSelf.vddk))
                      message: the spec cannot be changed; delete the object and create it again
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
                targetClaim:
                  type: string
                  description: Only the PVC of this name is populated.
                  maxLength: 253
                checkpoints:
                  type: array
                  description: The stages of a multi-stage import.
                  maxItems: 8760
                  items:
                    type: object
                    required:
                      - previous
                      - current
                    properties:
                      previous:
                        type: string
                        description: The snapshot or change ID of the previous stage. If empty, the whole disk is copied.
                        maxLength: 4096
                      current:
                        type: string
                        description: The snapshot of this stage.
                        maxLength: 4096
                  x-kubernetes-list-type: atomic
                finalCheckpoint:
                  type: boolean
                  description: The last checkpoint ends the import.
              x-kubernetes-validations:
                - rule: has(self.source)
                  message: give a source
                - rule: "!(has(self.checkpoints) && size(self.checkpoints) > 0) || (has(self.targetClaim) && self.targetClaim != '')"
                  message: targetClaim is required for a multi-stage import
                - rule: "!(has(self.contentType) && self.contentType == 'archive') || !(has(self.source) && has(self.source.blank) || has(self.source) && has(self.source.registry))"
                  message: "leave contentType out: the sources blank and registry hold a disk, not an archive"
                - rule: "self == oldSelf || (has(self.source) == has(oldSelf.source) && (has(self.contentType) && has(oldSelf.contentType) ? self.contentType == oldSelf.contentType : (!has(self.contentType) || self.contentType == '') && (!has(oldSelf.contentType) || oldSelf.contentType == '')) && (has(self.preallocation) && has(oldSelf.preallocation) ? self.preallocation == oldSelf.preallocation : has(self.preallocation) == has(oldSelf.preallocation)) && (has(self.targetClaim) && has(oldSelf.targetClaim) ? self.targetClaim == oldSelf.targetClaim : (!has(self.targetClaim) || self.targetClaim == '') && (!has(oldSelf.targetClaim) || oldSelf.targetClaim == '')))"
                  message: the spec cannot be changed; delete the object and create it again
                - rule: "self == oldSelf || (((has(self.checkpoints) && has(oldSelf.checkpoints) ? self.checkpoints == oldSelf.checkpoints : (!has(self.checkpoints) || size(self.checkpoints) == 0) && (!has(oldSelf.checkpoints) || size(oldSelf.checkpoints) == 0)) && (has(self.finalCheckpoint) && self.finalCheckpoint) == (has(oldSelf.finalCheckpoint) && oldSelf.finalCheckpoint)) || ((has(self.source) && has(self.source.vddk) || has(self.source) && has(self.source.imageio)) && has(self.checkpoints) && size(self.checkpoints) > 0))"
                  message: the spec cannot be changed; delete the object and create it again
            status:
              type: object
              description: Nothing.
              properties: {}
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 63
              message: the name must have at most 63 characters
