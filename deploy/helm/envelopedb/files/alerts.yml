# Alert rules for Prometheus. docs/troubleshooting.md says what to do.
groups:
  - name: envelopedb
    rules:
      - alert: EnvelopeDBNodeDown
        expr: up{job=~".*envelopedb.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.instance }} does not answer' }
      - alert: EnvelopeDBNoLeader
        expr: envelopedb_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.instance }} knows no leader' }
      - alert: EnvelopeDBShardWithoutLeader
        expr: envelopedb_shards{state="no-leader"} > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.instance }} knows no leader for {{ $value }} shards' }
      - alert: EnvelopeDBShardDegraded
        expr: envelopedb_shards{state="degraded"} > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} sees {{ $value }} shards with an unreachable or missing voter' }
      - alert: EnvelopeDBNotReady
        expr: envelopedb_not_ready{reason!~"no leader|disk full|disk hung|disk slow"} == 1
        for: 10m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} is not ready: {{ $labels.reason }}' }
      - alert: EnvelopeDBPeerDown
        expr: envelopedb_peer_up == 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} does not reach node {{ $labels.peer }}' }
      - alert: EnvelopeDBFrequentElections
        expr: increase(envelopedb_leader_changes_total[15m]) > 4 * (1 + envelopedb_shards_hosted)
        for: 5m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} keeps changing leaders' }
      - alert: EnvelopeDBFollowerLags
        expr: envelopedb_follower_lag_entries > 10000
        for: 5m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} is far ahead of node {{ $labels.peer }}' }
      - alert: EnvelopeDBRequestsFail
        expr: sum without (command, code) (rate(envelopedb_request_errors_total{code!="rejected"}[5m])) > 0.01 * sum without (command) (rate(envelopedb_requests_total[5m]))
        for: 5m
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.instance }} fails more than 1 % of its requests' }
      - alert: EnvelopeDBSlowSyncs
        expr: histogram_quantile(0.99, rate(envelopedb_log_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} takes more than 100 ms for a sync' }
      - alert: EnvelopeDBWritesStall
        expr: avg_over_time(envelopedb_write_stalled[5m]) > 0.2
        for: 5m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} cannot compact as fast as it is written to' }
      - alert: EnvelopeDBDiskFilling
        expr: envelopedb_disk_free_bytes / envelopedb_disk_size_bytes < 0.2
        for: 5m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} has less than 20 % of its disk left' }
      - alert: EnvelopeDBDiskFull
        expr: envelopedb_not_ready{reason="disk full"} == 1 or on (instance) envelopedb_disk_reserve_reached == 1
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.instance }} has no space' }
      - alert: EnvelopeDBDiskHung
        expr: envelopedb_not_ready{reason="disk hung"} == 1
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.instance }} has a disk that does not answer' }
      - alert: EnvelopeDBDiskSlow
        expr: avg_over_time(envelopedb_not_ready{reason="disk slow"}[5m]) > 0.2
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} has a far slower disk than the other nodes' }
      - alert: EnvelopeDBDamage
        expr: envelopedb_damaged_tables + envelopedb_damaged_entries > 0
        for: 5m
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.instance }} has damage that is not repaired' }
      - alert: EnvelopeDBDiskRots
        expr: increase(envelopedb_repairs_total[1h]) > 0
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} has repaired damage, so look at its disk' }
      - alert: EnvelopeDBDiverged
        expr: envelopedb_diverged == 1
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.instance }} differs from another replica' }
      - alert: EnvelopeDBClientMemoryFull
        expr: increase(envelopedb_connections_evicted_total[10m]) > 0 or envelopedb_memory_used_bytes{budget="clients"} > 0.7 * envelopedb_memory_budget_bytes
        for: 1m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} is short of memory for clients' }
      - alert: EnvelopeDBConnectionsNearLimit
        expr: envelopedb_connections > 0.9 * envelopedb_connections_max
        for: 5m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} is near its limit of connections' }
      - alert: EnvelopeDBClockOff
        expr: abs(envelopedb_clock_ahead_seconds) > 10
        for: 5m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} has a wall clock that differs from the cluster' }
      - alert: EnvelopeDBCertificateExpires
        expr: envelopedb_tls_expires_in_seconds / 86400 < 14
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.instance }} has a certificate that expires in {{ $value | printf "%.1f" }} days' }
      # The age is infinite at a node that knows of a backup, but of no restorable moment.
      - alert: EnvelopeDBBackupStale
        expr: min by (job, namespace) (envelopedb_backup_age_seconds) > 60
        for: 2m
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.job }} has a continuous backup that has stopped, has fallen behind, or has no base yet' }
      # A series with a name comes from each node of the followed cluster, and one without from the follower itself.
      # An idle history has a moment only every 30 s.
      - alert: EnvelopeDBStandbyBehind
        expr: min by (job, namespace, name) (envelopedb_standby_lag_seconds{name!=""}) > 60 or envelopedb_standby_lag_seconds{name=""} > 60
        for: 2m
        labels: { severity: critical }
        annotations: { summary: '{{ or $labels.name $labels.instance }} is a standby that has stopped, has fallen behind, or has no base yet' }
      - alert: EnvelopeDBChangeStreamBehind
        expr: min by (job, namespace, name) (envelopedb_changes_lag_seconds{name!=""}) > 60 or envelopedb_changes_lag_seconds{name=""} > 60
        for: 2m
        labels: { severity: warning }
        annotations: { summary: '{{ or $labels.name $labels.instance }} is a change stream that has stopped, has fallen behind, or has no base yet' }
