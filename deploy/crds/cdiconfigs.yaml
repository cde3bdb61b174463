# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: cdiconfigs.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 2-c8bbc1d96a7e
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
          type: object
          description: The settings of the whole cluster, in the one object of the name config.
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
                  description: The URL that clients send disks to; nothing here takes them yet.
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
                      description: Hosts and networks without a proxy, with commas between them.
                      maxLength: 65536
                    trustedCAProxy:
                      type: string
                      description: A ConfigMap with the authority of the proxy, in the controller's namespace.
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
                      description: The most that is asked for.
                      maxProperties: 16
                      additionalProperties:
                        anyOf:
                          - type: integer
                          - type: string
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                    requests:
                      type: object
                      description: The least that is asked for; storage is the size.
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
                  description: What is switched on.
                  maxItems: 256
                  items:
                    type: string
                    description: A gate.
                    maxLength: 4096
                  x-kubernetes-list-type: atomic
                webhookPvcRendering:
                  type: string
                  description: "Not used: claims with the label for it stay as they are."
                  enum:
                    - Enabled
                    - Disabled
                filesystemOverhead:
                  type: object
                  description: How much of a volume its filesystem takes for itself, as in 0.06.
                  properties:
                    global:
                      type: string
                      description: A number from 0 to 1, with at most three places.
                      maxLength: 8
                      pattern: ^(0(?:\.\d{1,3})?|1)$
                    storageClass:
                      type: object
                      description: For each storage class.
                      maxProperties: 4096
                      additionalProperties:
                        type: string
                        description: A number from 0 to 1, with at most three places.
                        maxLength: 8
                        pattern: ^(0(?:\.\d{1,3})?|1)$
                preallocation:
                  type: boolean
                  description: Whole volumes are allocated, unless a DataVolume says otherwise.
                insecureRegistries:
                  type: array
                  description: Registries without TLS, or with a certificate nobody checks.
                  maxItems: 256
                  items:
                    type: string
                    description: As host:port.
                    maxLength: 4096
                  x-kubernetes-list-type: atomic
                dataVolumeTTLSeconds:
                  type: integer
                  format: int32
                  description: Not used.
                tlsSecurityProfile:
                  type: object
                  description: Not used.
                  x-kubernetes-preserve-unknown-fields: true
                imagePullSecrets:
                  type: array
                  description: Secrets with which worker pods pull their image.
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
                  description: "Not used: the controller's own -v is passed on."
            status:
              type: object
              description: What holds.
              properties:
                uploadProxyURL:
                  type: string
                  description: As uploadProxyURLOverride says; nothing else is known to take uploads.
                  maxLength: 16384
                uploadProxyCA:
                  type: string
                  description: Not used.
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
                      description: Hosts and networks without a proxy, with commas between them.
                      maxLength: 65536
                    trustedCAProxy:
                      type: string
                      description: A ConfigMap with the authority of the proxy, in the controller's namespace.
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
                      description: The most that is asked for.
                      maxProperties: 16
                      additionalProperties:
                        anyOf:
                          - type: integer
                          - type: string
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                    requests:
                      type: object
                      description: The least that is asked for; storage is the size.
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
                  description: How much of a volume its filesystem takes for itself, as in 0.06.
                  properties:
                    global:
                      type: string
                      description: A number from 0 to 1, with at most three places.
                      maxLength: 8
                      pattern: ^(0(?:\.\d{1,3})?|1)$
                    storageClass:
                      type: object
                      description: For each storage class.
                      maxProperties: 4096
                      additionalProperties:
                        type: string
                        description: A number from 0 to 1, with at most three places.
                        maxLength: 8
                        pattern: ^(0(?:\.\d{1,3})?|1)$
                preallocation:
                  type: boolean
                  description: Whole volumes are allocated, unless a DataVolume says otherwise.
                imagePullSecrets:
                  type: array
                  description: Secrets with which worker pods pull their image.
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
