# See docs/deploy.md, Helm.

image:
  # The name under which you have pushed the image of deploy/Dockerfile.
  repository: envelopedb
  # Default: the chart's version.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets.
  pullSecrets: []

# The number of nodes. Change it by `helm upgrade`, which drains and removes the nodes that leave.
replicas: 3
# How many pods found the cluster. It never changes, and `replicas` cannot go below it.
founders: 3
# Above 1, the keys are split into this many shards. A split cannot be undone.
shards: 1
# The voters of each shard.
shardReplicas: 3
# Keeps an upgrade undoable: `common_peer_revision` of INFO, from before the upgrade. 0: no hold.
holdRevision: 0
# Admission policies: an upgrade stops no node while another is down, and `kubectl scale` is refused.
# They need Kubernetes 1.30, and the right to create objects outside the namespace.
guards: true
# Further settings of the nodes, as in docs/cli.md.
settings: {}

# A node's memory budget is three quarters of this limit. No limit on the processor: a throttled leader misses heartbeats.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

# Kubernetes refuses to change these after the installation.
storage:
  size: 10Gi
  # Default: the cluster's default class.
  className: ""

# `required` gives each node a machine of its own, or leaves it pending.
antiAffinity: preferred
# These are for the nodes' pods.
topologySpreadConstraints: []
podAnnotations: {}
# These are for all pods.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

auth:
  # A secret with the key `password`, and `backup-password` and `metrics-password` if you use backups and monitoring.
  # Default: the chart generates one.
  existingSecret: ""

# By default the chart makes an authority and certificates, valid for ten years.
tls:
  # A secret with ca.crt, tls.crt and tls.key. Its common name is envelopedb-node.
  existingSecret: ""
  # A secret with the tls.crt and tls.key of an authority that exists, such as a copy of the primary's envelopedb-ca.
  authoritySecret: ""
  # Further DNS names for the certificates.
  extraNames: []
  certManager:
    enabled: false
    # Default: an authority for this release alone. Whoever gets the name envelopedb-node from this issuer is a node.
    issuerRef: {}

# A service that keeps clients' connections through the loss of a node.
proxy:
  enabled: false
  replicas: 2
  # With tls.existingSecret: a secret with tls.crt and tls.key for the service's name. Not the nodes' certificate.
  existingSecret: ""
  # Further settings, as in docs/proxy.md.
  settings: {}
  service:
    type: ClusterIP
    annotations: {}
  resources:
    requests:
      cpu: 100m
      memory: 128Mi
    limits:
      memory: 512Mi

# Continuous backup.
backup:
  # s3://bucket/prefix, or a folder below /backups. Empty: none.
  to: ""
  keepDays: 7
  baseEvery: 6h
  # Half of the limit is for an undo, which runs in this pod.
  resources:
    requests:
      cpu: 100m
      memory: 512Mi
    limits:
      memory: 2Gi

# A new cluster starts from this backup. A cluster that exists ignores it.
restore:
  from: ""
  # A time with its zone. Default: the newest moment.
  at: ""
  # Needed only if two clusters were backed up to that address at that time.
  history: ""

# The nodes follow another cluster and serve its reads, until they are promoted. Clear `of` afterwards.
# It needs auth.existingSecret with the primary's passwords, since the users come from there.
standby:
  # host:port of the primary, or its history: s3://bucket/prefix or a folder below /backups. Empty: a normal cluster.
  of: ""
  # Needed only if several clusters were backed up to that address.
  history: ""
  # The user whose password `secret` has.
  user: envelopedb-backup
  # A secret with the login at the primary. Default: the nodes' own certificate and authority.
  secret: ""
  # The keys that this secret has, of password, ca.crt, tls.crt and tls.key.
  secretKeys: [password, ca.crt]
  # A new word gives up the data of a primary that has not retired, and keeps it aside on each volume.
  setAside: ""

# Change streams, by their names. Each has the values of `changesDefaults`, unless it sets its own:
#   warehouse: { to: "kafka://kafka:9092/shop", options: [--prefix=order:] }
changes: {}
changesDefaults:
  # A URL of Kafka or Redis without a password, or a file below /data.
  to: ""
  # A history to follow in place of this release's nodes.
  source: ""
  # Further options of `envelopedb changes`.
  options: []
  # A secret with the login at the target, and its keys as for `standby`.
  secret: ""
  secretKeys: [password]
  # For a copy of all data, also with a filter. The claim stays when the stream is removed.
  storage:
    size: 10Gi
    className: ""
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
    limits:
      memory: 1Gi

# How `backup`, `restore`, `standby` and `changes` reach a history.
backupStore:
  # For another store than Amazon's.
  endpoint: ""
  region: ""
  # A secret whose keys become variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and any others.
  credentialsSecret: ""
  # For a web identity, such as eks.amazonaws.com/role-arn.
  serviceAccountAnnotations: {}
  # A secret with the key `encryption-key`.
  encryptionKeySecret: ""
  # A claim to mount at /backups. For a restore, all nodes must be able to mount it at once.
  existingClaim: ""

# Objects for Prometheus' operator.
monitoring:
  podMonitor: false
  # The rules cover every cluster that Prometheus scrapes, so one release needs them.
  rules: false
  # The labels by which your Prometheus selects these objects.
  labels: {}
