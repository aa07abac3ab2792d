{{- $name := printf "%s-backup" (include "envelopedb.name" .) }}
{{- if or .Values.backup.to .Values.restore.from .Values.changes (include "envelopedb.followsHistory" .) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "envelopedb.metadata" (list . "backup" $name) | nindent 2 }}
  {{- with .Values.backupStore.serviceAccountAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- /* A standby serves no backup. */}}
{{- if and .Values.backup.to (not .Values.standby.of) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "envelopedb.metadata" (list . "backup" $name) | nindent 2 }}
spec:
  replicas: 1
  # Two backups at once do no harm, but a claim may allow only one pod.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: {{ if .Values.backupStore.existingClaim }}0{{ else }}1{{ end }}
      maxUnavailable: {{ if .Values.backupStore.existingClaim }}1{{ else }}0{{ end }}
  selector:
    matchLabels:
      {{- include "envelopedb.selector" (list . "backup") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "envelopedb.podLabels" (list . "backup") | nindent 8 }}
      annotations:
        {{- include "envelopedb.passwordsAnnotation" . | nindent 8 }}
    spec:
      {{- include "envelopedb.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      containers:
        - name: backup
          {{- include "envelopedb.container" . | nindent 10 }}
          resources: {{ toJson .Values.backup.resources }}
          args:
            - backup
            - --node={{ include "envelopedb.host" . }}:9001
            - {{ include "envelopedb.literal" .Values.backup.to }}
            - --follow
            - "--admin-host=::"
            - --admin-port=9101
            {{- include "envelopedb.flags" (dict "keep-days" .Values.backup.keepDays "base-every-ms" .Values.backup.baseEvery) | indent 12 }}
            - --tls-ca=/etc/envelopedb/authority/ca.crt
            - --user=envelopedb-backup
            - --password-file=/etc/envelopedb/backup-login/backup-password
            {{- include "envelopedb.keyFlag" . | indent 12 }}
          {{- include "envelopedb.toolProbes" . | nindent 10 }}
          env:
            # These two are for scripts/history.
            - name: HISTORY
              value: {{ include "envelopedb.literal" .Values.backup.to }}
            - name: CLUSTER
              value: {{ include "envelopedb.host" . }}:9001
          {{- include "envelopedb.storeEnv" . | indent 10 }}
          volumeMounts:
            - name: tmp
              mountPath: /tmp
            {{- include "envelopedb.mounts" (list "authority" "backup-login" "scripts") | indent 12 }}
            {{- include "envelopedb.storeMounts" . | indent 12 }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- include "envelopedb.authorityVolume" . | nindent 8 }}
        {{- include "envelopedb.backupLoginVolume" . | nindent 8 }}
        - name: scripts
          configMap:
            name: {{ include "envelopedb.name" . }}-scripts
        {{- include "envelopedb.storeVolumes" . | indent 8 }}
{{- end }}
