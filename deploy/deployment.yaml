# Made from deploy/chart by `npm run manifests`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: decant-controller
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
    app.kubernetes.io/component: controller
spec:
  # One is the leader. Both serve the webhook and the token API.
  replicas: 2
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
        prometheus.io/port: "8080"
    spec:
      serviceAccountName: decant-controller
      enableServiceLinks: false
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
                    app.kubernetes.io/component: controller
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: controller
          image: "decant:0.19.0"
          command: [/usr/bin/decant, controller]
          args:
            - --metrics-port=8080
            - --api-port=8443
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
              containerPort: 8080
            - name: api
              containerPort: 8443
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
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 128Mi
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
