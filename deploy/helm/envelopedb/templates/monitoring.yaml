{{- $name := include "envelopedb.name" . }}
{{- /* (list $ component name) */}}
{{- define "envelopedb.monitoringMetadata" -}}
{{- $metadata := include "envelopedb.metadata" . | fromYaml }}
{{- $_ := mergeOverwrite $metadata.labels (first .).Values.monitoring.labels }}
{{- toYaml $metadata }}
{{- end }}
{{- if .Values.monitoring.podMonitor }}
# The operator takes a user's name only from a secret.
apiVersion: v1
kind: Secret
metadata:
  {{- include "envelopedb.metadata" (list . "node" (printf "%s-metrics" $name)) | nindent 2 }}
data:
  user: {{ b64enc "envelopedb-metrics" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "envelopedb.monitoringMetadata" (list . "node" $name) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "envelopedb.selector" (list . "node") | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
      scheme: https
      tlsConfig:
        serverName: {{ include "envelopedb.host" . }}
        ca:
          secret:
            name: {{ include "envelopedb.tlsSecret" . | toJson }}
            key: ca.crt
      basicAuth:
        username:
          name: {{ $name }}-metrics
          key: user
        password:
          name: {{ include "envelopedb.authSecret" . | toJson }}
          key: metrics-password
{{- range $component, $isThere := dict "proxy" .Values.proxy.enabled "changes" .Values.changes }}
{{- if $isThere }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "envelopedb.monitoringMetadata" (list $ $component (printf "%s-%s" $name $component)) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "envelopedb.selector" (list $ $component) | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "envelopedb.monitoringMetadata" (list . "node" $name) | nindent 2 }}
spec:
  {{- /* A copy of docs/monitoring/alerts.yml: a chart cannot read outside its folder, and npm packs no links. */}}
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
