-- The views that monitoring tools read.
SELECT numbackends > 0, xact_commit >= 0, deadlocks >= 0, conflicts FROM pg_stat_database WHERE datname = current_database();
SELECT confl_lock FROM pg_stat_database_conflicts WHERE datname = current_database();
SELECT buffers_clean >= 0, checkpoint_sync_time >= 0, stats_reset IS NOT NULL FROM pg_stat_bgwriter;
SELECT archived_count, last_archived_time FROM pg_stat_archiver;
SELECT pg_wal_lsn_diff(pg_current_wal_lsn(), pg_lsn('0/0')) FROM pg_stat_replication;
CREATE TABLE monitored (id int PRIMARY KEY);
SELECT pg_stat_force_next_flush();
SELECT pg_stat_reset_single_table_counters('monitored'::regclass);
SELECT idx_scan, n_tup_ins, n_dead_tup, last_analyze, analyze_count FROM pg_stat_user_tables WHERE relid = 'monitored'::regclass;
SELECT indexrelname, idx_scan FROM pg_stat_user_indexes WHERE relid = 'monitored'::regclass;
DROP TABLE monitored;
