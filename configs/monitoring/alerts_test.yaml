# Unit tests of the alert rules whose expressions combine several series:
#   promtool test rules configs/monitoring/alerts_test.yaml
rule_files: [alerts.yaml]

tests:
  - name: a lost follower degrades the Raft group, and a lost leader stops it
    interval: 1m
    input_series:
      - {series: 'ssmr_raft_members{job="ssmr", instance="a", raft_group="0"}', values: "3x10 stale"}
      - {series: 'ssmr_raft_live_voters{job="ssmr", instance="a", raft_group="0"}', values: "3 2x9 stale"}
      - {series: 'ssmr_raft_is_leader{job="ssmr", instance="a", raft_group="0"}', values: "1x10 0x5"}
      - {series: 'ssmr_raft_is_leader{job="ssmr", instance="b", raft_group="0"}', values: "0x16"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{alertname="SsmrRaftGroupDegraded"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples: [{labels: '{alertname="SsmrRaftGroupHasNoLeader"}', value: 1}]

  - name: a backup is overdue only if there is a schedule and no node has a recent one
    interval: 1m
    input_series:
      - {series: 'ssmr_backup_interval_seconds{job="ssmr-failing", instance="a"}', values: "3600x300"}
      - {series: 'ssmr_backup_last_success_timestamp_seconds{job="ssmr-failing", instance="a"}', values: "60x300"}
      - {series: 'ssmr_backup_interval_seconds{job="ssmr-working", instance="a"}', values: "3600x300"}
      - {series: 'ssmr_backup_last_success_timestamp_seconds{job="ssmr-working", instance="a"}', values: "0x300"}
      - {series: 'ssmr_backup_last_success_timestamp_seconds{job="ssmr-working", instance="b"}', values: "0+60x300"}
      - {series: 'ssmr_backup_interval_seconds{job="ssmr-unscheduled", instance="a"}', values: "0x300"}
      - {series: 'ssmr_backup_last_success_timestamp_seconds{job="ssmr-unscheduled", instance="a"}', values: "0x300"}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 4h
        exp_samples: [{labels: '{alertname="SsmrBackupTooOld", job="ssmr-failing"}', value: 1}]

  - name: the change log's alerts follow the oracle's leader
    interval: 1m
    input_series:
      - {series: 'ssmr_change_log_consumer_lag_seconds{job="ssmr-stalled", instance="a", kind="archive", name="x"}', values: "0+60x14 stale"}
      - {series: 'ssmr_change_log_consumer_lag_seconds{job="ssmr-stalled", instance="b", kind="archive", name="x"}', values: "_x15 900+60x10"}
      - {series: 'ssmr_change_log_consumer_lag_seconds{job="ssmr-working", instance="a", kind="archive", name="x"}', values: "5x15 400x5"}
      - {series: 'ssmr_change_log_bytes{job="ssmr-full", instance="a"}', values: "80x20"}
      - {series: 'ssmr_change_log_limit_bytes{job="ssmr-full", instance="a"}', values: "1000x10 100x10"}
      - {series: 'ssmr_change_log_bytes{job="ssmr-working", instance="a"}', values: "25x20"}
      - {series: 'ssmr_change_log_limit_bytes{job="ssmr-working", instance="a"}', values: "100x20"}
      - {series: 'ssmr_change_log_consumers{job="ssmr-lost", instance="a", state="lost"}', values: "0x15 1x5"}
      - {series: 'ssmr_change_log_consumers{job="ssmr-working", instance="a", state="active"}', values: "2x20"}
      - {series: 'ssmr_clock_offset_seconds{job="ssmr-behind", instance="a"}', values: "-3x20"}
      - {series: 'ssmr_clock_lead_seconds{job="ssmr-set-back", instance="a"}', values: "3600-60x20"}
      - {series: 'ssmr_clock_offset_seconds{job="ssmr-working", instance="a"}', values: "0.15x20"}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SsmrChangeLogConsumerLagging", job="ssmr-stalled"}', value: 1}
          - {labels: '{alertname="SsmrChangeLogAlmostFull", job="ssmr-full"}', value: 1}
          - {labels: '{alertname="SsmrChangeLogConsumerLost", job="ssmr-lost"}', value: 1}
          - {labels: '{alertname="SsmrClockSkewed", job="ssmr-behind"}', value: 1}
          - {labels: '{alertname="SsmrClockSkewed", job="ssmr-set-back"}', value: 1}

  - name: an archive raises one alert for its problem, and none for a node with an old report
    interval: 1m
    input_series:
      - {series: 'ssmr_archive_lag_seconds{job="ssmr-unreachable", instance="a"}', values: "0+60x90"}
      - {series: 'ssmr_archive_consecutive_failures{job="ssmr-unreachable", instance="a"}', values: "0+15x90"}
      - {series: 'ssmr_archive_lag_seconds{job="ssmr-slow", instance="a"}', values: "0+30x90"}
      - {series: 'ssmr_archive_consecutive_failures{job="ssmr-slow", instance="a"}', values: "0x90"}
      - {series: 'ssmr_archive_enabled{job="ssmr-baseless", instance="a"}', values: "1x90"}
      - {series: 'ssmr_archive_window_start_timestamp_seconds{job="ssmr-baseless", instance="a"}', values: "0x90"}
      - {series: 'ssmr_archive_enabled{job="ssmr-working", instance="a"}', values: "1x90"}
      - {series: 'ssmr_archive_window_start_timestamp_seconds{job="ssmr-working", instance="a"}', values: "60x90"}
      - {series: 'ssmr_archive_lag_seconds{job="ssmr-working", instance="a"}', values: "5x90"}
      - {series: 'ssmr_archive_consecutive_failures{job="ssmr-working", instance="a"}', values: "0x90"}
      - {series: 'ssmr_archive_lag_seconds{job="ssmr-working", instance="b"}', values: "0+60x90"}
      - {series: 'ssmr_archive_consecutive_failures{job="ssmr-working", instance="b"}', values: "1x90"}
      - {series: 'ssmr_archive_enabled{job="ssmr-off", instance="a"}', values: "0x90"}
      - {series: 'ssmr_archive_window_start_timestamp_seconds{job="ssmr-off", instance="a"}', values: "0x90"}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="SsmrArchiveFailing", job="ssmr-unreachable"}', value: 1}
          - {labels: '{alertname="SsmrArchiveBehind", job="ssmr-slow"}', value: 1}
          - {labels: '{alertname="SsmrArchiveNotRestorable", job="ssmr-baseless"}', value: 1}

  - name: a drained node is not an outage, but it must not be forgotten
    interval: 1m
    input_series:
      - {series: 'ssmr_ready{job="ssmr", instance="drained"}', values: "0x400"}
      - {series: 'ssmr_node_active{job="ssmr", instance="drained"}', values: "0x400"}
      - {series: 'ssmr_cluster_nodes{job="ssmr", instance="drained", state="draining"}', values: "1x400"}
      - {series: 'ssmr_ready{job="ssmr", instance="starting"}', values: "0x20 1x380"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="SsmrNodeNotReady", instance="starting"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 390m
        exp_samples: [{labels: '{alertname="SsmrMaintenanceNotEnded"}', value: 1}]

  - name: a Raft group stays under-replicated although its leader changes
    interval: 1m
    input_series:
      - {series: 'ssmr_cluster_target_replicas{job="ssmr", instance="a"}', values: "5x40"}
      - {series: 'ssmr_raft_live_voters{job="ssmr", instance="a", raft_group="0"}', values: "5x40"}
      - {series: 'ssmr_raft_live_voters{job="ssmr", instance="a", raft_group="1"}', values: "3x20 stale"}
      - {series: 'ssmr_raft_live_voters{job="ssmr", instance="b", raft_group="1"}', values: "_x20 3x20"}
    promql_expr_test:
      - expr: count by (alertname, raft_group) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: [{labels: '{alertname="SsmrRaftGroupUnderReplicated", raft_group="1"}', value: 1}]

  - name: only operations without progress are stuck
    interval: 1m
    input_series:
      - {series: 'ssmr_allocator_longest_step_seconds{job="ssmr-move", instance="a"}', values: "0+60x90"}
      - {series: 'ssmr_allocator_steps{job="ssmr-blocked", instance="a", state="blocked"}', values: "1x60 0x30"}
      - {series: 'ssmr_allocator_steps{job="ssmr-blocked", instance="b", state="blocked"}', values: "0x60 1x30"}
      - {series: 'ssmr_allocator_longest_step_seconds{job="ssmr-working", instance="a"}', values: "100x90"}
      - {series: 'ssmr_allocator_steps{job="ssmr-working", instance="a", state="waiting"}', values: "5x90"}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertstate="firing", alertname="SsmrOperationStuck"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="ssmr-move"}', value: 1}
          - {labels: '{job="ssmr-blocked"}', value: 1}
