# The upload proxy faces the network, so it has its own account, which can only read PVCs and report refused uploads.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: decant-upload-proxy
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: decant
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: decant-upload-proxy
  labels:
    app.kubernetes.io/name: decant
rules:
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get]
  # A repeated event is counted by a patch.
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: decant-upload-proxy
  labels:
    app.kubernetes.io/name: decant
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: decant-upload-proxy
subjects:
  - kind: ServiceAccount
    name: decant-upload-proxy
    namespace: {{ .Release.Namespace | quote }}
---
apiVersion: v1
kind: Service
metadata:
  # CDI's name, which existing Ingresses and scripts use.
  name: cdi-uploadproxy
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: upload-proxy
  {{- with include "decant.proxyAnnotations" .Values.uploadProxy | trim }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.uploadProxy.loadBalancer }}
  {{- if .enabled }}
  type: LoadBalancer
  {{- with .className }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- with .sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- end }}
  selector:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: upload-proxy
  ports:
    - port: 443
      targetPort: 8443
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: decant-upload-proxy
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: upload-proxy
spec:
  # It keeps no state, so any number works.
  replicas: {{ .Values.uploadProxy.replicas }}
  selector:
    matchLabels:
      app.kubernetes.io/name: decant
      app.kubernetes.io/component: upload-proxy
  template:
    metadata:
      labels:
        app.kubernetes.io/name: decant
        app.kubernetes.io/component: upload-proxy
        # CDI's label, which other programs' NetworkPolicies select. The selector is immutable and stays without it.
        cdi.kubevirt.io: cdi-uploadproxy
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "{{ .Values.controller.metricsPort | default 8080 | int }}"
    spec:
      serviceAccountName: decant-upload-proxy
      enableServiceLinks: false
      # How long running uploads may take to finish when the pod is replaced. An idle proxy does not wait.
      {{- /* helm upgrade --reuse-values ignores new defaults in values.yaml. */}}
      terminationGracePeriodSeconds: {{ .Values.uploadProxy.terminationGracePeriodSeconds | default 600 | int }}
      {{- include "decant.pod" (list . .Values.uploadProxy "upload-proxy") | nindent 6 }}
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: upload-proxy
          {{- include "decant.image" . | nindent 10 }}
          command: [/usr/bin/decant, upload-proxy]
          args: [--probe-port={{ .Values.controller.metricsPort | default 8080 | int }}]
          ports:
            - name: https
              containerPort: 8443
            - name: probes
              containerPort: {{ .Values.controller.metricsPort | default 8080 | int }}
          # A busy node may take minutes to start it.
          startupProbe:
            httpGet:
              path: /healthz
              port: probes
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 300
          livenessProbe:
            httpGet:
              path: /healthz
              port: probes
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: probes
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.uploadProxy.resources | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: tls
              mountPath: /etc/tls
              readOnly: true
            - name: serving-tls
              mountPath: /etc/serving-tls
              readOnly: true
      volumes:
        # The controller creates and rotates it.
        - name: tls
          secret:
            secretName: decant-upload-proxy
        # Your own certificate for clients, of type kubernetes.io/tls.
        - name: serving-tls
          secret:
            secretName: decant-upload-proxy-tls
            optional: true
