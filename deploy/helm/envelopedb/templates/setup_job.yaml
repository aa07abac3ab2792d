{{- /*
Founds the cluster at the installation, sets the passwords and splits the keys. It is no hook, so that Helm does not wait for a
restore that takes hours. A job cannot be changed, so each revision has one of another name.
A standby has none: its users and shards come from its primary.
*/ -}}
{{- define "envelopedb.setupPod" -}}
metadata:
  labels:
    {{- include "envelopedb.podLabels" (list . "setup") | nindent 4 }}
spec:
  {{- include "envelopedb.pod" . | nindent 2 }}
  restartPolicy: OnFailure
  containers:
    - name: setup
      {{- include "envelopedb.container" . | nindent 6 }}
      {{- include "envelopedb.smallResources" . | nindent 6 }}
      command: [node, /etc/envelopedb/scripts/setup.mjs]
      args: [{{ int .Values.shards | quote }}, {{ min .Values.shardReplicas .Values.replicas | quote }}]
      env:
        - name: ENVELOPEDB_HOST
          value: {{ include "envelopedb.host" . }}
        - name: FIRST_FOUNDER
          valueFrom:
            configMapKeyRef:
              name: {{ include "envelopedb.name" . }}-founding
              key: founder
              optional: true
        {{- include "envelopedb.tlsEnv" . | nindent 8 }}
      volumeMounts:
        {{- include "envelopedb.mounts" (list "tls" "auth" "scripts") | indent 8 }}
  volumes:
    {{- include "envelopedb.adminVolumes" . | nindent 4 }}
{{- end }}
{{- if not .Values.standby.of }}
{{- $pod := include "envelopedb.setupPod" . }}
{{- $hash := printf "%d %s" .Release.Revision $pod | sha256sum | trunc 8 }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "envelopedb.metadata" (list . "setup" (printf "%s-setup-%s" (include "envelopedb.name" .) $hash)) | nindent 2 }}
spec:
  template:
    {{- $pod | nindent 4 }}
{{- if include "envelopedb.seesCluster" . }}
{{- $name := include "envelopedb.name" . }}
{{- $mayFound := .Release.IsInstall }}
{{- if dig "data" "founder" "" (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-founding" $name)) }}
{{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
{{- if and (hasPrefix (printf "%s-setup-" $name) .metadata.name) (not (dig "status" "succeeded" 0 .)) }}
{{- $mayFound = true }}
{{- end }}
{{- end }}
{{- end }}
---
# Lets the job found the cluster: at the installation, and at an upgrade that repairs an unfinished one. As a hook, this is no
# part of a revision, so a rollback to the first does not found a new cluster on lost volumes.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "envelopedb.metadata" (list . "setup" (printf "%s-founding" $name)) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
data:
  founder: {{ ternary (printf "%s-0.%s" $name (include "envelopedb.domain" .)) "" $mayFound | quote }}
{{- end }}
{{- end }}
