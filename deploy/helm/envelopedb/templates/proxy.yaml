{{- if .Values.proxy.enabled }}
{{- $name := printf "%s-proxy" (include "envelopedb.name" .) }}
{{- /* The service drops the pod during the sleep, so new connections go elsewhere before SIGTERM comes. */}}
{{- $lifecycle := dict "preStop" (dict "exec" (dict "command" (list "sh" "-c" "sleep 5;"))) }}
apiVersion: v1
kind: Service
metadata:
  {{- include "envelopedb.metadata" (list . "proxy" $name) | nindent 2 }}
  {{- with .Values.proxy.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.proxy.service.type }}
  selector:
    {{- include "envelopedb.selector" (list . "proxy") | nindent 4 }}
  ports:
    - name: db
      port: 6379
      targetPort: db
---
{{ include "envelopedb.disruptionBudget" (list . "proxy" $name) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "envelopedb.metadata" (list . "proxy" $name) | nindent 2 }}
spec:
  replicas: {{ int .Values.proxy.replicas }}
  selector:
    matchLabels:
      {{- include "envelopedb.selector" (list . "proxy") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "envelopedb.podLabels" (list . "proxy") | nindent 8 }}
    spec:
      {{- include "envelopedb.pod" . | nindent 6 }}
      {{- include "envelopedb.antiAffinity" (list . "proxy" "preferred") | nindent 6 }}
      containers:
        # It shows the nodes no certificate, so a node that has no passwords yet refuses it.
        - name: proxy
          {{- include "envelopedb.container" . | nindent 10 }}
          resources: {{ toJson .Values.proxy.resources }}
          args:
            - proxy
            - --port=6380
            - --nodes={{ include "envelopedb.founders" . }},{{ include "envelopedb.host" . }}:9001
            - --tls-ca=/etc/envelopedb/authority/ca.crt
            - "--admin-host=::"
            - --admin-port=9179
            {{- $shared := pick .Values.settings "log-format" "sentinel-names" "key-bytes-max" "value-bytes-max" }}
            {{- include "envelopedb.flags" (mergeOverwrite $shared .Values.proxy.settings) | indent 12 }}
          ports:
            - name: admin
              containerPort: 9179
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
          lifecycle: {{ toJson $lifecycle }}
          volumeMounts:
            {{- include "envelopedb.mounts" (list "authority") | indent 12 }}
        # The proxy listens only on loopback, without TLS. This container takes the clients' TLS connections.
        - name: tls
          {{- include "envelopedb.container" . | nindent 10 }}
          {{- include "envelopedb.smallResources" . | nindent 10 }}
          command: [node, /etc/envelopedb/scripts/tls_front.mjs]
          ports:
            - name: db
              containerPort: 6379
          readinessProbe:
            tcpSocket:
              port: db
            periodSeconds: 2
          lifecycle: {{ toJson $lifecycle }}
          volumeMounts:
            {{- include "envelopedb.mounts" (list "tls" "scripts") | indent 12 }}
      volumes:
        {{- include "envelopedb.authorityVolume" . | nindent 8 }}
        - name: tls
          secret:
            secretName: {{ include "envelopedb.proxySecret" . | toJson }}
        - name: scripts
          configMap:
            name: {{ include "envelopedb.name" . }}-scripts
{{- end }}
