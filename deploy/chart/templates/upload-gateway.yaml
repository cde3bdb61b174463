{{- with .Values.uploadProxy.gateway }}
{{- if .enabled }}
{{- $reencrypt := ne (.termination | default "reencrypt") "passthrough" }}
{{- if not (and .host .parentRefs) }}
{{- fail "a Gateway's route needs uploadProxy.gateway.host and parentRefs" }}
{{- end }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: {{ ternary "HTTPRoute" "TLSRoute" $reencrypt }}
metadata:
  name: cdi-uploadproxy
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "decant.labels" "upload-proxy" | nindent 4 }}
spec:
  parentRefs: {{ toJson .parentRefs }}
  hostnames: [{{ quote .host }}]
  rules:
    - backendRefs:
        - name: cdi-uploadproxy
          port: 443
{{- if $reencrypt }}
      # No limit: one request carries the whole image. The proxy cuts off silent clients.
      timeouts:
        request: 0s
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  name: cdi-uploadproxy
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "decant.labels" "upload-proxy" | nindent 4 }}
spec:
  targetRefs:
    - { group: "", kind: Service, name: cdi-uploadproxy }
  validation:
    # For this name the proxy serves the certificate from decant's CA, even if it also has yours.
    hostname: upload-proxy.decant.internal
    caCertificateRefs:
      - { group: "", kind: ConfigMap, name: decant-upload-proxy-ca }
---
# The controller writes ca.crt, and keeps it current when the CA rotates.
apiVersion: v1
kind: ConfigMap
metadata:
  name: decant-upload-proxy-ca
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "decant.labels" "upload-proxy" | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
