apiVersion: apps/v1
kind: Deployment
metadata:
  name: decant-controller
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: controller
spec:
  # One is the leader. Both serve the webhook and the token API.
  replicas: {{ .Values.controller.replicas }}
  {{- if .Values.controller.hostNetwork }}
  # A new pod may need the ports of an old one.
  strategy:
    rollingUpdate: { maxSurge: 0, maxUnavailable: 1 }
  {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: decant
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        app.kubernetes.io/name: decant
        app.kubernetes.io/component: controller
        # CDI's label, which other programs' NetworkPolicies select. The selector is immutable and stays without it.
        cdi.kubevirt.io: cdi-deployment
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "{{ .Values.controller.metricsPort | default 8080 | int }}"
    spec:
      serviceAccountName: decant-controller
      enableServiceLinks: false
      {{- if .Values.controller.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      {{- include "decant.pod" (list . .Values.controller "controller") | nindent 6 }}
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: controller
          {{- include "decant.image" . | nindent 10 }}
          command: [/usr/bin/decant, controller]
          args:
            - --metrics-port={{ .Values.controller.metricsPort | default 8080 | int }}
            - --api-port={{ .Values.controller.apiPort | default 8443 | int }}
            {{- with .Values.image.pullPolicy }}
            - --image-pull-policy={{ . }}
            {{- end }}
            {{- range $name, $value := .Values.controller.flags }}
            {{- with include "decant.flag" (list $name $value) }}
            - {{ quote . }}
            {{- end }}
            {{- end }}
          env:
            # Workers use this pod's image unless DECANT_WORKER_IMAGE is set.
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          ports:
            - name: metrics
              containerPort: {{ .Values.controller.metricsPort | default 8080 | int }}
            - name: api
              containerPort: {{ .Values.controller.apiPort | default 8443 | int }}
          # A busy node may take minutes to start it.
          startupProbe:
            httpGet:
              path: /healthz
              port: metrics
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 300
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            # Three failures must fit into the 5 s for which a replica still serves after it has lost its Lease.
            periodSeconds: 1
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.controller.resources | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
