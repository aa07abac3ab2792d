{{/*
The prefix of all names. It must suit a service, leave room for suffixes, and contain "envelopedb", by which an alert finds the
job. Where the release's name does not fit, a hash keeps the shortened names of two releases apart.
*/}}
{{- define "envelopedb.name" -}}
{{- $name := ternary .Release.Name (printf "%s-envelopedb" .Release.Name) (contains "envelopedb" .Release.Name) -}}
{{- if regexMatch "^[a-z][-a-z0-9]{0,45}$" $name -}}
{{ $name }}
{{- else -}}
envelopedb-{{ .Release.Name | replace "." "-" | trunc 26 }}-{{ .Release.Name | sha256sum | trunc 8 }}
{{- end -}}
{{- end }}

{{/* The domain of the pods' names. */}}
{{- define "envelopedb.domain" -}}
{{ include "envelopedb.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The service that leads to any ready node. */}}
{{- define "envelopedb.host" -}}
{{ include "envelopedb.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* (list $ count): the addresses of the first pods, separated by commas. */}}
{{- define "envelopedb.addresses" -}}
{{- $root := first . -}}
{{- range $ordinal := until (int (last .)) -}}
{{ if $ordinal }},{{ end }}{{ include "envelopedb.name" $root }}-{{ $ordinal }}.{{ include "envelopedb.domain" $root }}:9001
{{- end -}}
{{- end }}

{{/* The checksum of this list names the cluster, so it must not depend on `replicas`. */}}
{{- define "envelopedb.founders" -}}
{{ include "envelopedb.addresses" (list . .Values.founders) }}
{{- end }}

{{/* Empty under `helm template` and Argo CD. A cluster answers with a list, even if that has no items. */}}
{{- define "envelopedb.seesCluster" -}}
{{ if lookup "v1" "ConfigMap" .Release.Namespace "" }}true{{ end }}
{{- end }}

{{- define "envelopedb.authSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-auth" (include "envelopedb.name" .)) }}
{{- end }}

{{- define "envelopedb.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "envelopedb.name" .)) }}
{{- end }}

{{- define "envelopedb.proxySecret" -}}
{{ .Values.proxy.existingSecret | default (printf "%s-proxy-tls" (include "envelopedb.name" .)) }}
{{- end }}

{{/* The certificates that the chart or cert-manager makes, by the names of their secrets. */}}
{{- define "envelopedb.certificates" -}}
{{- $name := include "envelopedb.name" . -}}
{{- $common := prepend .Values.tls.extraNames "localhost" -}}
{{ $name }}-tls:
  commonName: envelopedb-node
  dnsNames: {{ concat (list (printf "*.%s" (include "envelopedb.domain" .))) (include "envelopedb.namesOf" (list . $name) | splitList " ") $common | toJson }}
{{- if and .Values.proxy.enabled (not .Values.proxy.existingSecret) }}
{{ $name }}-proxy-tls:
  commonName: envelopedb-proxy
  dnsNames: {{ concat (include "envelopedb.namesOf" (list . (printf "%s-proxy" $name)) | splitList " ") $common | toJson }}
{{- end }}
{{- end }}

{{/* (list $ service): the names under which pods reach a service. */}}
{{- define "envelopedb.namesOf" -}}
{{- $full := printf "%s.%s" (last .) (first .).Release.Namespace -}}
{{ last . }} {{ $full }} {{ $full }}.svc {{ $full }}.svc.cluster.local
{{- end }}

{{/* (list $ component) */}}
{{- define "envelopedb.selector" -}}
app.kubernetes.io/name: envelopedb
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* (list $ component name): the name, namespace and labels of an object. */}}
{{- define "envelopedb.metadata" -}}
{{- $ := first . -}}
name: {{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "envelopedb.selector" (initial .) | nindent 2 }}
  app.kubernetes.io/version: {{ $.Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ $.Release.Service }}
{{- end }}

{{/* (list $ component) */}}
{{- define "envelopedb.podLabels" -}}
{{ merge (include "envelopedb.selector" . | fromYaml) (first .).Values.podLabels | toYaml }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "envelopedb.pod" -}}
automountServiceAccountToken: false
# The variables of a service named envelopedb would look like settings.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ toJson . }}
  {{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "envelopedb.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | toJson }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* For containers that hold no data. */}}
{{- define "envelopedb.smallResources" -}}
resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 512Mi
{{- end }}

{{/* A user's text as an argument or a variable, in which Kubernetes would expand $(NAME) and shorten $$. */}}
{{- define "envelopedb.literal" -}}
{{ . | replace "$" "$$" | toJson }}
{{- end }}

{{/* A table of settings as items of `args`. Helm would print a large number as 1e+06. */}}
{{- define "envelopedb.flags" -}}
{{- range $name, $value := . }}
- {{ include "envelopedb.literal" (printf "--%s=%s" $name (ternary $value (toJson $value) (kindIs "string" $value))) }}
{{- end }}
{{- end }}

{{/* The variables by which the programs and the scripts find the nodes' certificate. */}}
{{- define "envelopedb.tlsEnv" -}}
- name: ENVELOPEDB_TLS_CA
  value: /etc/envelopedb/tls/ca.crt
- name: ENVELOPEDB_TLS_CERT
  value: /etc/envelopedb/tls/tls.crt
- name: ENVELOPEDB_TLS_KEY
  value: /etc/envelopedb/tls/tls.key
{{- end }}

{{/* (list name...): mounts these volumes in /etc/envelopedb. Without subPath, so that renewed files arrive. */}}
{{- define "envelopedb.mounts" -}}
{{- range . }}
- name: {{ . }}
  mountPath: /etc/envelopedb/{{ . }}
  readOnly: true
{{- end }}
{{- end }}

{{/* The volumes that the scripts which set the users need. */}}
{{- define "envelopedb.adminVolumes" -}}
- name: tls
  secret:
    secretName: {{ include "envelopedb.tlsSecret" . | toJson }}
- name: auth
  secret:
    secretName: {{ include "envelopedb.authSecret" . | toJson }}
- name: scripts
  configMap:
    name: {{ include "envelopedb.name" . }}-scripts
{{- end }}

{{/* A volume with the nodes' authority, and without their key. */}}
{{- define "envelopedb.authorityVolume" -}}
- name: authority
  secret:
    secretName: {{ include "envelopedb.tlsSecret" . | toJson }}
    items:
      - key: ca.crt
        path: ca.crt
{{- end }}

{{/* A volume with the password of the user envelopedb-backup alone. */}}
{{- define "envelopedb.backupLoginVolume" -}}
- name: backup-login
  secret:
    secretName: {{ include "envelopedb.authSecret" . | toJson }}
    items:
      - key: backup-password
        path: backup-password
{{- end }}

{{/* (list prefix table): the options that name the files of a table's `secret`, which is mounted as `login`. */}}
{{- define "envelopedb.loginFlags" -}}
{{- $options := dict "password" "password-file" "ca.crt" "tls-ca" "tls.crt" "tls-cert" "tls.key" "tls-key" }}
{{- range $key := (last .).secretKeys }}
- --{{ first $ }}-{{ get $options $key }}=/etc/envelopedb/login/{{ $key }}
{{- end }}
{{- end }}

{{/* Not empty if the release is a standby that follows a history. */}}
{{- define "envelopedb.followsHistory" -}}
{{ regexFind "^(s3:/)?/" .Values.standby.of }}
{{- end }}

{{/* The probes of a tool's admin port. */}}
{{- define "envelopedb.toolProbes" -}}
ports:
  - name: admin
    containerPort: 9101
readinessProbe:
  httpGet:
    path: /readyz
    port: admin
  periodSeconds: 5
  timeoutSeconds: 5
  failureThreshold: 3
livenessProbe:
  httpGet:
    path: /livez
    port: admin
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
{{- end }}

{{/* Tools read their password at their start, so an upgrade after a change of the secret restarts them. */}}
{{- define "envelopedb.passwordsAnnotation" -}}
envelopedb/passwords: {{ dig "metadata" "resourceVersion" "" (lookup "v1" "Secret" .Release.Namespace (include "envelopedb.authSecret" .)) | quote }}
{{- end }}

{{/* The next three give a container the store of the backups. This one continues its `env`, and adds `envFrom`. */}}
{{- define "envelopedb.storeEnv" }}
  # The AWS SDK fails without a home.
  - name: HOME
    value: /tmp
{{- with .Values.backupStore }}
{{- range $name, $value := dict "AWS_ENDPOINT_URL" .endpoint "AWS_REGION" .region }}
{{- if $value }}
  - name: {{ $name }}
    value: {{ include "envelopedb.literal" $value }}
{{- end }}
{{- end }}
{{- with .credentialsSecret }}
envFrom:
  - secretRef:
      name: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "envelopedb.storeMounts" -}}
{{- if .Values.backupStore.encryptionKeySecret }}
{{- include "envelopedb.mounts" (list "encryption") }}
{{- end }}
{{- if .Values.backupStore.existingClaim }}
- name: backups
  mountPath: /backups
{{- end }}
{{- end }}

{{- define "envelopedb.storeVolumes" -}}
{{- with .Values.backupStore.encryptionKeySecret }}
- name: encryption
  secret:
    secretName: {{ toJson . }}
{{- end }}
{{- with .Values.backupStore.existingClaim }}
- name: backups
  persistentVolumeClaim:
    claimName: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "envelopedb.keyFlag" -}}
{{- if .Values.backupStore.encryptionKeySecret }}
- --encryption-key-file=/etc/envelopedb/encryption/encryption-key
{{- end }}
{{- end }}

{{/* (list $ component mode): spreads the pods of a component over machines. */}}
{{- define "envelopedb.antiAffinity" -}}
{{- $labels := include "envelopedb.selector" (initial .) | fromYaml -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $labels) -}}
affinity:
  podAntiAffinity:
    {{- if eq (last .) "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - {{ toJson $term }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm: {{ toJson $term }}
    {{- end }}
{{- end }}

{{/* (list $ component name) */}}
{{- define "envelopedb.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "envelopedb.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "envelopedb.selector" (initial .) | nindent 6 }}
{{- end }}
