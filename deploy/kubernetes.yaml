# Three nodes with mutual TLS. Needs the secret envelopedb-tls. See docs/deploy.md, Kubernetes.

# Gives each pod its name.
apiVersion: v1
kind: Service
metadata:
  name: envelopedb-peers
spec:
  clusterIP: None
  # A pod is ready when it knows a leader, and electing one needs the names.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: envelopedb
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
  name: envelopedb
spec:
  selector:
    app.kubernetes.io/name: envelopedb
  ports:
    - name: db
      port: 9001
---
# A majority stays up while machines are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: envelopedb
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: envelopedb
---
# With Parallel pods, the controller updates the highest pod while a lower one is down, and ignores the disruption budget.
# This holds it to the budget. It tries again whenever a pod changes. Keep the policy and its binding when you delete the rest:
# once no binding names a kind of parameter, an API server stops watching that kind until its restart.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: envelopedb.updates
spec:
  paramKind:
    apiVersion: policy/v1
    kind: PodDisruptionBudget
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [pods]
        operations: [DELETE]
  matchConditions:
    - name: by-the-controller
      expression: request.userInfo.username in ['system:serviceaccount:kube-system:statefulset-controller', 'system:kube-controller-manager']
    - name: of-a-ready-pod
      expression: has(oldObject.status.conditions) && oldObject.status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
  validations:
    - expression: params.status.disruptionsAllowed > 0
      message: another node of EnvelopeDB is down, so this one keeps running until that is ready
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: envelopedb.updates
spec:
  policyName: envelopedb.updates
  validationActions: [Deny]
  # The budget in the namespace of the pod.
  paramRef:
    name: envelopedb
    parameterNotFoundAction: Allow
  matchResources:
    objectSelector:
      matchLabels:
        app.kubernetes.io/name: envelopedb
      # The chart's pods have this label, and a policy of their own.
      matchExpressions:
        - key: app.kubernetes.io/component
          operator: DoesNotExist
---
# Settings of single pods; each pod needs its entry. A pod that is added, or that has lost its volume, needs:
#   join = "envelopedb:9001"
apiVersion: v1
kind: ConfigMap
metadata:
  name: envelopedb
data:
  envelopedb-0.toml: ""
  envelopedb-1.toml: ""
  envelopedb-2.toml: ""
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: envelopedb
spec:
  replicas: 3
  serviceName: envelopedb-peers
  # By default the second pod waits until the first is ready, which it cannot be alone.
  podManagementPolicy: Parallel
  # With a partition, a pod that is deleted during an update returns in the new version.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      partition: 0
  # Updates replace one pod at a time. Each gets this long to catch up before the next stops.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: envelopedb
  template:
    metadata:
      labels:
        app.kubernetes.io/name: envelopedb
    spec:
      automountServiceAccountToken: false
      # The variables of a service named envelopedb would look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 100
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # One pod a machine. Remove this to try it on a single one.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: envelopedb
      containers:
        - name: envelopedb
          # Replace it with the name under which you have pushed the image.
          image: registry.example/envelopedb:2.0.0
          args: [node, "9001", --config, /etc/envelopedb/pods/$(POD).toml]
          env:
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: DOMAIN
              value: envelopedb-peers.$(NAMESPACE).svc
            - name: ENVELOPEDB_HOST
              value: $(POD).$(DOMAIN)
            # The same list for the life of the cluster, also when it grows.
            - name: ENVELOPEDB_PEERS
              value: envelopedb-0.$(DOMAIN):9001,envelopedb-1.$(DOMAIN):9001,envelopedb-2.$(DOMAIN):9001
            # Every address, of IPv4 and IPv6.
            - name: ENVELOPEDB_LISTEN
              value: "::"
            # Redis' cluster clients are sent on to this port of each pod.
            - name: ENVELOPEDB_CLUSTER_PORT
              value: "10001"
            # Probes come to the pod's address.
            - name: ENVELOPEDB_ADMIN_HOST
              value: "::"
            - name: ENVELOPEDB_ADMIN_PORT
              value: "9101"
            - name: ENVELOPEDB_TLS_CA
              value: /etc/envelopedb/tls/ca.crt
            - name: ENVELOPEDB_TLS_CERT
              value: /etc/envelopedb/tls/node.crt
            - name: ENVELOPEDB_TLS_KEY
              value: /etc/envelopedb/tls/node.key
            - name: ENVELOPEDB_TLS_CLIENTS
              value: certificate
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
                  - >-
                    sleep 5;
                    envelopedb member can-stop --wait-ms 1min --node "$ENVELOPEDB_HOST:9001"
                    --tls-ca "$ENVELOPEDB_TLS_CA" --tls-cert "$ENVELOPEDB_TLS_CERT" --tls-key "$ENVELOPEDB_TLS_KEY"
          # No limit on the processor: a throttled leader misses heartbeats.
          resources:
            requests:
              cpu: 500m
              memory: 2Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            # Without subPath, so that renewed certificates arrive.
            - name: tls
              mountPath: /etc/envelopedb/tls
              readOnly: true
            - name: pods
              mountPath: /etc/envelopedb/pods
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: tls
          secret:
            secretName: envelopedb-tls
        - name: pods
          configMap:
            name: envelopedb
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
