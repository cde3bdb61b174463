# Workers use the controller's image too.
image:
  repository: decant
  # Empty: the chart's version.
  tag: ""
  # sha256:…, which takes precedence over the tag.
  digest: ""
  # IfNotPresent, Always or Never; also for workers.
  pullPolicy: ""
  # Names of Secrets in this namespace. Workers run in other namespaces, and use imagePullSecrets of CDIConfig.
  pullSecrets: []

controller:
  replicas: 2
  # Flags of `decant controller` in camel case: maxImports, maxImportsPerNode, maxClones, restartTerminalErrors, workerImage,
  # allowNodeIdentity, maxMeasuredSize (a string such as 2Ti), uploadScratchSize (the same, or 0), keepUploadScratch,
  # limitRate (a string such as 100M), peerNamespaces (a list) and verbosity.
  flags: {}
  # For an API server that cannot reach pods. Each replica then needs a node on which both ports are free.
  hostNetwork: false
  # Of the webhook and the token API.
  apiPort: 8443
  # Of the probes and metrics, also of the upload proxy's, since one Service lists both.
  metricsPort: 8080
  # The permissions that importProxy.trustedCAProxy of CDIConfig needs.
  proxyCaRole: true
  resources:
    requests:
      cpu: 100m
      memory: 128Mi
    limits:
      memory: 512Mi
  nodeSelector: {}
  tolerations: []
  # Empty: replicas prefer different nodes.
  affinity: {}
  priorityClassName: ""
  # A drain evicts one pod at a time.
  podDisruptionBudget: true

uploadProxy:
  # 0 turns uploads off.
  replicas: 1
  # How long running uploads may take to finish in a rollout or drain.
  terminationGracePeriodSeconds: 600
  resources:
    requests:
      cpu: 100m
      memory: 96Mi
    limits:
      memory: 512Mi
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  podDisruptionBudget: true
  # The URL that CDIConfig gives to clients, as https://HOST[:PORT].
  # Empty: the host of the gateway, Ingress, Route or load balancer, in that order.
  url: ""
  # A route from an existing Gateway of the Gateway API.
  gateway:
    enabled: false
    host: ""
    # As in a route's spec: [{ name: public, namespace: gateways, sectionName: https }]
    parentRefs: []
    # reencrypt: an HTTPRoute and a BackendTLSPolicy (Gateway API 1.4); clients see the Gateway's certificate.
    # passthrough: a TLSRoute (Gateway API 1.5); clients see the proxy's.
    termination: reencrypt
  # Changes the type of the Service cdi-uploadproxy.
  loadBalancer:
    enabled: false
    className: ""
    # CIDRs of clients. Empty: anybody.
    sourceRanges: []
    annotations: {}
  ingress:
    enabled: false
    host: ""
    className: ""
    # Empty: the ingress controller's default certificate.
    tlsSecretName: ""
    # These are ingress-nginx's; other controllers need their equivalents.
    annotations:
      nginx.ingress.kubernetes.io/backend-protocol: HTTPS
      nginx.ingress.kubernetes.io/proxy-body-size: "0"
      nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
      nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
      nginx.ingress.kubernetes.io/proxy-send-timeout: "3600"
  # OpenShift only.
  route:
    enabled: false
    # Empty: OpenShift chooses one.
    host: ""
    # With reencrypt clients see the router's certificate, with passthrough the proxy's.
    termination: reencrypt
  # Set url to https://NODE:PORT.
  nodePort:
    enabled: false
    port: 31001

monitoring:
  # Both need the Prometheus operator's CRDs.
  serviceMonitor: false
  prometheusRule: false
  # For both objects, so that your Prometheus selects them.
  labels: {}
  # Where your copy of this page is. Each alert links to its section.
  runbookUrl: docs/monitoring.md

# They cover the controller and the proxy, but not the workers in other namespaces.
networkPolicies:
  enabled: false
  # The API server's own port, and that of its Service.
  apiServerPorts: [443, 6443]
  # Peers as in a NetworkPolicy's `from`. Empty: anybody.
  metricsFrom: []
  uploadsFrom: []
