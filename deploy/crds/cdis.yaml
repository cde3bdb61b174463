# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: cdis.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 19000-c2c240687ef0
spec:
  group: cdi.kubevirt.io
  scope: Cluster
  names:
    kind: CDI
    listKind: CDIList
    plural: cdis
    singular: cdi
    shortNames:
      - cdi
      - cdis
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
          description: Optional installation settings. Only config, workload and cloneStrategyOverride are read.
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
                imagePullPolicy:
                  type: string
                  description: Ignored.
                  enum:
                    - Always
                    - IfNotPresent
                    - Never
                uninstallStrategy:
                  type: string
                  description: Ignored.
                  enum:
                    - RemoveWorkloads
                    - BlockUninstallIfWorkloadsExist
                infra:
                  type: object
                  description: Ignored.
                  properties:
                    nodeSelector:
                      type: object
                      description: A node selector.
                      maxProperties: 256
                      additionalProperties:
                        type: string
                        description: A label's value.
                        maxLength: 4096
                    affinity:
                      type: object
                      description: Affinity, as in a pod's spec.
                      x-kubernetes-preserve-unknown-fields: true
                    tolerations:
                      type: array
                      description: Tolerations.
                      maxItems: 256
                      items:
                        type: object
                        description: A toleration, as in a pod's spec.
                        x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-list-type: atomic
                    deploymentReplicas:
                      type: integer
                      format: int32
                      description: Ignored.
                    apiServerReplicas:
                      type: integer
                      format: int32
                      description: Ignored.
                    uploadProxyReplicas:
                      type: integer
                      format: int32
                      description: Ignored.
                workload:
                  type: object
                  description: Where worker pods run.
                  properties:
                    nodeSelector:
                      type: object
                      description: A node selector.
                      maxProperties: 256
                      additionalProperties:
                        type: string
                        description: A label's value.
                        maxLength: 4096
                    affinity:
                      type: object
                      description: Affinity, as in a pod's spec.
                      x-kubernetes-preserve-unknown-fields: true
                    tolerations:
                      type: array
                      description: Tolerations.
                      maxItems: 256
                      items:
                        type: object
                        description: A toleration, as in a pod's spec.
                        x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-list-type: atomic
                customizeComponents:
                  type: object
                  description: Ignored.
                  x-kubernetes-preserve-unknown-fields: true
                cloneStrategyOverride:
                  type: string
                  description: "The clone strategy: copy by pods, snapshot, or csi-clone."
                  enum:
                    - copy
                    - snapshot
                    - csi-clone
                config:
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
                certConfig:
                  type: object
                  description: "Ignored: certificate lifetimes are fixed."
                  properties:
                    ca:
                      type: object
                      properties:
                        duration:
                          type: string
                          description: As in 48h.
                          maxLength: 4096
                        renewBefore:
                          type: string
                          description: As in 24h.
                          maxLength: 4096
                    server:
                      type: object
                      properties:
                        duration:
                          type: string
                          description: As in 48h.
                          maxLength: 4096
                        renewBefore:
                          type: string
                          description: As in 24h.
                          maxLength: 4096
                    client:
                      type: object
                      properties:
                        duration:
                          type: string
                          description: As in 48h.
                          maxLength: 4096
                        renewBefore:
                          type: string
                          description: As in 24h.
                          maxLength: 4096
                priorityClass:
                  type: string
                  description: Ignored.
                  maxLength: 253
            status:
              type: object
              description: The installation's status.
              properties:
                phase:
                  type: string
                  description: The installation's phase.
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
                        description: Available, Progressing or Degraded.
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
                operatorVersion:
                  type: string
                  description: The operator's version.
                  maxLength: 4096
                targetVersion:
                  type: string
                  description: The version that is being installed.
                  maxLength: 4096
                observedVersion:
                  type: string
                  description: The version that is installed.
                  maxLength: 4096
    - name: v1alpha1
      served: true
      storage: false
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
          description: Optional installation settings. Only config, workload and cloneStrategyOverride are read.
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
                imagePullPolicy:
                  type: string
                  description: Ignored.
                  enum:
                    - Always
                    - IfNotPresent
                    - Never
                uninstallStrategy:
                  type: string
                  description: Ignored.
                  enum:
                    - RemoveWorkloads
                    - BlockUninstallIfWorkloadsExist
                infra:
                  type: object
                  description: Ignored.
                  properties:
                    nodeSelector:
                      type: object
                      description: A node selector.
                      maxProperties: 256
                      additionalProperties:
                        type: string
                        description: A label's value.
                        maxLength: 4096
                    affinity:
                      type: object
                      description: Affinity, as in a pod's spec.
                      x-kubernetes-preserve-unknown-fields: true
                    tolerations:
                      type: array
                      description: Tolerations.
                      maxItems: 256
                      items:
                        type: object
                        description: A toleration, as in a pod's spec.
                        x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-list-type: atomic
                    deploymentReplicas:
                      type: integer
                      format: int32
                      description: Ignored.
                    apiServerReplicas:
                      type: integer
                      format: int32
                      description: Ignored.
                    uploadProxyReplicas:
                      type: integer
                      format: int32
                      description: Ignored.
                workload:
                  type: object
                  description: Where worker pods run.
                  properties:
                    nodeSelector:
                      type: object
                      description: A node selector.
                      maxProperties: 256
                      additionalProperties:
                        type: string
                        description: A label's value.
                        maxLength: 4096
                    affinity:
                      type: object
                      description: Affinity, as in a pod's spec.
                      x-kubernetes-preserve-unknown-fields: true
                    tolerations:
                      type: array
                      description: Tolerations.
                      maxItems: 256
                      items:
                        type: object
                        description: A toleration, as in a pod's spec.
                        x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-list-type: atomic
                customizeComponents:
                  type: object
                  description: Ignored.
                  x-kubernetes-preserve-unknown-fields: true
                cloneStrategyOverride:
                  type: string
                  description: "The clone strategy: copy by pods, snapshot, or csi-clone."
                  enum:
                    - copy
                    - snapshot
                    - csi-clone
                config:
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
                certConfig:
                  type: object
                  description: "Ignored: certificate lifetimes are fixed."
                  properties:
                    ca:
                      type: object
                      properties:
                        duration:
                          type: string
                          description: As in 48h.
                          maxLength: 4096
                        renewBefore:
                          type: string
                          description: As in 24h.
                          maxLength: 4096
                    server:
                      type: object
                      properties:
                        duration:
                          type: string
                          description: As in 48h.
                          maxLength: 4096
                        renewBefore:
                          type: string
                          description: As in 24h.
                          maxLength: 4096
                    client:
                      type: object
                      properties:
                        duration:
                          type: string
                          description: As in 48h.
                          maxLength: 4096
                        renewBefore:
                          type: string
                          description: As in 24h.
                          maxLength: 4096
                priorityClass:
                  type: string
                  description: Ignored.
                  maxLength: 253
            status:
              type: object
              description: The installation's status.
              properties:
                phase:
                  type: string
                  description: The installation's phase.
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
                        description: Available, Progressing or Degraded.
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
                operatorVersion:
                  type: string
                  description: The operator's version.
                  maxLength: 4096
                targetVersion:
                  type: string
                  description: The version that is being installed.
                  maxLength: 4096
                observedVersion:
                  type: string
                  description: The version that is installed.
                  maxLength: 4096
