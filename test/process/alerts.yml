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
  # Each job is a cluster. In 'failed-over' only one node hears from the backup.
  - interval: 1m
    input_series:
      - { series: 'envelopedb_backup_age_seconds{job="idle", instance="1"}', values: 1x30 }
      - { series: 'envelopedb_backup_age_seconds{job="failed-over", instance="1"}', values: 1+60x30 }
      - { series: 'envelopedb_backup_age_seconds{job="failed-over", instance="2"}', values: 1x30 }
      - { series: 'envelopedb_backup_age_seconds{job="dead", instance="1"}', values: 1x5 61+60x24 }
      - { series: 'envelopedb_backup_age_seconds{job="dead", instance="2"}', values: 1x5 61+60x24 }
      - { series: 'envelopedb_backup_age_seconds{job="dead-then-restarted", instance="1"}', values: 1x5 61+60x4 Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf }
      - { series: 'envelopedb_backup_age_seconds{job="restarted", instance="1"}', values: 1x10 Inf 1x18 }
      - { series: 'envelopedb_backup_age_seconds{job="revived", instance="1"}', values: 1x5 61+60x9 1x14 }
      - { series: 'envelopedb_backup_age_seconds{job="forgotten", instance="1"}', values: 1x5 61+60x9 stale }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="EnvelopeDBBackupStale", alertstate="firing"})
        eval_time: 7m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="EnvelopeDBBackupStale", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{job="dead"}', value: 1 }
          - { labels: '{job="dead-then-restarted"}', value: 1 }
          - { labels: '{job="revived"}', value: 1 }
          - { labels: '{job="forgotten"}', value: 1 }
      - expr: count by (job) (ALERTS{alertname="EnvelopeDBBackupStale", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{job="dead"}', value: 1 }
          - { labels: '{job="dead-then-restarted"}', value: 1 }
  # Two nodes of a primary name their followers. A standby's own series, and that of a stream from a history, have no name.
  - interval: 15s
    input_series:
      - { series: 'envelopedb_standby_lag_seconds{job="primary", instance="1", name="well"}', values: 0.5x40 }
      - { series: 'envelopedb_standby_lag_seconds{job="primary", instance="2", name="well"}', values: 1+15x40 }
      - { series: 'envelopedb_standby_lag_seconds{job="primary", instance="1", name="dead"}', values: 1+15x40 }
      - { series: 'envelopedb_standby_lag_seconds{job="primary", instance="2", name="dead"}', values: 1+15x40 }
      - { series: 'envelopedb_standby_lag_seconds{job="standby", instance="idle"}', values: 5+15x2 5+15x2 5+15x2 5+15x2 5+15x2 5+15x2 5+15x2 5+15x2 5+15x2 5+15x2 }
      - { series: 'envelopedb_standby_lag_seconds{job="standby", instance="cut-off"}', values: 1+15x40 }
      - { series: 'envelopedb_changes_lag_seconds{job="primary", instance="1", name="dead"}', values: 1+15x40 }
      - { series: 'envelopedb_changes_lag_seconds{job="primary", instance="1", name="forgotten"}', values: 1+15x20 stale }
      - { series: 'envelopedb_changes_lag_seconds{job="streams", instance="stuck"}', values: 1+15x40 }
      - { series: 'envelopedb_undo_lag_seconds{job="primary", instance="1", name="undo"}', values: 7200x40 }
    promql_expr_test:
      - expr: count by (alertname, name, instance) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="EnvelopeDBStandbyBehind", name="dead"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBStandbyBehind", instance="cut-off"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBChangeStreamBehind", name="dead"}', value: 1 }
          - { labels: '{alertname="EnvelopeDBChangeStreamBehind", instance="stuck"}', value: 1 }
