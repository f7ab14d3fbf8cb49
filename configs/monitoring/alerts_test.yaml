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
