# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: dataimportcrons.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 19000-19c9afe8ab02
spec:
  group: cdi.kubevirt.io
  scope: Namespaced
  names:
    kind: DataImportCron
    listKind: DataImportCronList
    plural: dataimportcrons
    singular: dataimportcron
    shortNames:
      - dic
      - dics
    categories:
      - all
  versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Format
          type: string
          jsonPath: .status.sourceFormat
          description: "The format of imports: pvc or snapshot"
        - name: Up-To-Date
          type: string
          jsonPath: .status.conditions[?(@.type=="UpToDate")].status
          description: The status of the condition UpToDate
        - name: Last-Import
          type: date
          jsonPath: .status.lastImportTimestamp
          description: The time since the last finished import
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="UpToDate")].reason
          description: The reason of the condition UpToDate
      schema:
        openAPIV3Schema:
          title: decant
          type: object
          description: Imports each new version of an image, and points a DataSource at the newest.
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
              description: The source and the schedule.
              required:
                - template
                - schedule
                - managedDataSource
              properties:
                template:
                  type: object
                  description: The template of the DataVolumes.
                  required:
                    - spec
                  properties:
                    apiVersion:
                      type: string
                      description: cdi.kubevirt.io/v1beta1.
                      maxLength: 4096
                    kind:
                      type: string
                      description: DataVolume.
                      maxLength: 4096
                    metadata:
                      type: object
                      description: Metadata of the DataVolumes.
                      properties:
                        name:
                          type: string
                          description: Ignored.
                          maxLength: 4096
                        namespace:
                          type: string
                          description: Ignored.
                          maxLength: 4096
                        labels:
                          type: object
                          description: Labels of the DataVolumes.
                          maxProperties: 256
                          additionalProperties:
                            type: string
                            description: A value.
                            maxLength: 4096
                        annotations:
                          type: object
                          description: Annotations of the DataVolumes.
                          maxProperties: 256
                          additionalProperties:
                            type: string
                            description: A value.
                            maxLength: 262144
                      x-kubernetes-validations:
                        - rule: "self == oldSelf || ((has(self.name) && has(oldSelf.name) ? self.name == oldSelf.name : (!has(self.name) || self.name == '') && (!has(oldSelf.name) || oldSelf.name == '')) && (has(self.__namespace__) && has(oldSelf.__namespace__) ? self.__namespace__ == oldSelf.__namespace__ : (!has(self.__namespace__) || self.__namespace__ == '') && (!has(oldSelf.__namespace__) || oldSelf.__namespace__ == '')) && (has(self.labels) && has(oldSelf.labels) ? self.labels == oldSelf.labels : (!has(self.labels) || size(self.labels) == 0) && (!has(oldSelf.labels) || size(oldSelf.labels) == 0)) && (has(self.annotations) && has(oldSelf.annotations) ? self.annotations == oldSelf.annotations : (!has(self.annotations) || size(self.annotations) == 0) && (!has(oldSelf.annotations) || size(oldSelf.annotations) == 0)))"
                          message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                    spec:
                      type: object
                      description: The PVC, and the source of its data.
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
                                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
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
                                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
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
                                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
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
                                      message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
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
                                      message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                              x-kubernetes-validations:
                                - rule: has(self.url) != has(self.imageStream)
                                  message: give exactly one of url and imageStream
                                - rule: "!has(self.imageStream) || (has(self.pullMethod) && self.pullMethod == 'node')"
                                  message: set pullMethod to node for an imageStream
                                - rule: "!has(self.layer) || !has(self.pullMethod) || self.pullMethod != 'node'"
                                  message: "leave pullMethod out with layer: a node cannot pull an artifact"
                                - rule: "self == oldSelf || ((has(self.url) && has(oldSelf.url) ? self.url == oldSelf.url : (!has(self.url) || self.url == '') && (!has(oldSelf.url) || oldSelf.url == '')) && (has(self.imageStream) && has(oldSelf.imageStream) ? self.imageStream == oldSelf.imageStream : (!has(self.imageStream) || self.imageStream == '') && (!has(oldSelf.imageStream) || oldSelf.imageStream == '')) && (has(self.pullMethod) && has(oldSelf.pullMethod) ? self.pullMethod == oldSelf.pullMethod : (!has(self.pullMethod) || self.pullMethod == '') && (!has(oldSelf.pullMethod) || oldSelf.pullMethod == '')) && (has(self.secretRef) && has(oldSelf.secretRef) ? self.secretRef == oldSelf.secretRef : (!has(self.secretRef) || self.secretRef == '') && (!has(oldSelf.secretRef) || oldSelf.secretRef == '')) && (has(self.certConfigMap) && has(oldSelf.certConfigMap) ? self.certConfigMap == oldSelf.certConfigMap : (!has(self.certConfigMap) || self.certConfigMap == '') && (!has(oldSelf.certConfigMap) || oldSelf.certConfigMap == '')) && has(self.layer) == has(oldSelf.layer) && has(self.platform) == has(oldSelf.platform))"
                                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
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
                                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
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
                                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                            upload:
                              type: object
                              description: An upload from a client.
                              properties: {}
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
                                  minLength: 1
                                name:
                                  type: string
                                  description: The name of a PVC.
                                  maxLength: 253
                                  minLength: 1
                              x-kubernetes-validations:
                                - rule: "self == oldSelf || ((has(self.__namespace__) && has(oldSelf.__namespace__) ? self.__namespace__ == oldSelf.__namespace__ : (!has(self.__namespace__) || self.__namespace__ == '') && (!has(oldSelf.__namespace__) || oldSelf.__namespace__ == '')) && (has(self.name) && has(oldSelf.name) ? self.name == oldSelf.name : (!has(self.name) || self.name == '') && (!has(oldSelf.name) || oldSelf.name == '')))"
                                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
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
                                  minLength: 1
                                name:
                                  type: string
                                  description: The name of a volume snapshot.
                                  maxLength: 253
                                  minLength: 1
                              x-kubernetes-validations:
                                - rule: "self == oldSelf || ((has(self.__namespace__) && has(oldSelf.__namespace__) ? self.__namespace__ == oldSelf.__namespace__ : (!has(self.__namespace__) || self.__namespace__ == '') && (!has(oldSelf.__namespace__) || oldSelf.__namespace__ == '')) && (has(self.name) && has(oldSelf.name) ? self.name == oldSelf.name : (!has(self.name) || self.name == '') && (!has(oldSelf.name) || oldSelf.name == '')))"
                                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                          x-kubernetes-validations:
                            - rule: "[has(self.http), has(self.s3), has(self.gcs), has(self.registry), has(self.blank), has(self.imageio), has(self.vddk), has(self.upload), has(self.pvc), has(self.snapshot)].filter(given, given).size() == 1"
                              message: "give exactly one source: http, s3, gcs, registry, blank, imageio, vddk, upload, pvc or snapshot"
                            - rule: self == oldSelf || (has(self.http) == has(oldSelf.http) && has(self.s3) == has(oldSelf.s3) && has(self.gcs) == has(oldSelf.gcs) && has(self.registry) == has(oldSelf.registry) && has(self.blank) == has(oldSelf.blank) && has(self.imageio) == has(oldSelf.imageio) && has(self.vddk) == has(oldSelf.vddk) && has(self.upload) == has(oldSelf.upload) && has(self.pvc) == has(oldSelf.pvc) && has(self.snapshot) == has(oldSelf.snapshot))
                              message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                        sourceRef:
                          type: object
                          description: A DataSource that names the PVC or snapshot to clone.
                          required:
                            - kind
                            - name
                          properties:
                            kind:
                              type: string
                              description: DataSource.
                              enum:
                                - DataSource
                            namespace:
                              type: string
                              description: The namespace of the DataSource; by default the DataVolume's.
                              maxLength: 253
                            name:
                              type: string
                              description: The name of the DataSource.
                              maxLength: 253
                              minLength: 1
                          x-kubernetes-validations:
                            - rule: "self == oldSelf || ((has(self.kind) && has(oldSelf.kind) ? self.kind == oldSelf.kind : (!has(self.kind) || self.kind == '') && (!has(oldSelf.kind) || oldSelf.kind == '')) && (has(self.__namespace__) && has(oldSelf.__namespace__) ? self.__namespace__ == oldSelf.__namespace__ : (!has(self.__namespace__) || self.__namespace__ == '') && (!has(oldSelf.__namespace__) || oldSelf.__namespace__ == '')) && (has(self.name) && has(oldSelf.name) ? self.name == oldSelf.name : (!has(self.name) || self.name == '') && (!has(oldSelf.name) || oldSelf.name == '')))"
                              message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                        pvc:
                          type: object
                          description: A PVC spec, which is used unchanged.
                          properties:
                            accessModes:
                              type: array
                              description: The access modes of the volume.
                              maxItems: 4
                              items:
                                type: string
                                description: The access modes of the volume.
                                enum:
                                  - ReadWriteOnce
                                  - ReadOnlyMany
                                  - ReadWriteMany
                                  - ReadWriteOncePod
                              x-kubernetes-list-type: atomic
                            selector:
                              type: object
                              description: Selects the volumes that may be bound.
                              x-kubernetes-map-type: atomic
                              properties:
                                matchLabels:
                                  type: object
                                  description: Labels that the volume must have.
                                  maxProperties: 64
                                  additionalProperties:
                                    type: string
                                    description: A label's value.
                                    maxLength: 4096
                                matchExpressions:
                                  type: array
                                  description: Expressions that the volume's labels must match.
                                  maxItems: 64
                                  items:
                                    type: object
                                    required:
                                      - key
                                      - operator
                                    properties:
                                      key:
                                        type: string
                                        description: The label's name.
                                        maxLength: 4096
                                      operator:
                                        type: string
                                        description: In, NotIn, Exists or DoesNotExist.
                                        maxLength: 4096
                                      values:
                                        type: array
                                        description: The values that In and NotIn compare with.
                                        maxItems: 64
                                        items:
                                          type: string
                                          description: A value.
                                          maxLength: 4096
                                        x-kubernetes-list-type: atomic
                                  x-kubernetes-list-type: atomic
                              x-kubernetes-validations:
                                - rule: "self == oldSelf || ((has(self.matchLabels) && has(oldSelf.matchLabels) ? self.matchLabels == oldSelf.matchLabels : (!has(self.matchLabels) || size(self.matchLabels) == 0) && (!has(oldSelf.matchLabels) || size(oldSelf.matchLabels) == 0)) && (has(self.matchExpressions) && has(oldSelf.matchExpressions) ? self.matchExpressions == oldSelf.matchExpressions : (!has(self.matchExpressions) || size(self.matchExpressions) == 0) && (!has(oldSelf.matchExpressions) || size(oldSelf.matchExpressions) == 0)))"
                                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                            resources:
                              type: object
                              properties:
                                limits:
                                  type: object
                                  description: Resource limits.
                                  maxProperties: 16
                                  additionalProperties:
                                    anyOf:
                                      - type: integer
                                      - type: string
                                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                    x-kubernetes-int-or-string: true
                                requests:
                                  type: object
                                  description: Resource requests; storage is the size.
                                  maxProperties: 16
                                  additionalProperties:
                                    anyOf:
                                      - type: integer
                                      - type: string
                                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                    x-kubernetes-int-or-string: true
                              description: The size of the volume is resources.requests.storage.
                            volumeName:
                              type: string
                              description: The PersistentVolume to bind.
                              maxLength: 253
                            storageClassName:
                              type: string
                              description: The storage class; by default the cluster's.
                              maxLength: 253
                            volumeMode:
                              type: string
                              description: Filesystem, which holds the disk as the file disk.img, or Block.
                              enum:
                                - Block
                                - Filesystem
                            dataSource:
                              type: object
                              description: A data source for another populator, or for the storage driver.
                              required:
                                - kind
                                - name
                              x-kubernetes-map-type: atomic
                              properties:
                                apiGroup:
                                  type: string
                                  description: The API group of the referenced object.
                                  maxLength: 4096
                                kind:
                                  type: string
                                  description: The kind of the referenced object.
                                  maxLength: 4096
                                  minLength: 1
                                name:
                                  type: string
                                  description: The name of the referenced object.
                                  maxLength: 253
                                  minLength: 1
                              x-kubernetes-validations:
                                - rule: self.kind == 'PersistentVolumeClaim' || (has(self.apiGroup) && self.apiGroup != '')
                                  message: apiGroup is required unless kind is PersistentVolumeClaim
                            dataSourceRef:
                              type: object
                              description: A data source for another populator, or for the storage driver.
                              required:
                                - kind
                                - name
                              properties:
                                apiGroup:
                                  type: string
                                  description: The API group of the referenced object.
                                  maxLength: 4096
                                kind:
                                  type: string
                                  description: The kind of the referenced object.
                                  maxLength: 4096
                                  minLength: 1
                                name:
                                  type: string
                                  description: The name of the referenced object.
                                  maxLength: 253
                                  minLength: 1
                                namespace:
                                  type: string
                                  description: Not supported.
                                  maxLength: 253
                              x-kubernetes-validations:
                                - rule: self.kind == 'PersistentVolumeClaim' || (has(self.apiGroup) && self.apiGroup != '')
                                  message: apiGroup is required unless kind is PersistentVolumeClaim
                                - rule: "!has(self.__namespace__) || self.__namespace__ == ''"
                                  message: "namespace must be empty: cross-namespace references are not supported"
                            volumeAttributesClassName:
                              type: string
                              description: The volume attributes class.
                              maxLength: 253
                          x-kubernetes-validations:
                            - rule: "!(has(self.resources) && has(self.resources.requests) && 'storage' in self.resources.requests) || (isQuantity(string(self.resources.requests['storage'])) && (oldSelf.hasValue() || !quantity(string(self.resources.requests['storage'])).isLessThan(quantity('1Mi'))))"
                              optionalOldSelf: true
                              message: resources.requests.storage must be at least 1Mi
                            - rule: "!(has(self.dataSource) && has(self.dataSourceRef))"
                              message: give dataSource or dataSourceRef, not both
                            - rule: has(self.accessModes) && size(self.accessModes) == 1
                              message: give exactly one access mode in accessModes
                            - rule: "self == oldSelf || ((has(self.accessModes) && has(oldSelf.accessModes) ? self.accessModes == oldSelf.accessModes : (!has(self.accessModes) || size(self.accessModes) == 0) && (!has(oldSelf.accessModes) || size(oldSelf.accessModes) == 0)) && has(self.selector) == has(oldSelf.selector) && (has(self.volumeName) && has(oldSelf.volumeName) ? self.volumeName == oldSelf.volumeName : (!has(self.volumeName) || self.volumeName == '') && (!has(oldSelf.volumeName) || oldSelf.volumeName == '')) && (has(self.volumeMode) && has(oldSelf.volumeMode) ? self.volumeMode == oldSelf.volumeMode : (!has(self.volumeMode) || self.volumeMode == '') && (!has(oldSelf.volumeMode) || oldSelf.volumeMode == '')) && (has(self.volumeAttributesClassName) && has(oldSelf.volumeAttributesClassName) ? self.volumeAttributesClassName == oldSelf.volumeAttributesClassName : (!has(self.volumeAttributesClassName) || self.volumeAttributesClassName == '') && (!has(oldSelf.volumeAttributesClassName) || oldSelf.volumeAttributesClassName == '')) && has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName) && has(self.dataSource) == has(oldSelf.dataSource) && (!has(self.dataSource) || self.dataSource == oldSelf.dataSource) && has(self.dataSourceRef) == has(oldSelf.dataSourceRef) && (!has(self.dataSourceRef) || self.dataSourceRef == oldSelf.dataSourceRef) && (has(self.resources) && has(self.resources.limits) && 'storage' in self.resources.limits) == (has(oldSelf.resources) && has(oldSelf.resources.limits) && 'storage' in oldSelf.resources.limits) && (!(has(self.resources) && has(self.resources.limits) && 'storage' in self.resources.limits) || quantity(string(self.resources.limits['storage'])).compareTo(quantity(string(oldSelf.resources.limits['storage']))) == 0))"
                              message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                        storage:
                          type: object
                          description: A PVC spec that is completed from the StorageProfile. Its size is that of the disk; filesystem overhead is added.
                          properties:
                            accessModes:
                              type: array
                              description: The access modes of the volume.
                              maxItems: 4
                              items:
                                type: string
                                description: The access modes of the volume.
                                enum:
                                  - ReadWriteOnce
                                  - ReadOnlyMany
                                  - ReadWriteMany
                                  - ReadWriteOncePod
                              x-kubernetes-list-type: atomic
                            selector:
                              type: object
                              description: Selects the volumes that may be bound.
                              x-kubernetes-map-type: atomic
                              properties:
                                matchLabels:
                                  type: object
                                  description: Labels that the volume must have.
                                  maxProperties: 64
                                  additionalProperties:
                                    type: string
                                    description: A label's value.
                                    maxLength: 4096
                                matchExpressions:
                                  type: array
                                  description: Expressions that the volume's labels must match.
                                  maxItems: 64
                                  items:
                                    type: object
                                    required:
                                      - key
                                      - operator
                                    properties:
                                      key:
                                        type: string
                                        description: The label's name.
                                        maxLength: 4096
                                      operator:
                                        type: string
                                        description: In, NotIn, Exists or DoesNotExist.
                                        maxLength: 4096
                                      values:
                                        type: array
                                        description: The values that In and NotIn compare with.
                                        maxItems: 64
                                        items:
                                          type: string
                                          description: A value.
                                          maxLength: 4096
                                        x-kubernetes-list-type: atomic
                                  x-kubernetes-list-type: atomic
                              x-kubernetes-validations:
                                - rule: "self == oldSelf || ((has(self.matchLabels) && has(oldSelf.matchLabels) ? self.matchLabels == oldSelf.matchLabels : (!has(self.matchLabels) || size(self.matchLabels) == 0) && (!has(oldSelf.matchLabels) || size(oldSelf.matchLabels) == 0)) && (has(self.matchExpressions) && has(oldSelf.matchExpressions) ? self.matchExpressions == oldSelf.matchExpressions : (!has(self.matchExpressions) || size(self.matchExpressions) == 0) && (!has(oldSelf.matchExpressions) || size(oldSelf.matchExpressions) == 0)))"
                                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                            resources:
                              type: object
                              properties:
                                limits:
                                  type: object
                                  description: Resource limits.
                                  maxProperties: 16
                                  additionalProperties:
                                    anyOf:
                                      - type: integer
                                      - type: string
                                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                    x-kubernetes-int-or-string: true
                                requests:
                                  type: object
                                  description: Resource requests; storage is the size.
                                  maxProperties: 16
                                  additionalProperties:
                                    anyOf:
                                      - type: integer
                                      - type: string
                                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                    x-kubernetes-int-or-string: true
                              description: The size of the volume is resources.requests.storage.
                            volumeName:
                              type: string
                              description: The PersistentVolume to bind.
                              maxLength: 253
                            storageClassName:
                              type: string
                              description: The storage class; by default the cluster's.
                              maxLength: 253
                            volumeMode:
                              type: string
                              description: Filesystem, which holds the disk as the file disk.img, or Block.
                              enum:
                                - Block
                                - Filesystem
                            dataSource:
                              type: object
                              description: A data source for another populator, or for the storage driver.
                              required:
                                - kind
                                - name
                              x-kubernetes-map-type: atomic
                              properties:
                                apiGroup:
                                  type: string
                                  description: The API group of the referenced object.
                                  maxLength: 4096
                                kind:
                                  type: string
                                  description: The kind of the referenced object.
                                  maxLength: 4096
                                  minLength: 1
                                name:
                                  type: string
                                  description: The name of the referenced object.
                                  maxLength: 253
                                  minLength: 1
                              x-kubernetes-validations:
                                - rule: self.kind == 'PersistentVolumeClaim' || (has(self.apiGroup) && self.apiGroup != '')
                                  message: apiGroup is required unless kind is PersistentVolumeClaim
                            dataSourceRef:
                              type: object
                              description: A data source for another populator, or for the storage driver.
                              required:
                                - kind
                                - name
                              properties:
                                apiGroup:
                                  type: string
                                  description: The API group of the referenced object.
                                  maxLength: 4096
                                kind:
                                  type: string
                                  description: The kind of the referenced object.
                                  maxLength: 4096
                                  minLength: 1
                                name:
                                  type: string
                                  description: The name of the referenced object.
                                  maxLength: 253
                                  minLength: 1
                                namespace:
                                  type: string
                                  description: Not supported.
                                  maxLength: 253
                              x-kubernetes-validations:
                                - rule: self.kind == 'PersistentVolumeClaim' || (has(self.apiGroup) && self.apiGroup != '')
                                  message: apiGroup is required unless kind is PersistentVolumeClaim
                                - rule: "!has(self.__namespace__) || self.__namespace__ == ''"
                                  message: "namespace must be empty: cross-namespace references are not supported"
                          x-kubernetes-validations:
                            - rule: "!(has(self.resources) && has(self.resources.requests) && 'storage' in self.resources.requests) || (isQuantity(string(self.resources.requests['storage'])) && (oldSelf.hasValue() || !quantity(string(self.resources.requests['storage'])).isLessThan(quantity('1Mi'))))"
                              optionalOldSelf: true
                              message: resources.requests.storage must be at least 1Mi
                            - rule: "!(has(self.dataSource) && has(self.dataSourceRef))"
                              message: give dataSource or dataSourceRef, not both
                            - rule: "self == oldSelf || ((has(self.accessModes) && has(oldSelf.accessModes) ? self.accessModes == oldSelf.accessModes : (!has(self.accessModes) || size(self.accessModes) == 0) && (!has(oldSelf.accessModes) || size(oldSelf.accessModes) == 0)) && has(self.selector) == has(oldSelf.selector) && (has(self.volumeName) && has(oldSelf.volumeName) ? self.volumeName == oldSelf.volumeName : (!has(self.volumeName) || self.volumeName == '') && (!has(oldSelf.volumeName) || oldSelf.volumeName == '')) && (has(self.volumeMode) && has(oldSelf.volumeMode) ? self.volumeMode == oldSelf.volumeMode : (!has(self.volumeMode) || self.volumeMode == '') && (!has(oldSelf.volumeMode) || oldSelf.volumeMode == '')) && has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName) && has(self.dataSource) == has(oldSelf.dataSource) && (!has(self.dataSource) || self.dataSource == oldSelf.dataSource) && has(self.dataSourceRef) == has(oldSelf.dataSourceRef) && (!has(self.dataSourceRef) || self.dataSourceRef == oldSelf.dataSourceRef) && (has(self.resources) && has(self.resources.limits) && 'storage' in self.resources.limits) == (has(oldSelf.resources) && has(oldSelf.resources.limits) && 'storage' in oldSelf.resources.limits) && (!(has(self.resources) && has(self.resources.limits) && 'storage' in self.resources.limits) || quantity(string(self.resources.limits['storage'])).compareTo(quantity(string(oldSelf.resources.limits['storage']))) == 0))"
                              message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                        priorityClassName:
                          type: string
                          description: The priority class of worker pods.
                          maxLength: 253
                        serviceAccountName:
                          type: string
                          description: The service account of worker pods.
                          maxLength: 253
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
                        - rule: has(self.pvc) != has(self.storage)
                          message: give exactly one of pvc and storage
                        - rule: oldSelf.hasValue() || (!has(self.pvc) || (has(self.pvc) && has(self.pvc.resources) && has(self.pvc.resources.requests) && 'storage' in self.pvc.resources.requests))
                          optionalOldSelf: true
                          message: give the size in pvc.resources.requests.storage
                        - rule: oldSelf.hasValue() || (!has(self.storage) || (has(self.storage) && has(self.storage.resources) && has(self.storage.resources.requests) && 'storage' in self.storage.resources.requests) || has(self.sourceRef) || has(self.source) && has(self.source.pvc) || has(self.source) && has(self.source.snapshot) || (!(has(self.contentType) && self.contentType == 'archive') && (has(self.source) && has(self.source.http) && has(self.source.http.url) && self.source.http.url != '' || has(self.source) && has(self.source.s3) && has(self.source.s3.url) && self.source.s3.url != '' || has(self.source) && has(self.source.gcs) && has(self.source.gcs.url) && self.source.gcs.url != '' || has(self.source) && has(self.source.registry) && has(self.source.registry.url) && self.source.registry.url != '')))
                          optionalOldSelf: true
                          message: give the size in storage.resources.requests.storage; only a clone, or a disk image with a url in http, s3, gcs or registry, may go without
                        - rule: "!(has(self.pvc) && has(self.pvc.dataSource) || has(self.pvc) && has(self.pvc.dataSourceRef) || has(self.storage) && has(self.storage.dataSource) || has(self.storage) && has(self.storage.dataSourceRef)) || !(has(self.source) || has(self.sourceRef))"
                          message: give source or sourceRef, or a dataSource or dataSourceRef in the claim, not both
                        - rule: (has(self.pvc) && has(self.pvc.dataSource) || has(self.pvc) && has(self.pvc.dataSourceRef) || has(self.storage) && has(self.storage.dataSource) || has(self.storage) && has(self.storage.dataSourceRef)) || has(self.source) != has(self.sourceRef)
                          message: give exactly one of source and sourceRef
                        - rule: "!(has(self.contentType) && self.contentType == 'archive') || !(has(self.source) && has(self.source.blank) || has(self.source) && has(self.source.registry))"
                          message: "leave contentType out: the sources blank and registry hold a disk, not an archive"
                        - rule: "self == oldSelf || (has(self.source) == has(oldSelf.source) && has(self.sourceRef) == has(oldSelf.sourceRef) && has(self.pvc) == has(oldSelf.pvc) && has(self.storage) == has(oldSelf.storage) && (has(self.priorityClassName) && has(oldSelf.priorityClassName) ? self.priorityClassName == oldSelf.priorityClassName : (!has(self.priorityClassName) || self.priorityClassName == '') && (!has(oldSelf.priorityClassName) || oldSelf.priorityClassName == '')) && (has(self.serviceAccountName) && has(oldSelf.serviceAccountName) ? self.serviceAccountName == oldSelf.serviceAccountName : (!has(self.serviceAccountName) || self.serviceAccountName == '') && (!has(oldSelf.serviceAccountName) || oldSelf.serviceAccountName == '')) && (has(self.contentType) && has(oldSelf.contentType) ? self.contentType == oldSelf.contentType : (!has(self.contentType) || self.contentType == '') && (!has(oldSelf.contentType) || oldSelf.contentType == '')) && (has(self.preallocation) && has(oldSelf.preallocation) ? self.preallocation == oldSelf.preallocation : has(self.preallocation) == has(oldSelf.preallocation)))"
                          message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                        - rule: "self == oldSelf || (((has(self.checkpoints) && has(oldSelf.checkpoints) ? self.checkpoints == oldSelf.checkpoints : (!has(self.checkpoints) || size(self.checkpoints) == 0) && (!has(oldSelf.checkpoints) || size(oldSelf.checkpoints) == 0)) && (has(self.finalCheckpoint) && self.finalCheckpoint) == (has(oldSelf.finalCheckpoint) && oldSelf.finalCheckpoint)) || ((has(self.source) && has(self.source.vddk) || has(self.source) && has(self.source.imageio)) && has(self.checkpoints) && size(self.checkpoints) > 0))"
                          message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
                    status:
                      type: object
                      description: The phase, progress and conditions.
                      properties:
                        claimName:
                          type: string
                          description: The name of the PVC, which is the DataVolume's.
                          maxLength: 4096
                        phase:
                          type: string
                          description: The current phase.
                          maxLength: 4096
                        progress:
                          type: string
                          description: Progress in percent, or N/A.
                          maxLength: 4096
                        restartCount:
                          type: integer
                          format: int32
                          description: How often the worker has restarted.
                        appliedSize:
                          type: string
                          description: While the spec's size is not applied, the size in bytes that the PVC was sized for.
                          maxLength: 16
                        reason:
                          type: string
                          description: What holds the DataVolume up, or else the worker's state. The conditions have the message.
                          maxLength: 4096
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
                                description: Ready, Bound or Running.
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
                managedDataSource:
                  type: string
                  description: The DataSource that names the newest image.
                  maxLength: 253
                  minLength: 1
                serviceAccountName:
                  type: string
                  description: The service account of poll and import pods, and for cloning from another namespace.
                  maxLength: 253
                createdBy:
                  type: string
                  description: The user who created it.
                  maxLength: 65536
                schedule:
                  type: string
                  description: When to poll the source, as a cron schedule in UTC; empty turns polling off.
                  maxLength: 256
                  x-kubernetes-validations:
                    - rule: self.matches('^$|^(TZ=\\S+ +|CRON_TZ=\\S+ +)?(@(yearly|annually|monthly|weekly|daily|midnight|hourly)|@every [0-9a-z.]+|[0-9A-Za-z*/,?#-]+( +[0-9A-Za-z*/,?#-]+){4,6})$')
                      message: give a cron expression of five fields, as in 0 */12 * * *, or leave it empty
                garbageCollect:
                  type: string
                  description: Whether old images are deleted; Outdated is the default.
                  enum:
                    - Outdated
                    - Never
                importsToKeep:
                  type: integer
                  format: int32
                  description: How many imports are kept; 3 is the default.
                  minimum: 0
                retentionPolicy:
                  type: string
                  description: Whether imports are kept when this is deleted; All is the default.
                  enum:
                    - All
                    - None
              x-kubernetes-validations:
                - rule: size(self.managedDataSource) <= 63
                  message: give a managedDataSource of at most 63 characters
                - rule: has(self.template) && has(self.template.spec) && has(self.template.spec.source) && has(self.template.spec.source.registry) || has(self.template) && has(self.template.spec) && has(self.template.spec.source) && has(self.template.spec.source.pvc) || has(self.template) && has(self.template.spec) && has(self.template.spec.source) && has(self.template.spec.source.http) || has(self.template) && has(self.template.spec) && has(self.template.spec.source) && has(self.template.spec.source.s3) || has(self.template) && has(self.template.spec) && has(self.template.spec.source) && has(self.template.spec.source.gcs)
                  message: "give the template a source: registry, pvc, http, s3 or gcs"
                - rule: "!has(self.template.spec.sourceRef) && !(has(self.template.spec.contentType) && self.template.spec.contentType != '')"
                  message: leave sourceRef and contentType out of the template
                - rule: "!(has(self.template.spec.checkpoints) && size(self.template.spec.checkpoints) > 0) && !(has(self.template.spec.finalCheckpoint) && self.template.spec.finalCheckpoint)"
                  message: leave checkpoints and finalCheckpoint out of the template
                - rule: "self == oldSelf || (has(self.template) == has(oldSelf.template) && (has(self.managedDataSource) && has(oldSelf.managedDataSource) ? self.managedDataSource == oldSelf.managedDataSource : (!has(self.managedDataSource) || self.managedDataSource == '') && (!has(oldSelf.managedDataSource) || oldSelf.managedDataSource == '')) && (has(self.serviceAccountName) && has(oldSelf.serviceAccountName) ? self.serviceAccountName == oldSelf.serviceAccountName : (!has(self.serviceAccountName) || self.serviceAccountName == '') && (!has(oldSelf.serviceAccountName) || oldSelf.serviceAccountName == '')) && (has(self.createdBy) && has(oldSelf.createdBy) ? self.createdBy == oldSelf.createdBy : (!has(self.createdBy) || self.createdBy == '') && (!has(oldSelf.createdBy) || oldSelf.createdBy == '')))"
                  message: the spec cannot be changed; delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again
            status:
              type: object
              description: The state of polling and importing.
              properties:
                currentImports:
                  type: array
                  description: The imports in progress.
                  maxItems: 64
                  items:
                    type: object
                    required:
                      - DataVolumeName
                      - Digest
                    properties:
                      DataVolumeName:
                        type: string
                        description: The DataVolume.
                        maxLength: 4096
                      Digest:
                        type: string
                        description: The digest of the image.
                        maxLength: 4096
                  x-kubernetes-list-type: atomic
                lastImportedPVC:
                  type: object
                  description: A reference to the newest import's PVC.
                  required:
                    - namespace
                    - name
                  properties:
                    namespace:
                      type: string
                      description: The namespace of the newest import's PVC.
                      maxLength: 253
                      minLength: 1
                    name:
                      type: string
                      description: The name of the newest import's PVC.
                      maxLength: 253
                      minLength: 1
                lastExecutionTimestamp:
                  type: string
                  format: date-time
                  description: The time of the last poll.
                  nullable: true
                lastImportTimestamp:
                  type: string
                  format: date-time
                  description: The time of the last finished import.
                  nullable: true
                sourceFormat:
                  type: string
                  description: Whether a DataImportCron keeps imports as PVCs or as snapshots.
                  enum:
                    - snapshot
                    - pvc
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
                        description: Progressing or UpToDate.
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
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 63
              message: the name must have at most 63 characters
