apiVersion: v2
name: envelopedb
description: A replicated key-value store that speaks Redis' protocol
type: application
version: 2.0.0
appVersion: "2.0.0"
kubeVersion: ">=1.25.0-0"
keywords: [database, key-value, raft, redis]
