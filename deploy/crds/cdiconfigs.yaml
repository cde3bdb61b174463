# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: cdiconfigs.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 19000-c1ed9afe337f
spec:
  group: cdi.kubevirt.io
  scope: Cluster
  names:
    kind: CDIConfig
    listKind: CDIConfigList
    plural: cdiconfigs
    singular: cdiconfig
  versions:
    - name: v1beta1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          title: decant
          type: object
          description: Cluster-wide settings. Only the object named config is read.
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
              description: The settings.
              properties:
                uploadProxyURLOverride:
                  type: string
                  description: The external URL of the upload proxy.
                  maxLength: 16384
                importProxy:
                  type: object
                  description: The proxy that worker pods use.
                  properties:
                    HTTPProxy:
                      type: string
                      description: For http://, as http://user:password@host:port.
                      maxLength: 16384
                    HTTPSProxy:
                      type: string
                      description: For https://, as http://user:password@host:port.
                      maxLength: 16384
                    noProxy:
                      type: string
                      description: Comma-separated hosts and networks that bypass the proxy.
                      maxLength: 65536
                    trustedCAProxy:
                      type: string
                      description: A ConfigMap in the controller's namespace with the proxy's CA certificates.
                      maxLength: 253
                scratchSpaceStorageClass:
                  type: string
                  description: The storage class of scratch space.
                  maxLength: 253
                podResourceRequirements:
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
                  description: The compute resources of worker pods.
                featureGates:
                  type: array
                  description: The enabled feature gates.
                  maxItems: 256
                  items:
                    type: string
                    description: A feature gate.
                    maxLength: 4096
                  x-kubernetes-list-type: atomic
                webhookPvcRendering:
                  type: string
                  description: Whether PVCs labelled applyStorageProfile are completed.
                  enum:
                    - Enabled
                    - Disabled
                filesystemOverhead:
                  type: object
                  description: The share of a volume that is reserved for its filesystem, such as 0.06.
                  properties:
                    global:
                      type: string
                      description: A number from 0 to 1 with at most three decimals.
                      maxLength: 8
                      pattern: ^(0(?:\.\d{1,3})?|1)$
                    storageClass:
                      type: object
                      description: Overrides per storage class.
                      maxProperties: 4096
                      additionalProperties:
                        type: string
                        description: A number from 0 to 1 with at most three decimals.
                        maxLength: 8
                        pattern: ^(0(?:\.\d{1,3})?|1)$
                preallocation:
                  type: boolean
                  description: Whether disks are preallocated by default.
                insecureRegistries:
                  type: array
                  description: Registries that use plain HTTP, or whose certificates are not verified.
                  maxItems: 256
                  items:
                    type: string
                    description: As host:port.
                    maxLength: 4096
                  x-kubernetes-list-type: atomic
                dataVolumeTTLSeconds:
                  type: integer
                  format: int32
                  description: Ignored.
                tlsSecurityProfile:
                  type: object
                  description: The TLS versions and ciphers of decant's servers.
                  x-kubernetes-preserve-unknown-fields: true
                imagePullSecrets:
                  type: array
                  description: Image pull secrets of worker pods.
                  maxItems: 256
                  items:
                    type: object
                    x-kubernetes-map-type: atomic
                    properties:
                      name:
                        type: string
                        description: A Secret.
                        maxLength: 253
                  x-kubernetes-list-type: atomic
                logVerbosity:
                  type: integer
                  format: int32
                  description: "Ignored: workers use the controller's verbosity."
            status:
              type: object
              description: The effective settings.
              properties:
                uploadProxyURL:
                  type: string
                  description: "The URL of the upload proxy: the override, or the address at which it is exposed."
                  maxLength: 16384
                uploadProxyCA:
                  type: string
                  description: The CA certificates of the upload proxy, as PEM.
                  maxLength: 1048576
                importProxy:
                  type: object
                  description: The proxy that worker pods use.
                  properties:
                    HTTPProxy:
                      type: string
                      description: For http://, as http://user:password@host:port.
                      maxLength: 16384
                    HTTPSProxy:
                      type: string
                      description: For https://, as http://user:password@host:port.
                      maxLength: 16384
                    noProxy:
                      type: string
                      description: Comma-separated hosts and networks that bypass the proxy.
                      maxLength: 65536
                    trustedCAProxy:
                      type: string
                      description: A ConfigMap in the controller's namespace with the proxy's CA certificates.
                      maxLength: 253
                scratchSpaceStorageClass:
                  type: string
                  description: The storage class of scratch space.
                  maxLength: 253
                defaultPodResourceRequirements:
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
                  description: The compute resources of worker pods.
                filesystemOverhead:
                  type: object
                  description: The share of a volume that is reserved for its filesystem, such as 0.06.
                  properties:
                    global:
                      type: string
                      description: A number from 0 to 1 with at most three decimals.
                      maxLength: 8
                      pattern: ^(0(?:\.\d{1,3})?|1)$
                    storageClass:
                      type: object
                      description: Overrides per storage class.
                      maxProperties: 4096
                      additionalProperties:
                        type: string
                        description: A number from 0 to 1 with at most three decimals.
                        maxLength: 8
                        pattern: ^(0(?:\.\d{1,3})?|1)$
                preallocation:
                  type: boolean
                  description: Whether disks are preallocated by default.
                imagePullSecrets:
                  type: array
                  description: Image pull secrets of worker pods.
                  maxItems: 256
                  items:
                    type: object
                    x-kubernetes-map-type: atomic
                    properties:
                      name:
                        type: string
                        description: A Secret.
                        maxLength: 253
                  x-kubernetes-list-type: atomic
