# Made from deploy/chart by `npm run manifests`.
# The upload proxy faces the network, so it has its own account, which can only read PVCs and report refused uploads.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: decant-upload-proxy
  namespace: "decant"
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
    namespace: "decant"
---
apiVersion: v1
kind: Service
metadata:
  # CDI's name, which existing Ingresses and scripts use.
  name: cdi-uploadproxy
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: upload-proxy
spec:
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
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: upload-proxy
spec:
  # It keeps no state, so any number works.
  replicas: 1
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
        prometheus.io/port: "8080"
    spec:
      serviceAccountName: decant-upload-proxy
      enableServiceLinks: false
      # How long running uploads may take to finish when the pod is replaced. An idle proxy does not wait.
      terminationGracePeriodSeconds: 600
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                # Count only pods of the same revision, or old pods make two nodes look alike during a rollout.
                matchLabelKeys: [pod-template-hash]
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: decant
                    app.kubernetes.io/component: upload-proxy
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: upload-proxy
          image: "decant:0.19.0"
          command: [/usr/bin/decant, upload-proxy]
          args: [--probe-port=8080]
          ports:
            - name: https
              containerPort: 8443
            - name: probes
              containerPort: 8080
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
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 96Mi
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
