{{- /*
Drains and removes the members whose pods are about to go, or lets pods join again that an earlier run removed. If it fails,
Helm changes nothing. Argo CD also runs it before the first installation, so it needs no other object of the chart.
*/ -}}
{{- $name := include "envelopedb.name" . }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "envelopedb.metadata" (list . "shrink" (printf "%s-shrink" $name)) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  template:
    metadata:
      labels:
        {{- include "envelopedb.podLabels" (list . "shrink") | nindent 8 }}
    spec:
      {{- include "envelopedb.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: shrink
          {{- include "envelopedb.container" . | nindent 10 }}
          {{- include "envelopedb.smallResources" . | nindent 10 }}
          command:
            - sh
            - -c
            - {{ include "envelopedb.literal" (.Files.Get "files/shrink.sh") }}
          env:
            - name: REPLICAS
              value: {{ int .Values.replicas | quote }}
            - name: IS_STANDBY
              value: {{ ne .Values.standby.of "" | quote }}
            - name: FOUNDERS
              value: {{ include "envelopedb.founders" . | replace "," " " }}
            - name: FIRST_LEAVING
              value: {{ $name }}-{{ int .Values.replicas }}.{{ include "envelopedb.domain" . }}
          volumeMounts:
            {{- include "envelopedb.mounts" (list "tls") | indent 12 }}
      volumes:
        - name: tls
          secret:
            secretName: {{ include "envelopedb.tlsSecret" . | toJson }}
            optional: true
