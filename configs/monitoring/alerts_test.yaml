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
