# Adds the proxy to the pods of a Deployment, whose application then connects to 127.0.0.1:6379. It is a patch, and needs the
# secret envelopedb-proxy-tls. See docs/deploy.md, Kubernetes.
spec:
  template:
    spec:
      initContainers:
        - name: envelopedb-proxy
          image: envelopedb:2.0.0
          # This makes it a sidecar, which starts before the application and stops after it.
          restartPolicy: Always
          args: [proxy]
          env:
            - name: ENVELOPEDB_NODES
              value: envelopedb:9001
            # Probes come to the pod's address.
            - name: ENVELOPEDB_ADMIN_HOST
              value: "::"
            - name: ENVELOPEDB_ADMIN_PORT
              value: "9179"
            - name: ENVELOPEDB_TLS_CA
              value: /etc/envelopedb/tls/ca.crt
            - name: ENVELOPEDB_TLS_CERT
              value: /etc/envelopedb/tls/proxy.crt
            - name: ENVELOPEDB_TLS_KEY
              value: /etc/envelopedb/tls/proxy.key
          ports:
            - name: proxy-admin
              containerPort: 9179
          startupProbe:
            httpGet:
              path: /readyz
              port: proxy-admin
            periodSeconds: 1
            failureThreshold: 600
          livenessProbe:
            httpGet:
              path: /livez
              port: proxy-admin
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            limits:
              memory: 512Mi
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: envelopedb-proxy-tls
              mountPath: /etc/envelopedb/tls
              readOnly: true
      volumes:
        - name: envelopedb-proxy-tls
          secret:
            secretName: envelopedb-proxy-tls
