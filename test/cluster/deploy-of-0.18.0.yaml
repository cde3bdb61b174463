apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/name: decant
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
  name: decant
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-controller
  namespace: decant
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-upload-proxy
  namespace: decant
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-controller
  namespace: decant
rules:
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - decant-controller
  resources:
  - leases
  verbs:
  - get
  - patch
- apiGroups:
  - ""
  resourceNames:
  - decant-ca
  - decant-upload-proxy
  resources:
  - secrets
  verbs:
  - get
  - patch
- apiGroups:
  - ""
  resourceNames:
  - decant-upload-proxy-ca
  resources:
  - configmaps
  verbs:
  - get
  - patch
- apiGroups:
  - ""
  resourceNames:
  - cdi-uploadproxy
  resources:
  - services
  verbs:
  - get
  - patch
- apiGroups:
  - networking.k8s.io
  resources:
  - ingresses
  verbs:
  - list
- apiGroups:
  - route.openshift.io
  resources:
  - routes
  verbs:
  - list
- apiGroups:
  - apps
  resourceNames:
  - decant-controller
  - decant-upload-proxy
  resources:
  - deployments
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: cdi.kubevirt.io:clone-sourcer
rules:
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - datavolumes/source
  verbs:
  - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-config-reader
rules:
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - cdiconfigs
  - storageprofiles
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-controller
rules:
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - datavolumes
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - datavolumes/status
  verbs:
  - patch
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - volumeimportsources
  - volumeuploadsources
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - volumeclonesources
  verbs:
  - get
  - list
  - watch
  - delete
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - datasources
  verbs:
  - get
  - list
  - watch
  - create
  - patch
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - storageprofiles
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - storageprofiles/status
  verbs:
  - patch
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - cdiconfigs
  verbs:
  - get
  - list
  - watch
  - create
  - patch
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - cdis
  verbs:
  - get
  - list
  - watch
  - create
- apiGroups:
  - cdi.kubevirt.io
  resourceNames:
  - decant
  resources:
  - cdis
  verbs:
  - delete
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - cdis/status
  verbs:
  - patch
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - dataimportcrons
  verbs:
  - get
  - list
  - watch
  - patch
- apiGroups:
  - ""
  resources:
  - persistentvolumeclaims
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - ""
  resources:
  - persistentvolumeclaims/status
  verbs:
  - patch
- apiGroups:
  - ""
  resources:
  - persistentvolumes
  verbs:
  - get
  - list
  - watch
  - patch
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - get
  - list
  - watch
  - create
  - delete
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - create
- apiGroups:
  - ""
  resources:
  - nodes
  verbs:
  - get
- apiGroups:
  - ""
  resources:
  - namespaces
  verbs:
  - list
  - watch
- apiGroups:
  - security.openshift.io
  resourceNames:
  - nonroot-v2
  resources:
  - securitycontextconstraints
  verbs:
  - use
- apiGroups:
  - authorization.k8s.io
  resources:
  - subjectaccessreviews
  verbs:
  - create
- apiGroups:
  - admissionregistration.k8s.io
  resourceNames:
  - decant
  resources:
  - mutatingwebhookconfigurations
  verbs:
  - get
  - patch
- apiGroups:
  - apiregistration.k8s.io
  resourceNames:
  - v1beta1.upload.cdi.kubevirt.io
  resources:
  - apiservices
  verbs:
  - get
  - patch
- apiGroups:
  - admissionregistration.k8s.io
  resourceNames:
  - decant-temporary-claims
  resources:
  - validatingadmissionpolicies
  - validatingadmissionpolicybindings
  verbs:
  - get
- apiGroups:
  - rbac.authorization.k8s.io
  resourceNames:
  - cdi.kubevirt.io:clone-sourcer
  resources:
  - clusterroles
  verbs:
  - get
  - patch
- apiGroups:
  - populator.storage.k8s.io
  resources:
  - volumepopulators
  verbs:
  - create
- apiGroups:
  - ""
  resourceNames:
  - extension-apiserver-authentication
  resources:
  - configmaps
  verbs:
  - get
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - datavolumes/finalizers
  - dataimportcrons/finalizers
  verbs:
  - update
- apiGroups:
  - ""
  resources:
  - persistentvolumeclaims/finalizers
  - pods/finalizers
  verbs:
  - update
- apiGroups:
  - ""
  resources:
  - events
  verbs:
  - list
  - create
  - patch
- apiGroups:
  - storage.k8s.io
  resources:
  - storageclasses
  - csidrivers
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - snapshot.storage.k8s.io
  resources:
  - volumesnapshotclasses
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - snapshot.storage.k8s.io
  resources:
  - volumesnapshotcontents
  verbs:
  - get
  - list
  - watch
  - patch
- apiGroups:
  - snapshot.storage.k8s.io
  resources:
  - volumesnapshots
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - apiextensions.k8s.io
  resources:
  - customresourcedefinitions
  verbs:
  - create
- apiGroups:
  - apiextensions.k8s.io
  resourceNames:
  - cdiconfigs.cdi.kubevirt.io
  - cdis.cdi.kubevirt.io
  - dataimportcrons.cdi.kubevirt.io
  - datasources.cdi.kubevirt.io
  - datavolumes.cdi.kubevirt.io
  - objecttransfers.cdi.kubevirt.io
  - storageprofiles.cdi.kubevirt.io
  - volumeclonesources.cdi.kubevirt.io
  - volumeimportsources.cdi.kubevirt.io
  - volumeuploadsources.cdi.kubevirt.io
  resources:
  - customresourcedefinitions
  verbs:
  - get
  - patch
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - cdi-controller-leader-election-helper
  - decant-controller
  resources:
  - leases
  verbs:
  - list
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: decant
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
  name: decant-edit
rules:
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - datavolumes
  - volumeimportsources
  - volumeuploadsources
  - volumeclonesources
  - datasources
  - dataimportcrons
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - patch
  - delete
  - deletecollection
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - datavolumes/source
  verbs:
  - create
- apiGroups:
  - upload.cdi.kubevirt.io
  resources:
  - uploadtokenrequests
  verbs:
  - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-proxy-ca
rules:
- apiGroups:
  - ""
  resources:
  - configmaps
  verbs:
  - get
  - create
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-upload-proxy
rules:
- apiGroups:
  - ""
  resources:
  - persistentvolumeclaims
  verbs:
  - get
- apiGroups:
  - ""
  resources:
  - events
  verbs:
  - create
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: decant
    rbac.authorization.k8s.io/aggregate-to-view: "true"
  name: decant-view
rules:
- apiGroups:
  - cdi.kubevirt.io
  resources:
  - datavolumes
  - volumeimportsources
  - volumeuploadsources
  - volumeclonesources
  - datasources
  - dataimportcrons
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-controller
  namespace: decant
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: decant-controller
subjects:
- kind: ServiceAccount
  name: decant-controller
  namespace: decant
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-config-reader
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: decant-config-reader
subjects:
- apiGroup: rbac.authorization.k8s.io
  kind: Group
  name: system:authenticated
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: decant-controller
subjects:
- kind: ServiceAccount
  name: decant-controller
  namespace: decant
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-proxy-ca
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: decant-proxy-ca
subjects:
- kind: ServiceAccount
  name: decant-controller
  namespace: decant
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-upload-proxy
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: decant-upload-proxy
subjects:
- kind: ServiceAccount
  name: decant-upload-proxy
  namespace: decant
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: upload-proxy
    app.kubernetes.io/name: decant
  name: cdi-uploadproxy
  namespace: decant
spec:
  ports:
  - port: 443
    targetPort: 8443
  selector:
    app.kubernetes.io/component: upload-proxy
    app.kubernetes.io/name: decant
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-api
  namespace: decant
spec:
  ports:
  - port: 443
    targetPort: api
  selector:
    app.kubernetes.io/component: controller
    app.kubernetes.io/name: decant
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: metrics
    app.kubernetes.io/name: decant
  name: decant-metrics
  namespace: decant
spec:
  clusterIP: None
  ports:
  - name: metrics
    port: 8080
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: decant
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/name: decant
  name: decant-controller
  namespace: decant
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/component: controller
      app.kubernetes.io/name: decant
  template:
    metadata:
      annotations:
        prometheus.io/port: "8080"
        prometheus.io/scrape: "true"
      labels:
        app.kubernetes.io/component: controller
        app.kubernetes.io/name: decant
        cdi.kubevirt.io: cdi-deployment
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: controller
                  app.kubernetes.io/name: decant
              matchLabelKeys:
              - pod-template-hash
              topologyKey: kubernetes.io/hostname
            weight: 100
      containers:
      - args:
        - --metrics-port=8080
        - --api-port=8443
        command:
        - /usr/bin/decant
        - controller
        env:
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        image: decant:0.18.0
        livenessProbe:
          httpGet:
            path: /healthz
            port: metrics
          periodSeconds: 10
          timeoutSeconds: 5
        name: controller
        ports:
        - containerPort: 8080
          name: metrics
        - containerPort: 8443
          name: api
        readinessProbe:
          httpGet:
            path: /readyz
            port: metrics
          periodSeconds: 1
          timeoutSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 300
          httpGet:
            path: /healthz
            port: metrics
          periodSeconds: 1
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: decant-controller
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: upload-proxy
    app.kubernetes.io/name: decant
  name: decant-upload-proxy
  namespace: decant
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: upload-proxy
      app.kubernetes.io/name: decant
  template:
    metadata:
      annotations:
        prometheus.io/port: "8080"
        prometheus.io/scrape: "true"
      labels:
        app.kubernetes.io/component: upload-proxy
        app.kubernetes.io/name: decant
        cdi.kubevirt.io: cdi-uploadproxy
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: upload-proxy
                  app.kubernetes.io/name: decant
              matchLabelKeys:
              - pod-template-hash
              topologyKey: kubernetes.io/hostname
            weight: 100
      containers:
      - args:
        - --probe-port=8080
        command:
        - /usr/bin/decant
        - upload-proxy
        image: decant:0.18.0
        livenessProbe:
          httpGet:
            path: /healthz
            port: probes
          periodSeconds: 10
          timeoutSeconds: 5
        name: upload-proxy
        ports:
        - containerPort: 8443
          name: https
        - containerPort: 8080
          name: probes
        readinessProbe:
          httpGet:
            path: /readyz
            port: probes
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 96Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 300
          httpGet:
            path: /healthz
            port: probes
          periodSeconds: 1
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/tls
          name: tls
          readOnly: true
        - mountPath: /etc/serving-tls
          name: serving-tls
          readOnly: true
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: decant-upload-proxy
      terminationGracePeriodSeconds: 600
      volumes:
      - name: tls
        secret:
          secretName: decant-upload-proxy
      - name: serving-tls
        secret:
          optional: true
          secretName: decant-upload-proxy-tls
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/name: decant
  name: decant-controller
  namespace: decant
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: controller
      app.kubernetes.io/name: decant
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: upload-proxy
    app.kubernetes.io/name: decant
  name: decant-upload-proxy
  namespace: decant
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: upload-proxy
      app.kubernetes.io/name: decant
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-proxy-ca
  namespace: decant
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.?username.orValue('').matches('^system:serviceaccount:[^:]+:decant-controller$')
    name: by-the-controller
  - expression: object.metadata.name != 'decant-upload-proxy-ca' || !request.userInfo.?username.orValue('').startsWith('system:serviceaccount:'
      + request.namespace + ':')
    name: not-the-upload-proxy-ca
  matchConstraints:
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - CREATE
      - UPDATE
      resources:
      - configmaps
  validations:
  - expression: object.metadata.name.startsWith('import-proxy-cm-')
    message: decant's controller may write only its copies of the import proxy's CA
      certificates
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-temporary-claims
  namespace: decant
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: |-
      !(request.userInfo.username.matches('^system:serviceaccount:[^:]+:decant-controller$') &&

        authorizer.group('').resource('persistentvolumes').check('patch').allowed())
    name: not-the-controller
  matchConstraints:
    objectSelector:
      matchExpressions:
      - key: decant.dev/temporary
        operator: Exists
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - CREATE
      - UPDATE
      resources:
      - persistentvolumeclaims
      - persistentvolumeclaims/status
  validations:
  - expression: |-
      oldObject != null && object.metadata.?labels[?'decant.dev/temporary'] == oldObject.metadata.?labels[?'decant.dev/temporary'] && object.spec.resources == oldObject.spec.resources && object.spec.?storageClassName == oldObject.spec.?storageClassName && object.metadata.?annotations[?'volume.beta.kubernetes.io/storage-class'] ==

        oldObject.metadata.?annotations[?'volume.beta.kubernetes.io/storage-class'] &&
      object.spec.?volumeAttributesClassName == oldObject.spec.?volumeAttributesClassName
    message: only decant's controller creates a temporary PVC, or changes its size
      or class; raise the DataVolume's size instead
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-proxy-ca
  namespace: decant
spec:
  policyName: decant-proxy-ca
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant-temporary-claims
  namespace: decant
spec:
  policyName: decant-temporary-claims
  validationActions:
  - Deny
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: v1beta1.upload.cdi.kubevirt.io
spec:
  group: upload.cdi.kubevirt.io
  groupPriorityMinimum: 1000
  service:
    name: decant-api
    namespace: decant
  version: v1beta1
  versionPriority: 15
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  labels:
    app.kubernetes.io/name: decant
  name: decant
webhooks:
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: decant-api
      namespace: decant
      path: /admit
  failurePolicy: Fail
  matchConditions:
  - expression: |-
      (object.metadata.?annotations[?'decant.dev/clone-grant'].hasValue() &&

        (oldObject == null ||
          object.metadata.?annotations[?'decant.dev/clone-grant'] != oldObject.metadata.?annotations[?'decant.dev/clone-grant'] ||
          (oldObject.metadata.?annotations[?'decant.dev/clone-grant-used'].hasValue() &&
            !(object.metadata.?annotations[?'decant.dev/clone-grant-used'].hasValue() &&
              object.metadata.annotations['decant.dev/clone-grant-used'].startsWith(
                oldObject.metadata.annotations['decant.dev/clone-grant-used']))))) ||
      (oldObject != null && oldObject.?status.?phase.orValue('') != 'Succeeded' &&

        oldObject.metadata.?annotations[?'decant.dev/clone-grant'].hasValue() &&
        !object.metadata.?annotations[?'decant.dev/clone-grant'].hasValue()) ||
      ((oldObject == null ||

        ['cdi.kubevirt.io/storage.prePopulated', 'cdi.kubevirt.io/storage.checkStaticVolume'].exists(name,
          oldObject.metadata.?annotations[?name].hasValue() && !object.metadata.?annotations[?name].hasValue())) &&
        (object.?spec.?sourceRef.hasValue() ||
          object.?spec.?source.?pvc[?'namespace'].orValue(request.namespace) != request.namespace ||
          object.?spec.?source.?snapshot[?'namespace'].orValue(request.namespace) != request.namespace))
    name: needs-or-widens-a-grant
  name: clones.decant.dev
  reinvocationPolicy: IfNeeded
  rules:
  - apiGroups:
    - cdi.kubevirt.io
    apiVersions:
    - v1beta1
    operations:
    - CREATE
    - UPDATE
    resources:
    - datavolumes
  sideEffects: None
  timeoutSeconds: 30
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: decant-api
      namespace: decant
      path: /admit
  failurePolicy: Fail
  name: schedules.decant.dev
  rules:
  - apiGroups:
    - cdi.kubevirt.io
    apiVersions:
    - v1beta1
    operations:
    - CREATE
    resources:
    - dataimportcrons
  sideEffects: None
  timeoutSeconds: 30
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: decant-api
      namespace: decant
      path: /admit
  failurePolicy: Fail
  name: claims.decant.dev
  objectSelector:
    matchLabels:
      cdi.kubevirt.io/applyStorageProfile: "true"
  rules:
  - apiGroups:
    - ""
    apiVersions:
    - v1
    operations:
    - CREATE
    resources:
    - persistentvolumeclaims
  sideEffects: None
  timeoutSeconds: 30
