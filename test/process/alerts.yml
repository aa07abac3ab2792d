# For `promtool test rules`: of two nodes, only the one in trouble raises alerts.
rule_files: [../../docs/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'envelopedb_has_leader{instance="well"}', values: 1x20 }
      - { series: 'envelopedb_has_leader{instance="ill"}', values: 1 0x19 }
      - { series: 'envelopedb_disk_size_bytes{instance="well"}', values: 100x20 }
      - { series: 'envelopedb_disk_size_bytes{instance="ill"}', values: 100x20 }
      - { series: 'envelopedb_disk_free_bytes{instance="well"}', values: 50x20 }
      - { series: 'envelopedb_disk_free_bytes{instance="ill"}', values: 10x20 }
      - { series: 'envelopedb_disk_reserve_reached{instance="well"}', values: 0x20 }
      - { series: 'envelopedb_disk_reserve_reached{instance="ill"}', values: 0x14 1x5 }
      - { series: 'envelopedb_tls_expires_in_seconds{instance="well"}', values: 2592000x20 }
      - { series: 'envelopedb_tls_expires_in_seconds{instance="ill"}', values: 864000x20 }
      - { series: 'envelopedb_not_ready{instance="well", reason="disk hung"}', values: 0x20 }
      - { series: 'envelopedb_not_ready{instance="ill", reason="disk hung"}', values: 0x14 1x5 }
      - { series: 'envelopedb_not_ready{instance="well", reason="disk slow"}', values: 0x20 }
      - { series: 'envelopedb_not_ready{instance="ill", reason="disk slow"}', values: 0x10 1x3 0x5 }
      - { series: 'envelopedb_shards{instance="well", state="no-leader"}', values: 0x20 }
      - { series: 'envelopedb_shards{instance="ill", state="no-leader"}', values: 0 2x19 }
      - { series: 'envelopedb_shards{instance="well", state="degraded"}', values: 0x12 8x2 0x5 }
      - { series: 'envelopedb_shards{instance="ill", state="degraded"}', values: 0 8x19 }
      - { series: 'envelopedb_shards_hosted{instance="well"}', values: 16x20 }
      - { series: 'envelopedb_shards_hosted{instance="ill"}', values: 0x20 }
      - { series: 'envelopedb_leader_changes_total{instance="well"}', values: 0+1x20 }
      - { series: 'envelopedb_leader_changes_total{instance="ill"}', values: 0+1x20 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="EnvelopeDBShardWithoutLeader", instance="ill"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBShardDegraded", instance="ill"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBFrequentElections", instance="ill"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBNoLeader", instance="ill"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBDiskFilling", instance="ill"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBCertificateExpires", instance="ill"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBDiskFull", instance="ill"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBDiskHung", instance="ill"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBDiskSlow", instance="ill"}', value: 1 }
