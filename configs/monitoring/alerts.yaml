# Prometheus alert rules for ssmr. They assume one scrape job per cluster, with a name that starts with "ssmr".
# Each alert has an entry in the runbook, docs/guides/monitoring.md.
groups:
  - name: ssmr
    rules:
      - alert: SsmrNodeDown
        expr: up{job=~"ssmr.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot reach {{ $labels.instance }}"
          runbook: docs/guides/monitoring.md#ssmrnodedown

      - alert: SsmrNodeNotReady
        expr: ssmr_ready == 0 unless ssmr_node_active == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot serve clients"
          runbook: docs/guides/monitoring.md#ssmrnodenotready

      - alert: SsmrRaftGroupHasNoLeader
        expr: max by (job, raft_group) (ssmr_raft_is_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Raft group {{ $labels.raft_group }} has no leader"
          runbook: docs/guides/monitoring.md#ssmrraftgrouphasnoleader

      - alert: SsmrRaftGroupDegraded
        expr: ssmr_raft_live_voters < ssmr_raft_members
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Raft group {{ $labels.raft_group }} is missing a replica"
          runbook: docs/guides/monitoring.md#ssmrraftgroupdegraded

      - alert: SsmrRaftGroupUnderReplicated
        expr: max by (job, raft_group) (ssmr_raft_live_voters) < on (job) group_left max by (job) (ssmr_cluster_target_replicas)
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "Raft group {{ $labels.raft_group }} has had only {{ $value }} working replicas for 30 minutes"
          runbook: docs/guides/monitoring.md#ssmrraftgroupunderreplicated

      - alert: SsmrOperationStuck
        expr: count by (job) (ssmr_allocator_longest_step_seconds > 1800 or ssmr_allocator_steps{state="blocked"} > 0) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "A replica move, a split or a decommission makes no progress"
          runbook: docs/guides/monitoring.md#ssmroperationstuck

      - alert: SsmrMaintenanceNotEnded
        expr: count by (job) (ssmr_cluster_nodes{state="draining"} > 0 or ssmr_cluster_allocator_paused == 1) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "A node has been drained, or the allocator paused, for six hours"
          runbook: docs/guides/monitoring.md#ssmrmaintenancenotended

      - alert: SsmrReplicaLagging
        expr: ssmr_raft_follower_lag_entries > 10000 or ssmr_raft_apply_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A replica of Raft group {{ $labels.raft_group }} is {{ $value }} entries behind"
          runbook: docs/guides/monitoring.md#ssmrreplicalagging

      - alert: SsmrReplicaFaulty
        expr: ssmr_raft_replica_problems > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A replica of Raft group {{ $labels.raft_group }} has stopped or differs from the others"
          runbook: docs/guides/monitoring.md#ssmrreplicafaulty

      - alert: SsmrFrequentElections
        expr: max by (job, raft_group) (increase(ssmr_raft_elections_total[15m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Raft group {{ $labels.raft_group }} keeps changing its leader"
          runbook: docs/guides/monitoring.md#ssmrfrequentelections

      - alert: SsmrServerErrors
        expr: sum by (job, instance, class) (rate(ssmr_statement_errors_total{class=~"53|58|XX"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Statements on {{ $labels.instance }} keep failing with SQLSTATE class {{ $labels.class }}"
          runbook: docs/guides/monitoring.md#ssmrservererrors

      - alert: SsmrTransactionsFailing
        expr: sum by (job) (rate(ssmr_statement_errors_total{class="40"}[5m])) / sum by (job) (rate(ssmr_statements_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of statements fail with conflicts or unknown outcomes"
          runbook: docs/guides/monitoring.md#ssmrtransactionsfailing

      - alert: SsmrStatementsSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(ssmr_statement_duration_seconds_bucket{kind!="other"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "1% of the statements on {{ $labels.instance }} take longer than {{ $value | humanizeDuration }}"
          runbook: docs/guides/monitoring.md#ssmrstatementsslow

      - alert: SsmrPluginFailing
        expr: ssmr_plugins{state="failed"} > 0 or rate(ssmr_placement_fallbacks_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A placement policy is failing on {{ $labels.instance }}"
          runbook: docs/guides/monitoring.md#ssmrpluginfailing

      - alert: SsmrDiskAlmostFull
        expr: (ssmr_disk_available_bytes - ssmr_disk_reserve_bytes) / ssmr_disk_size_bytes < 0.1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left before it rejects writes"
          runbook: docs/guides/monitoring.md#ssmrdiskalmostfull

      - alert: SsmrDiskFillingUp
        expr: predict_linear(ssmr_disk_available_bytes[6h], 24 * 3600) < 0 and ssmr_disk_available_bytes / ssmr_disk_size_bytes < 0.4
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
          runbook: docs/guides/monitoring.md#ssmrdiskfillingup

      - alert: SsmrDiskStalled
        expr: max_over_time(ssmr_disk_stalled[5m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} has stalled"
          runbook: docs/guides/monitoring.md#ssmrdiskstalled

      - alert: SsmrWritesStalled
        expr: rate(ssmr_storage_write_stalls_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} cannot keep up with writes"
          runbook: docs/guides/monitoring.md#ssmrwritesstalled

      - alert: SsmrMemoryBudgetExhausted
        expr: ssmr_memory_reserved_bytes / ssmr_memory_budget_bytes > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Sessions on {{ $labels.instance }} use {{ $value | humanizePercentage }} of their memory"
          runbook: docs/guides/monitoring.md#ssmrmemorybudgetexhausted

      - alert: SsmrConnectionsExhausted
        expr: ssmr_connections / ssmr_connections_limit > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its connections"
          runbook: docs/guides/monitoring.md#ssmrconnectionsexhausted

      - alert: SsmrChangeLogConsumerLagging
        expr: max by (job, kind, name) (ssmr_change_log_consumer_lag_seconds) > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} is {{ $value | humanizeDuration }} behind"
          runbook: docs/guides/monitoring.md#ssmrchangelogconsumerlagging

      - alert: SsmrChangeLogAlmostFull
        expr: max by (job) (ssmr_change_log_bytes / ssmr_change_log_limit_bytes) > 0.7
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The change log has reached {{ $value | humanizePercentage }} of its limit"
          runbook: docs/guides/monitoring.md#ssmrchangelogalmostfull

      - alert: SsmrChangeLogConsumerLost
        expr: max by (job) (ssmr_change_log_consumers{state="lost"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A consumer of the change log has lost changes"
          runbook: docs/guides/monitoring.md#ssmrchangelogconsumerlost

      - alert: SsmrClockSkewed
        expr: abs(ssmr_clock_offset_seconds) > 1 or ssmr_clock_lead_seconds > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          runbook: docs/guides/monitoring.md#ssmrclockskewed

      - alert: SsmrBackupTooOld
        expr: time() - max by (job) (ssmr_backup_last_success_timestamp_seconds) > 2 * max by (job) (ssmr_backup_interval_seconds > 0)
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "Scheduled backups are not succeeding"
          runbook: docs/guides/monitoring.md#ssmrbackuptooold

      - alert: SsmrArchiveFailing
        expr: min by (job) (ssmr_archive_consecutive_failures) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Changes cannot be written to the archive"
          runbook: docs/guides/monitoring.md#ssmrarchivefailing

      - alert: SsmrArchiveBehind
        expr: min by (job) (ssmr_archive_lag_seconds) > 60 unless min by (job) (ssmr_archive_consecutive_failures) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The archive is {{ $value | humanizeDuration }} behind"
          runbook: docs/guides/monitoring.md#ssmrarchivebehind

      - alert: SsmrArchiveNotRestorable
        expr: max by (job) (ssmr_archive_enabled) == 1 and max by (job) (ssmr_archive_window_start_timestamp_seconds) == 0
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "The archive has no base backup"
          runbook: docs/guides/monitoring.md#ssmrarchivenotrestorable

      - alert: SsmrCertificateExpiring
        expr: ssmr_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook: docs/guides/monitoring.md#ssmrcertificateexpiring
