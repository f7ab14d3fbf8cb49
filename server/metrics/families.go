package metrics

import (
	"strconv"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/planner/usage"
)

// sections defines all metrics, under their headings in the reference page.
var sections = []struct {
	title    string
	families []family
}{
	{"Node", []family{
		{"ssmr_node_info", gauge, "node version", "Always 1. The labels give the node's name and its version of ssmr.",
			func(s *Snapshot, out series) { out.add(1, string(s.Process.Node), s.Process.Version) }},
		{"ssmr_ready", gauge, "", "1 if the last check of /readyz has succeeded, and 0 otherwise. The node repeats it every five seconds.",
			process(func(p *Process) int64 { return oneIf(p.Ready) })},
		{"ssmr_connections", gauge, "", "Open client connections.",
			process(func(p *Process) int64 { return int64(p.Connections) })},
		{"ssmr_connections_limit", gauge, "", "Maximum number of client connections.",
			process(func(p *Process) int64 { return int64(p.MaxConnections) })},
		{"ssmr_memory_limit_bytes", gauge, "", "Memory limit of the process (limits.memory). Compare it with process_resident_memory_bytes.",
			process(func(p *Process) int64 { return p.MemoryLimit })},
		{"ssmr_memory_budget_bytes", gauge, "", "Part of the memory limit that sessions share.",
			process(func(p *Process) int64 { return p.MemoryBudget })},
		{"ssmr_memory_reserved_bytes", gauge, "", "Part of the memory budget that is in use.",
			process(func(p *Process) int64 { return p.MemoryReserved })},
		{"ssmr_certificate_expiry_timestamp_seconds", gauge, "certificate", "Time at which the node's certificate (node) or the last of its authorities (ca) expires. Absent without TLS.",
			func(s *Snapshot, out series) {
				for name, expiry := range s.Process.CertificateExpiry {
					out.add(float64(expiry.Unix()), name)
				}
			}},
	}},
	{"Statements", []family{
		{"ssmr_statements_total", counter, "kind", "Statements that this node's clients have run. The kind is select, insert, update, delete, commit or other, or failed if the statement ended with an error.",
			serving(func(s *Serving, out series) {
				for kind, h := range s.Workload.ByKind {
					out.add(float64(h.Count()), usage.Kind(kind).String())
				}
			})},
		{"ssmr_statement_duration_seconds", histogram, "kind", "Latency of statements, including their waits and retries.",
			serving(func(s *Serving, out series) {
				for kind, h := range s.Workload.ByKind {
					out.addHistogram(h, usage.Kind(kind).String())
				}
			})},
		{"ssmr_statement_errors_total", counter, "class", "Failed statements, by the first two characters of their SQLSTATE. Uncommon classes are counted as other.",
			serving(func(s *Serving, out series) {
				for class, n := range s.Workload.Errors {
					out.add(float64(n), class)
				}
			})},
		{"ssmr_statement_restarts_total", counter, "", "Times that a statement was restarted after a conflict, a deadlock or a schema change.",
			serving(func(s *Serving, out series) { out.add(float64(s.Workload.Restarts)) })},
	}},
	{"Transactions", []family{
		{"ssmr_transactions_total", counter, "partitions", "Writes and commits that this node has coordinated, by whether they involved a single partition or multiple ones. Reads count only if the commit validates them. A retry after a conflict counts again.",
			serving(func(s *Serving, out series) {
				addCounter(s, out, "commands_one_partition", "single")
				addCounter(s, out, "commands_several_partitions", "multiple")
			})},
		{"ssmr_transaction_locality_total", counter, "scope", "Committed transactions of this node's clients, including read-only ones, by whether they used one partition (partition), several partitions of one Raft group (raft_group), or several Raft groups (cluster). Above 1,000 transactions per second, it is estimated from samples.",
			serving(func(s *Serving, out series) {
				addCounter(s, out, "transactions_one_partition", "partition")
				addCounter(s, out, "transactions_one_raft_group", "raft_group")
				addCounter(s, out, "transactions_several_raft_groups", "cluster")
			})},
		{"ssmr_transaction_single_entry_commits_total", counter, "", "Commits of multiple partitions that took one log entry instead of two-phase commit.", fromCounter("commands_one_entry")},
		{"ssmr_transaction_conflicts_total", counter, "", "Commits that failed because rows that the transaction had read had changed.", fromCounter("conflicts")},
		{"ssmr_transaction_replays_total", counter, "", "Times that a transaction's statements were replayed after a conflict.",
			serving(func(s *Serving, out series) { out.add(float64(s.Workload.Replays)) })},
		{"ssmr_transaction_commit_retries_total", counter, "", "Commit attempts that were repeated without the client noticing.", fromCounter("attempts_again")},
		{"ssmr_transaction_unknown_outcomes_total", counter, "", "Commits across Raft groups whose outcome was reported as unknown (40003).", fromCounter("outcomes_unknown")},
		{"ssmr_transaction_recoveries_total", counter, "", "Transactions that this node has resolved in place of their coordinator.", fromCounter("recoveries")},
		{"ssmr_rows_regrouped_total", counter, "", "Rows that this node's statements have moved to another placement group, because they follow a parent there.", fromCounter("rows_regrouped")},
		{"ssmr_lock_waits_total", counter, "", "Requests that waited for a row lock in a partition that this node leads.", fromCounter("commands_queued")},
	}},
	{"Oracle and moves", []family{
		{"ssmr_oracle_cache_hits_total", counter, "", "Locations that were found in this node's cache.",
			serving(func(s *Serving, out series) { out.add(float64(s.Cache.Hits)) })},
		{"ssmr_oracle_cache_misses_total", counter, "", "Locations that were not found in this node's cache.",
			serving(func(s *Serving, out series) { out.add(float64(s.Cache.Misses)) })},
		{"ssmr_oracle_cache_bytes", gauge, "", "Size of this node's location cache.",
			serving(func(s *Serving, out series) { out.add(float64(s.Cache.Bytes)) })},
		{"ssmr_oracle_redirects_total", counter, "", "Redirects that this node has received because an object lived in another partition than expected.",
			serving(func(s *Serving, out series) { out.add(float64(s.Cache.Redirects)) })},
		{"ssmr_group_hint_hits_total", counter, "", "Primary key values whose rows were found in a guessed placement group, without the global index.", fromCounter("group_hint_hits")},
		{"ssmr_group_hint_misses_total", counter, "", "Primary key values that were looked up in the global index, because their placement group was unknown or the guess was not confirmed.", fromCounter("group_hint_misses")},
		{"ssmr_group_hint_bytes", gauge, "", "Size of this node's hints from primary key values to placement groups.", fromCounter("group_hint_bytes")},
		{"ssmr_moves_total", counter, "", "Objects and placement groups that this node has moved as the oracle's leader. A placement group counts once.",
			serving(func(s *Serving, out series) { out.add(float64(s.Moves.Moved)) })},
		{"ssmr_move_batches_in_flight", gauge, "", "Batches of moves that this node is executing as the oracle's leader.",
			serving(func(s *Serving, out series) { out.add(float64(s.Moves.ActiveBatches)) })},
	}},
	{"Placement policies and plugins", []family{
		{"ssmr_placement_calls_total", counter, "", "Calls to placement policies, whether built in or plugins.", fromCounter("policy_calls")},
		{"ssmr_placement_errors_total", counter, "", "Calls to placement policies that timed out or returned an invalid answer.", fromCounter("policy_errors")},
		{"ssmr_placement_fallbacks_total", counter, "", "Objects that a table's fallback policy has placed because the table's own policy failed.", fromCounter("policy_fall_backs")},
		{"ssmr_plugins", gauge, "state", "Plugins on this node, by their state in ssmr.policies.",
			serving(func(s *Serving, out series) {
				for state, n := range s.Plugins {
					out.add(float64(n), state)
				}
			})},
	}},
	{"Cluster", []family{
		{"ssmr_node_active", gauge, "", "1 if this node's state is active, and 0 if it is draining or being decommissioned.",
			clusterValue(func(c *Cluster) int { return int(oneIf(c.Active)) })},
		{"ssmr_cluster_nodes", gauge, "state", "Members of the cluster, by their state in ssmr.nodes. Every node reports this and the following metrics for the whole cluster.",
			cluster(func(c *Cluster, out series) {
				for state, n := range c.Nodes {
					out.add(float64(n), string(state))
				}
			})},
		{"ssmr_cluster_target_replicas", gauge, "", "Replicas that each Raft group should have: the replication factor, or the highest odd number that the nodes allow.",
			clusterValue(func(c *Cluster) int { return c.TargetReplicas })},
		{"ssmr_cluster_raft_groups", gauge, "", "Raft groups that exist.", clusterValue(func(c *Cluster) int { return c.RaftGroups })},
		{"ssmr_cluster_partitions", gauge, "", "Partitions that exist.", clusterValue(func(c *Cluster) int { return c.Partitions })},
		{"ssmr_cluster_requested_partitions", gauge, "", "Partitions that will exist when all requested splits are complete.",
			clusterValue(func(c *Cluster) int { return c.RequestedPartitions })},
		{"ssmr_cluster_allocator_paused", gauge, "", "1 if the allocator is paused, and 0 otherwise.",
			clusterValue(func(c *Cluster) int { return int(oneIf(c.AllocatorPaused)) })},
	}},
	{"Raft", []family{
		{"ssmr_raft_has_leader", gauge, "raft_group", "1 if this node knows a leader of the Raft group, and 0 otherwise.",
			replicas(func(g *RaftGroup) int64 { return oneIf(g.HasLeader) })},
		{"ssmr_raft_is_leader", gauge, "raft_group", "1 if this node leads the Raft group, and 0 otherwise.",
			replicas(func(g *RaftGroup) int64 { return oneIf(g.Leading) })},
		{"ssmr_raft_elections_total", counter, "raft_group", "The Raft group's term, which each election and each transfer of leadership increases.",
			replicas(func(g *RaftGroup) int64 { return int64(g.Term) })},
		{"ssmr_raft_apply_lag_entries", gauge, "raft_group", "Committed log entries that this node has not applied yet.",
			replicas(func(g *RaftGroup) int64 { return int64(g.ApplyLag) })},
		{"ssmr_raft_log_bytes", gauge, "raft_group", "Size of the Raft log on this node.",
			replicas(func(g *RaftGroup) int64 { return g.LogBytes })},
		{"ssmr_raft_replica_problems", gauge, "raft_group", "Replicas that this node knows to have stopped or to differ from the others.",
			replicas(func(g *RaftGroup) int64 { return int64(g.Problems) })},
		{"ssmr_raft_members", gauge, "raft_group", "Nodes that have a replica of the Raft group. Only the leader reports it.",
			leaders(func(g *RaftGroup, id string, out series) { out.add(float64(g.Members), id) })},
		{"ssmr_raft_live_voters", gauge, "raft_group", "Replicas that vote and have recently answered the leader, including the leader. Only the leader reports it.",
			leaders(func(g *RaftGroup, id string, out series) { out.add(float64(g.LiveVoters), id) })},
		{"ssmr_raft_follower_lag_entries", gauge, "raft_group follower", "Log entries that the leader has and a follower has not acknowledged. Only the leader reports it.",
			leaders(func(g *RaftGroup, id string, out series) {
				for node, lag := range g.FollowerLag {
					out.add(float64(lag), id, string(node))
				}
			})},
	}},
	{"Allocator", []family{
		{"ssmr_allocator_steps", gauge, "state", "Rows of ssmr.allocator that are running, waiting or blocked. It is 0 except on the oracle's leader.",
			allocator(func(a *Allocator, out series) {
				for state, n := range a.Steps {
					out.add(float64(n), state)
				}
			})},
		{"ssmr_allocator_longest_step_seconds", gauge, "", "Age of the oldest running step. It is 0 except on the oracle's leader.",
			allocator(func(a *Allocator, out series) { out.add(a.LongestRunning.Seconds()) })},
		{"ssmr_allocator_steps_started_total", counter, "action", "Steps that this node has started as the oracle's leader.",
			allocator(func(a *Allocator, out series) {
				for action, n := range a.Started {
					out.add(float64(n), action)
				}
			})},
	}},
	{"Storage", []family{
		{"ssmr_disk_size_bytes", gauge, "", "Size of the file system that holds the data directory.", disk(func(d *Disk) int64 { return d.Size })},
		{"ssmr_disk_available_bytes", gauge, "", "Free space in that file system.", disk(func(d *Disk) int64 { return d.Available })},
		{"ssmr_storage_size_bytes", gauge, "store", "Disk space that a store uses. The store is state or log.", stores(func(s storage.Stats) int64 { return s.DiskBytes })},
		{"ssmr_storage_cache_hits_total", counter, "store", "Blocks that were found in the block cache.", stores(func(s storage.Stats) int64 { return s.CacheHits })},
		{"ssmr_storage_cache_misses_total", counter, "store", "Blocks that were read from a file.", stores(func(s storage.Stats) int64 { return s.CacheMisses })},
		{"ssmr_storage_flushes_total", counter, "store", "Flushes of memtables to table files.", stores(func(s storage.Stats) int64 { return s.Flushes })},
		{"ssmr_storage_compactions_total", counter, "store", "Compactions of table files.", stores(func(s storage.Stats) int64 { return s.Compactions })},
		{"ssmr_storage_compaction_debt_bytes", gauge, "store", "Estimated data that compactions still have to rewrite.", stores(func(s storage.Stats) int64 { return s.CompactionDebt })},
		{"ssmr_storage_write_stalls_total", counter, "store", "Times that writes were blocked until flushes or compactions had caught up.", stores(func(s storage.Stats) int64 { return s.WriteStalls })},
	}},
	{"Backups", []family{
		{"ssmr_backup_last_success_timestamp_seconds", gauge, "", "Time of the last successful backup of the whole cluster, or 0. Subtract it from time() to get the backup's age.",
			backups(func(b *Backups) float64 { return float64(max(0, b.LastSuccess.Unix())) })},
		{"ssmr_backup_interval_seconds", gauge, "", "Longest interval between scheduled backups, or 0 if this node has no schedule.",
			backups(func(b *Backups) float64 { return b.Interval.Seconds() })},
	}},
}

// The functions below return the collect function of a family, given a function that reads one part of a Snapshot.

func process(value func(*Process) int64) func(*Snapshot, series) {
	return func(s *Snapshot, out series) { out.add(float64(value(&s.Process))) }
}

func serving(collect func(*Serving, series)) func(*Snapshot, series) {
	return func(s *Snapshot, out series) {
		if s.Serving != nil {
			collect(s.Serving, out)
		}
	}
}

func fromCounter(name string) func(*Snapshot, series) {
	return serving(func(s *Serving, out series) { addCounter(s, out, name) })
}

func cluster(collect func(*Cluster, series)) func(*Snapshot, series) {
	return func(s *Snapshot, out series) {
		if s.Cluster != nil {
			collect(s.Cluster, out)
		}
	}
}

func clusterValue(value func(*Cluster) int) func(*Snapshot, series) {
	return cluster(func(c *Cluster, out series) { out.add(float64(value(c))) })
}

func replicas(value func(*RaftGroup) int64) func(*Snapshot, series) {
	return func(s *Snapshot, out series) {
		for _, g := range s.RaftGroups {
			out.add(float64(value(&g)), strconv.Itoa(int(g.ID)))
		}
	}
}

func leaders(collect func(g *RaftGroup, id string, out series)) func(*Snapshot, series) {
	return func(s *Snapshot, out series) {
		for _, g := range s.RaftGroups {
			if g.Leading {
				collect(&g, strconv.Itoa(int(g.ID)), out)
			}
		}
	}
}

func disk(value func(*Disk) int64) func(*Snapshot, series) {
	return func(s *Snapshot, out series) {
		if s.Disk != nil {
			out.add(float64(value(s.Disk)))
		}
	}
}

func stores(value func(storage.Stats) int64) func(*Snapshot, series) {
	return func(s *Snapshot, out series) {
		for name, stats := range s.Stores {
			out.add(float64(value(stats)), name)
		}
	}
}

func allocator(collect func(*Allocator, series)) func(*Snapshot, series) {
	return func(s *Snapshot, out series) {
		if s.Allocator != nil {
			collect(s.Allocator, out)
		}
	}
}

func backups(value func(*Backups) float64) func(*Snapshot, series) {
	return func(s *Snapshot, out series) {
		if s.Backups != nil {
			out.add(value(s.Backups))
		}
	}
}

// addCounter adds the value of a row of ssmr.counters. It adds nothing if there is no such row, so that tests notice a
// counter that was renamed.
func addCounter(s *Serving, out series, name string, labels ...string) {
	if value, ok := s.Counters[name]; ok {
		out.add(float64(value), labels...)
	}
}

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
