{{- with .Values.uploadProxy.ingress }}
{{- if .enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: cdi-uploadproxy
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "decant.labels" "upload-proxy" | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ required "an Ingress needs uploadProxy.ingress.host" .host | quote }}]
      {{- with .tlsSecretName }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: cdi-uploadproxy
                port:
                  number: 443
{{- end }}
{{- end }}
{{- with .Values.uploadProxy.route }}
{{- if .enabled }}
---
apiVersion: route.openshift.io/v1
kind: Route
metadata:
  name: cdi-uploadproxy
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "decant.labels" "upload-proxy" | nindent 4 }}
  annotations:
    # The response comes when the disk is on its volume.
    haproxy.router.openshift.io/timeout: 60m
spec:
  {{- with .host }}
  host: {{ quote . }}
  {{- end }}
  to:
    kind: Service
    name: cdi-uploadproxy
  tls:
    termination: {{ .termination }}
{{- end }}
{{- end }}
{{- with .Values.uploadProxy.nodePort }}
{{- if .enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: cdi-uploadproxy-nodeport
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "decant.labels" "upload-proxy" | nindent 4 }}
spec:
  type: NodePort
  selector:
    {{- include "decant.labels" "upload-proxy" | nindent 4 }}
  ports:
    - port: 443
      targetPort: 8443
      {{- with .port }}
      nodePort: {{ . }}
      {{- end }}
{{- end }}
{{- end }}
