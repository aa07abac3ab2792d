{{- /* Each change stream is one pod, with a claim for its copy and its position. */ -}}
{{- range $stream, $own := .Values.changes }}
{{- $values := mergeOverwrite (deepCopy $.Values.changesDefaults) $own }}
{{- $name := printf "%s-changes-%s" (include "envelopedb.name" $) $stream }}
{{- if not $values.to }}
{{- fail (printf "changes.%s needs its target as `to`" $stream) }}
{{- end }}
{{- if regexMatch "://[^/]*:[^/]*@" $values.to }}
{{- fail (printf "changes.%s.to has a password, which everybody who may list pods would see: put it into a secret" $stream) }}
{{- end }}
{{- if and (hasPrefix "/" $values.source) (not $.Values.backupStore.existingClaim) }}
{{- fail (printf "changes.%s.source is a folder, so it needs a volume: set backupStore.existingClaim" $stream) }}
{{- end }}
{{- /* A standby serves no change stream. */}}
{{- if or $values.source (not $.Values.standby.of) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "envelopedb.metadata" (list $ "changes" $name) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with $values.storage.className }}
  storageClassName: {{ toJson . }}
  {{- end }}
  resources:
    requests:
      storage: {{ toJson $values.storage.size }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "envelopedb.metadata" (list $ "changes" $name) | nindent 2 }}
spec:
  replicas: 1
  # One process at a time may have the directory.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      {{- include "envelopedb.selector" (list $ "changes") | nindent 6 }}
      envelopedb/stream: {{ quote $stream }}
  template:
    metadata:
      labels:
        {{- include "envelopedb.podLabels" (list $ "changes") | nindent 8 }}
        envelopedb/stream: {{ quote $stream }}
      annotations:
        {{- include "envelopedb.passwordsAnnotation" $ | nindent 8 }}
    spec:
      {{- include "envelopedb.pod" $ | nindent 6 }}
      {{- if $values.source }}
      serviceAccountName: {{ include "envelopedb.name" $ }}-backup
      {{- end }}
      containers:
        - name: changes
          {{- include "envelopedb.container" $ | nindent 10 }}
          resources: {{ toJson $values.resources }}
          args:
            - changes
            {{- if $values.source }}
            - {{ include "envelopedb.literal" $values.source }}
            {{- include "envelopedb.keyFlag" $ | indent 12 }}
            {{- else }}
            - {{ include "envelopedb.host" $ }}:9001
            - --tls-ca=/etc/envelopedb/authority/ca.crt
            - --user=envelopedb-backup
            - --password-file=/etc/envelopedb/backup-login/backup-password
            {{- end }}
            - --data=/data/stream
            - "--admin-host=::"
            - --admin-port=9101
            {{- include "envelopedb.flags" (dict "name" $stream "to" $values.to) | indent 12 }}
            {{- if $values.secret }}
            {{- include "envelopedb.loginFlags" (list "to" $values) | indent 12 }}
            {{- end }}
            {{- range $values.options }}
            - {{ include "envelopedb.literal" . }}
            {{- end }}
          {{- include "envelopedb.toolProbes" $ | nindent 10 }}
          {{- if $values.source }}
          env:
          {{- include "envelopedb.storeEnv" $ | indent 10 }}
          {{- end }}
          volumeMounts:
            - name: copy
              mountPath: /data
            - name: tmp
              mountPath: /tmp
            {{- if $values.source }}
            {{- include "envelopedb.storeMounts" $ | indent 12 }}
            {{- else }}
            {{- include "envelopedb.mounts" (list "authority" "backup-login") | indent 12 }}
            {{- end }}
            {{- if $values.secret }}
            {{- include "envelopedb.mounts" (list "login") | indent 12 }}
            {{- end }}
      volumes:
        - name: copy
          persistentVolumeClaim:
            claimName: {{ $name }}
        - name: tmp
          emptyDir: {}
        {{- if $values.source }}
        {{- include "envelopedb.storeVolumes" $ | indent 8 }}
        {{- else }}
        {{- include "envelopedb.authorityVolume" $ | nindent 8 }}
        {{- include "envelopedb.backupLoginVolume" $ | nindent 8 }}
        {{- end }}
        {{- with $values.secret }}
        - name: login
          secret:
            secretName: {{ toJson . }}
        {{- end }}
{{- end }}
{{- end }}
