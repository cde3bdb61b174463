# Made from controller/crds by `npm run crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: cdis.cdi.kubevirt.io
  labels:
    decant.dev/owner: decant
  annotations:
    decant.dev/schema: 2-f5216dc7dc1b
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
      additionalPrinterColumns:
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Phase
          type: string
          jsonPath: .status.phase
      schema:
        openAPIV3Schema:
          type: object
          description: "Settings of an installation. It is optional: config and workload are honoured."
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
                  description: Not used.
                  enum:
                    - Always
                    - IfNotPresent
                    - Never
                uninstallStrategy:
                  type: string
                  description: Not used.
                  enum:
                    - RemoveWorkloads
                    - BlockUninstallIfWorkloadsExist
                infra:
                  type: object
                  description: Not used.
                  properties:
                    nodeSelector:
                      type: object
                      description: Labels of the nodes.
                      maxProperties: 256
                      additionalProperties:
                        type: string
                        description: A label's value.
                        maxLength: 4096
                    affinity:
                      type: object
                      description: Affinity, as a pod has it.
                      x-kubernetes-preserve-unknown-fields: true
                    tolerations:
                      type: array
                      description: Taints that do not matter.
                      maxItems: 256
                      items:
                        type: object
                        description: A toleration, as a pod has it.
                        x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-list-type: atomic
                    deploymentReplicas:
                      type: integer
                      format: int32
                      description: Not used.
                    apiServerReplicas:
                      type: integer
                      format: int32
                      description: Not used.
                    uploadProxyReplicas:
                      type: integer
                      format: int32
                      description: Not used.
                workload:
                  type: object
                  description: Where worker pods run.
                  properties:
                    nodeSelector:
                      type: object
                      description: Labels of the nodes.
                      maxProperties: 256
                      additionalProperties:
                        type: string
                        description: A label's value.
                        maxLength: 4096
                    affinity:
                      type: object
                      description: Affinity, as a pod has it.
                      x-kubernetes-preserve-unknown-fields: true
                    tolerations:
                      type: array
                      description: Taints that do not matter.
                      maxItems: 256
                      items:
                        type: object
                        description: A toleration, as a pod has it.
                        x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-list-type: atomic
                customizeComponents:
                  type: object
                  description: Not used.
                  x-kubernetes-preserve-unknown-fields: true
                cloneStrategyOverride:
                  type: string
                  description: "How claims are copied: copy by pods, by a snapshot, or by the storage itself."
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
                certConfig:
                  type: object
                  description: How long certificates are good.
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
                  description: Not used.
                  maxLength: 253
            status:
              type: object
              description: How far the installation is.
              properties:
                phase:
                  type: string
                  description: Of the installation.
                  maxLength: 4096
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
                        description: Available, Progressing or Degraded.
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
      additionalPrinterColumns:
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Phase
          type: string
          jsonPath: .status.phase
      schema:
        openAPIV3Schema:
          type: object
          description: "Settings of an installation. It is optional: config and workload are honoured."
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
                  description: Not used.
                  enum:
                    - Always
                    - IfNotPresent
                    - Never
                uninstallStrategy:
                  type: string
                  description: Not used.
                  enum:
                    - RemoveWorkloads
                    - BlockUninstallIfWorkloadsExist
                infra:
                  type: object
                  description: Not used.
                  properties:
                    nodeSelector:
                      type: object
                      description: Labels of the nodes.
                      maxProperties: 256
                      additionalProperties:
                        type: string
                        description: A label's value.
                        maxLength: 4096
                    affinity:
                      type: object
                      description: Affinity, as a pod has it.
                      x-kubernetes-preserve-unknown-fields: true
                    tolerations:
                      type: array
                      description: Taints that do not matter.
                      maxItems: 256
                      items:
                        type: object
                        description: A toleration, as a pod has it.
                        x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-list-type: atomic
                    deploymentReplicas:
                      type: integer
                      format: int32
                      description: Not used.
                    apiServerReplicas:
                      type: integer
                      format: int32
                      description: Not used.
                    uploadProxyReplicas:
                      type: integer
                      format: int32
                      description: Not used.
                workload:
                  type: object
                  description: Where worker pods run.
                  properties:
                    nodeSelector:
                      type: object
                      description: Labels of the nodes.
                      maxProperties: 256
                      additionalProperties:
                        type: string
                        description: A label's value.
                        maxLength: 4096
                    affinity:
                      type: object
                      description: Affinity, as a pod has it.
                      x-kubernetes-preserve-unknown-fields: true
                    tolerations:
                      type: array
                      description: Taints that do not matter.
                      maxItems: 256
                      items:
                        type: object
                        description: A toleration, as a pod has it.
                        x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-list-type: atomic
                customizeComponents:
                  type: object
                  description: Not used.
                  x-kubernetes-preserve-unknown-fields: true
                cloneStrategyOverride:
                  type: string
                  description: "How claims are copied: copy by pods, by a snapshot, or by the storage itself."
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
                certConfig:
                  type: object
                  description: How long certificates are good.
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
                  description: Not used.
                  maxLength: 253
            status:
              type: object
              description: How far the installation is.
              properties:
                phase:
                  type: string
                  description: Of the installation.
                  maxLength: 4096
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
                        description: Available, Progressing or Degraded.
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
