{{- $name := include "envelopedb.name" . }}

{{- $followsHistory := include "envelopedb.followsHistory" . }}
{{- $usesStore := or .Values.restore.from $followsHistory }}

{{- /* A node that has been promoted ignores these. */}}
{{- define "envelopedb.standbyFlags" -}}
{{- with .Values.standby }}
{{- if .of }}
{{- include "envelopedb.flags" (dict "standby-of" .of) }}
{{- with .setAside }}
{{- include "envelopedb.flags" (dict "set-aside" .) }}
{{- end }}
{{- with .history }}
{{- include "envelopedb.flags" (dict "standby-history" .) }}
{{- end }}
{{- if include "envelopedb.followsHistory" $ }}
{{- include "envelopedb.keyFlag" $ }}
{{- else if .secret }}
{{- if has "password" .secretKeys }}
{{- include "envelopedb.flags" (dict "standby-user" .user) }}
{{- end }}
{{- include "envelopedb.loginFlags" (list "standby" .) }}
{{- else }}
- --standby-tls-ca=/etc/envelopedb/tls/ca.crt
- --standby-tls-cert=/etc/envelopedb/tls/tls.crt
- --standby-tls-key=/etc/envelopedb/tls/tls.key
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Both containers run the same node. */}}
{{- define "envelopedb.node" -}}
{{ include "envelopedb.container" . }}
resources: {{ toJson .Values.resources }}
args:
  - node
  - "9001"
  {{- include "envelopedb.flags" .Values.settings | indent 2 }}
  {{- include "envelopedb.standbyFlags" . | indent 2 }}
env:
  - name: POD
    valueFrom:
      fieldRef:
        fieldPath: metadata.name
  - name: ENVELOPEDB_HOST
    value: $(POD).{{ include "envelopedb.domain" . }}
  - name: ENVELOPEDB_PEERS
    value: {{ include "envelopedb.founders" . }}
  - name: ENVELOPEDB_OTHER_NODES
    valueFrom:
      configMapKeyRef:
        name: {{ include "envelopedb.name" . }}-nodes
        key: addresses
  - name: ENVELOPEDB_DISCOVER
    value: "true"
  # Every address, of IPv4 and IPv6.
  - name: ENVELOPEDB_LISTEN
    value: "::"
  - name: ENVELOPEDB_CLUSTER_PORT
    value: "10001"
  # Probes come to the pod's address.
  - name: ENVELOPEDB_ADMIN_HOST
    value: "::"
  - name: ENVELOPEDB_ADMIN_PORT
    value: "9101"
  {{- include "envelopedb.tlsEnv" . | nindent 2 }}
  {{- with .Values.holdRevision }}
  - name: ENVELOPEDB_HOLD_REVISION
    value: {{ int . | quote }}
  {{- end }}
{{- end }}

{{- define "envelopedb.nodeMounts" -}}
- name: data
  mountPath: /data
- name: tmp
  mountPath: /tmp
{{- include "envelopedb.mounts" (list "tls" "scripts") }}
{{- end }}
# Gives each pod its name.
apiVersion: v1
kind: Service
metadata:
  {{- include "envelopedb.metadata" (list . "node" (printf "%s-peers" $name)) | nindent 2 }}
spec:
  clusterIP: None
  # A pod is ready when it knows a leader, and electing one needs the names.
  publishNotReadyAddresses: true
  selector:
    {{- include "envelopedb.selector" (list . "node") | nindent 4 }}
  ports:
    - name: db
      port: 9001
    - name: cluster
      port: 10001
    - name: admin
      port: 9101
---
# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "envelopedb.metadata" (list . "node" $name) | nindent 2 }}
spec:
  selector:
    {{- include "envelopedb.selector" (list . "node") | nindent 4 }}
  ports:
    - name: db
      port: 9001
---
# One node at a time, also of five: a shard may have only three voters.
{{ include "envelopedb.disruptionBudget" (list . "node" $name) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "envelopedb.metadata" (list . "node" (printf "%s-scripts" $name)) | nindent 2 }}
data:
  {{- (.Files.Glob "scripts/*").AsConfig | nindent 2 }}
---
# Founders that have all lost their volumes must not found a second cluster beside the other pods. The list is not in the
# pods' template, so that changing `replicas` restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "envelopedb.metadata" (list . "node" (printf "%s-nodes" $name)) | nindent 2 }}
data:
  addresses: {{ include "envelopedb.addresses" (list . .Values.replicas) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "envelopedb.metadata" (list . "node" $name) | nindent 2 }}
  annotations:
    envelopedb/founders: {{ int .Values.founders | quote }}
    envelopedb/replicas: {{ int .Values.replicas | quote }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-peers
  # By default the second pod waits until the first is ready, which it cannot be alone.
  podManagementPolicy: Parallel
  # With a partition, a pod that is deleted during an update returns in the new version.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      partition: 0
  # Updates replace one pod at a time: see guards.yaml. Each gets this long to catch up before the next stops.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "envelopedb.selector" (list . "node") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "envelopedb.podLabels" (list . "node") | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "envelopedb.pod" . | nindent 6 }}
      {{- include "envelopedb.antiAffinity" (list . "node" .Values.antiAffinity) | nindent 6 }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson . }}
      {{- end }}
      {{- if $usesStore }}
      serviceAccountName: {{ $name }}-backup
      {{- end }}
      terminationGracePeriodSeconds: 100
      {{- if .Values.restore.from }}
      initContainers:
        # On a founder's new volume, this restores, and admits no client until the passwords are this release's.
        - name: first-start
          command: [node, /etc/envelopedb/scripts/first_start.mjs]
          {{- include "envelopedb.node" . | nindent 10 }}
            - name: ENVELOPEDB_RESTORE_FROM
              value: {{ include "envelopedb.literal" .Values.restore.from }}
            {{- with .Values.restore.at }}
            - name: ENVELOPEDB_RESTORE_AT
              value: {{ include "envelopedb.literal" . }}
            {{- end }}
            {{- with .Values.restore.history }}
            - name: ENVELOPEDB_RESTORE_HISTORY
              value: {{ include "envelopedb.literal" . }}
            {{- end }}
            {{- if .Values.backupStore.encryptionKeySecret }}
            - name: ENVELOPEDB_ENCRYPTION_KEY_FILE
              value: /etc/envelopedb/encryption/encryption-key
            {{- end }}
          {{- include "envelopedb.storeEnv" . | indent 10 }}
          volumeMounts:
            {{- include "envelopedb.nodeMounts" . | nindent 12 }}
            {{- include "envelopedb.mounts" (list "auth") | indent 12 }}
            {{- include "envelopedb.storeMounts" . | indent 12 }}
      {{- end }}
      containers:
        - name: envelopedb
          {{- include "envelopedb.node" . | nindent 10 }}
          {{- if $followsHistory }}
          {{- include "envelopedb.storeEnv" . | indent 10 }}
          {{- end }}
          ports:
            - name: db
              containerPort: 9001
            - name: cluster
              containerPort: 10001
            - name: admin
              containerPort: 9101
          # This port opens after recovery, which gets ten minutes.
          startupProbe:
            tcpSocket:
              port: db
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          livenessProbe:
            httpGet:
              path: /livez
              port: admin
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            # The service drops the pod during the sleep, so new connections go elsewhere before SIGTERM comes.
            # Then the pod waits until the others can do without it. A hook cannot prevent the stop, only delay it.
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - sleep 5; sh /etc/envelopedb/scripts/pre_stop
          volumeMounts:
            {{- include "envelopedb.nodeMounts" . | nindent 12 }}
            {{- if $followsHistory }}
            {{- include "envelopedb.storeMounts" . | indent 12 }}
            {{- else if and .Values.standby.of .Values.standby.secret }}
            {{- include "envelopedb.mounts" (list "login") | indent 12 }}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- include "envelopedb.adminVolumes" . | nindent 8 }}
        {{- if $usesStore }}
        {{- include "envelopedb.storeVolumes" . | indent 8 }}
        {{- else if and .Values.standby.of .Values.standby.secret }}
        - name: login
          secret:
            secretName: {{ toJson .Values.standby.secret }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ toJson . }}
        {{- end }}
        resources:
          requests:
            storage: {{ toJson .Values.storage.size }}
