# Three nodes on one machine, with mutual TLS. See docs/deploy.md, Docker Compose.
name: envelopedb

x-node: &node
  image: envelopedb:2.0.0
  # The image is built locally: never take one of this name from a registry.
  pull_policy: never
  secrets: [ca.crt, node.crt, node.key]
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:9101/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 10m
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 65536

x-environment: &environment
  # The same list for the life of the cluster.
  ENVELOPEDB_PEERS: node1:9001,node2:9001,node3:9001
  # A node with an empty volume joins, or replaces its former self. Only `member found` begins a new cluster:
  # see docs/operations.md, Discovery.
  ENVELOPEDB_DISCOVER: "true"
  ENVELOPEDB_LISTEN: 0.0.0.0
  # Redis' cluster clients are sent on to this port of each node.
  ENVELOPEDB_CLUSTER_PORT: "10001"
  ENVELOPEDB_ADMIN_HOST: 0.0.0.0
  ENVELOPEDB_ADMIN_PORT: "9101"
  ENVELOPEDB_TLS_CA: /run/secrets/ca.crt
  ENVELOPEDB_TLS_CERT: /run/secrets/node.crt
  ENVELOPEDB_TLS_KEY: /run/secrets/node.key
  ENVELOPEDB_TLS_CLIENTS: certificate

services:
  node1:
    <<: *node
    command: [node, "9001", --host, node1]
    environment: *environment
    ports: ["127.0.0.1:9001:9001"]
    volumes: ["node1:/data"]
  node2:
    <<: *node
    command: [node, "9001", --host, node2]
    environment: *environment
    ports: ["127.0.0.1:9002:9001"]
    volumes: ["node2:/data"]
  node3:
    <<: *node
    command: [node, "9001", --host, node3]
    environment: *environment
    ports: ["127.0.0.1:9003:9001"]
    volumes: ["node3:/data"]

volumes:
  node1:
  node2:
  node3:

# These are mounted with their owner and mode, so user 1000 must be able to read them.
secrets:
  ca.crt:
    file: ./tls/ca.crt
  node.crt:
    file: ./tls/node.crt
  node.key:
    file: ./tls/node.key
