package plan

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// VirtualKind identifies a VirtualTable.
type VirtualKind uint8

// The tables in schema ssmr. Their OIDs are derived from these values and may be stored, so add new ones after the others.
const (
	NodesTable VirtualKind = iota + 1
	PartitionsTable
	TablesTable
	MovesTable
	PoliciesTable
	CacheTable
	ReplicasTable
	TransactionsTable
	LocksTable
	CountersTable
	GroupsTable
	JobsTable
	AllocatorTable
	StatementsTable
	RaftGroupsTable
	ClusterTable
	ResidencyTable
	CrossingsTable
	LocalityTable
	RebalancingTable
	DatabasesTable
	ChangeLogTable
	ChangeLogConsumersTable
	ArchiveTable
	// CatalogRelation is any relation in pg_catalog or information_schema (see package pgcatalog).
	CatalogRelation
	// SequenceRelation is a sequence (see SequenceTable).
	SequenceRelation
	// TransitionRelation is a transition table of a trigger (see TransitionTable).
	TransitionRelation
)

// SequenceTable returns the relation that SELECT reads for a sequence. It has one row with the sequence's position.
func SequenceTable(d *catalog.Definition) *VirtualTable {
	return &VirtualTable{Kind: SequenceRelation, Name: d.Name, Sequence: d.OID, Columns: []VirtualColumn{
		{Name: "last_value", Type: datum.Int8}, {Name: "log_cnt", Type: datum.Int8}, {Name: "is_called", Type: datum.Bool},
	}}
}

// VirtualSchema is the schema of the virtual tables.
const VirtualSchema = "ssmr"

// virtualTables are the tables in schema ssmr. Rows have their columns in this
// order.
var virtualTables = map[string]*VirtualTable{
	"nodes": {Kind: NodesTable, Schema: VirtualSchema, Name: "nodes", Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text},
		{Name: "address", Type: datum.Text},        // address of the cluster port
		{Name: "alive", Type: datum.Bool},          // as seen from the queried node; NULL if it was removed
		{Name: "self", Type: datum.Bool},           // whether this is the queried node
		{Name: "replicas", Type: datum.Int4},       // partitions that it holds a replica of
		{Name: "leads", Type: datum.Int4},          // partitions that it leads
		{Name: "leads_oracle", Type: datum.Bool},   //
		{Name: "version", Type: datum.Text},        // ssmr version
		{Name: "started", Type: datum.TimestampTZ}, // NULL if unknown
		{Name: "state", Type: datum.Text},          // active, draining, decommissioning, removed
		{Name: "labels", Type: datum.Text},         // "region=eu, zone=a"; NULL if none
		{Name: "raft_groups", Type: datum.Int4},    // Raft groups that it holds a replica of
		{Name: "leads_raft_groups", Type: datum.Int4},
		{Name: "min_version", Type: datum.Int4}, // cluster versions that its binary supports
		{Name: "max_version", Type: datum.Int4},
		{Name: "joined", Type: datum.TimestampTZ},
		{Name: "disk_stalled", Type: datum.Bool}, {Name: "disk_full", Type: datum.Bool},
	}},
	"raft_groups": {Kind: RaftGroupsTable, Schema: VirtualSchema, Name: "raft_groups", Columns: []VirtualColumn{
		{Name: "raft_group", Type: datum.Int4},    // 0 has the oracle
		{Name: "replicas", Type: datum.TextArray}, // names of nodes, including those in adding and removing
		{Name: "leader", Type: datum.Text},        // NULL during an election
		{Name: "preferred_leader", Type: datum.Text},
		{Name: "partitions", Type: datum.Int4Array},
		{Name: "operation", Type: datum.Text}, // add replica, remove replica, move replica, split; NULL if none
		{Name: "adding", Type: datum.TextArray},
		{Name: "removing", Type: datum.TextArray},
		{Name: "child", Type: datum.Int4},  // the Raft group that a split in progress creates
		{Name: "reason", Type: datum.Text}, // why the operation was started
		{Name: "started", Type: datum.TimestampTZ},
		{Name: "parent", Type: datum.Int4}, // the Raft group that it was split from
	}},
	"cluster": {Kind: ClusterTable, Schema: VirtualSchema, Name: "cluster", Columns: []VirtualColumn{
		{Name: "version", Type: datum.Int4},
		{Name: "replication_factor", Type: datum.Int4},
		{Name: "partitions", Type: datum.Int4}, // as requested
		{Name: "allocator", Type: datum.Text},  // on, paused
		{Name: "max_replica_moves", Type: datum.Int4},
		{Name: "dead_node_timeout", Type: datum.Interval},
		{Name: "auto_split", Type: datum.Bool},
		{Name: "auto_split_delay", Type: datum.Interval},
		{Name: "current_partitions", Type: datum.Int4},
		{Name: "settled", Type: datum.Bool},     // whether all requested changes are complete
		{Name: "raft_groups", Type: datum.Int4}, // as requested
		{Name: "split_size", Type: datum.Int8},  // in bytes
		{Name: "split_load", Type: datum.Int8},  // in commands per second
		{Name: "auto_spread", Type: datum.Bool},
		{Name: "auto_balance", Type: datum.Bool},
	}},
	"databases": {Kind: DatabasesTable, Schema: VirtualSchema, Name: "databases", Columns: []VirtualColumn{
		{Name: "database", Type: datum.Text},
		{Name: "partition", Type: datum.Int4}, // the home of its auto tables
		{Name: "raft_group", Type: datum.Int4},
		{Name: "leader", Type: datum.Text}, // NULL during an election
		{Name: "replicas", Type: datum.TextArray},
		{Name: "bytes", Type: datum.Int8}, // of its auto tables; NULL if unknown
		{Name: "commands_per_second", Type: datum.Float8},
		{Name: "auto_tables", Type: datum.Int4},
		{Name: "spread_tables", Type: datum.Int4},
		{Name: "pinned_node", Type: datum.Text}, // set by MOVE DATABASE
	}},
	"partitions": {Kind: PartitionsTable, Schema: VirtualSchema, Name: "partitions", Columns: []VirtualColumn{
		{Name: "partition", Type: datum.Int4},
		{Name: "leader", Type: datum.Text},        // NULL during an election
		{Name: "replicas", Type: datum.TextArray}, // names of nodes
		{Name: "slots", Type: datum.Int4},         // slots of the static placement that it owns
		{Name: "objects", Type: datum.Int8},       // NULL if the leader could not be reached
		{Name: "bytes", Type: datum.Int8},
		{Name: "commands_per_second", Type: datum.Float8},
		{Name: "applied", Type: datum.Int8},   // index of the last log entry that its leader applied
		{Name: "labels", Type: datum.Text},    // "disk=ssd, region=eu"; NULL if none
		{Name: "capacity", Type: datum.Int8},  // in bytes; NULL if unlimited
		{Name: "accepting", Type: datum.Bool}, // whether it accepts new or moved objects
		{Name: "raft_group", Type: datum.Int4},
		{Name: "dedicated", Type: datum.Bool},   // whether it is reserved for MOVE GROUP ... TO NODE
		{Name: "pinned_node", Type: datum.Text}, // set by that statement
	}},
	"tables": {Kind: TablesTable, Schema: VirtualSchema, Name: "tables", Columns: []VirtualColumn{
		{Name: "name", Type: datum.Text},
		{Name: "id", Type: datum.Int8},
		{Name: "version", Type: datum.Int8}, // descriptor version
		{Name: "columns", Type: datum.Int4}, // without hidden and dropped ones
		{Name: "key", Type: datum.TextArray},
		{Name: "placement", Type: datum.Text}, // name of the placement policy
		{Name: "options", Type: datum.JSONB},
		{Name: "static", Type: datum.Bool},  // the key alone determines the home partition
		{Name: "objects", Type: datum.Int8}, // NULL if a leader could not be reached
		{Name: "bytes", Type: datum.Int8},
		{Name: "schema", Type: datum.Text},
		{Name: "objects_by_partition", Type: datum.JSONB}, // NULL unless the role may read the table
	}},
	"moves": {Kind: MovesTable, Schema: VirtualSchema, Name: "moves", Columns: []VirtualColumn{
		{Name: "move", Type: datum.Int8}, // location version that the objects get
		{Name: "table_name", Type: datum.Text},
		{Name: "state", Type: datum.Text}, // pending, running, done, failed
		{Name: "source", Type: datum.Int4},
		{Name: "destination", Type: datum.Int4},
		{Name: "objects", Type: datum.Int8},
		{Name: "moved", Type: datum.Int8},
		{Name: "started", Type: datum.TimestampTZ},
		{Name: "finished", Type: datum.TimestampTZ},
		{Name: "error", Type: datum.Text},
		{Name: "schema", Type: datum.Text}, // the table's schema
	}},
	"policies": {Kind: PoliciesTable, Schema: VirtualSchema, Name: "policies", Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text}, // each node runs its own copy of a policy
		{Name: "name", Type: datum.Text},
		{Name: "kind", Type: datum.Text}, // builtin, plugin
		{Name: "static", Type: datum.Bool},
		{Name: "tables", Type: datum.Int4},  // tables that use it
		{Name: "program", Type: datum.Text}, // plugin name; NULL for a built-in policy
		{Name: "version", Type: datum.Text}, // as reported by the policy
		{Name: "sha256", Type: datum.Text},  // hash of the plugin, in hexadecimal
		{Name: "state", Type: datum.Text},   // ready, starting, failed
		{Name: "error", Type: datum.Text},
		{Name: "pid", Type: datum.Int4}, // NULL if the plugin is not running
		{Name: "calls", Type: datum.Int8},
		{Name: "errors", Type: datum.Int8},     // calls that timed out or returned an invalid result
		{Name: "fall_backs", Type: datum.Int8}, // objects placed by a table's fallback policy
		{Name: "restarts", Type: datum.Int8},
		{Name: "mean_latency", Type: datum.Float8}, // call latency in milliseconds
		{Name: "max_latency", Type: datum.Float8},
	}},
	"jobs": {Kind: JobsTable, Schema: VirtualSchema, Name: "jobs", Columns: []VirtualColumn{
		{Name: "job", Type: datum.Text},  // CREATE INDEX, ADD CONSTRAINT, BACKUP, RESTORE
		{Name: "name", Type: datum.Text}, // name of the index or constraint, or ID of the backup
		{Name: "table_name", Type: datum.Text},
		{Name: "schema", Type: datum.Text},
		{Name: "partitions", Type: datum.Int4},
		{Name: "partitions_done", Type: datum.Int4}, // NULL if the job does not run partition by partition
		{Name: "pid", Type: datum.Int4},             // the session that waits for the job; NULL if none
		{Name: "phase", Type: datum.Text},           // NULL if the job has no owner
		{Name: "done", Type: datum.Int8},            // work of the phase so far; NULL if it is not measured
		{Name: "total", Type: datum.Int8},           // estimate of all work of the phase
		{Name: "unit", Type: datum.Text},            // rows or bytes
		{Name: "id", Type: datum.Int8}, {Name: "kind", Type: datum.Text}, {Name: "database", Type: datum.Text}, {Name: "role", Type: datum.Text},
		{Name: "waits_for", Type: datum.Text}, {Name: "blocked_by", Type: datum.Int4Array},
	}},
	"archive": {Kind: ArchiveTable, Schema: VirtualSchema, Name: "archive", MonitorOnly: true, Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text},
		{Name: "restorable_from", Type: datum.TimestampTZ}, // NULL if there is no base backup yet
		{Name: "restorable_until", Type: datum.TimestampTZ},
		{Name: "lag", Type: datum.Interval},
		{Name: "failures", Type: datum.Int4}, // in a row
		{Name: "error", Type: datum.Text},
	}},
	"allocator": {Kind: AllocatorTable, Schema: VirtualSchema, Name: "allocator", Columns: []VirtualColumn{
		{Name: "raft_group", Type: datum.Int4}, // NULL if the step does not concern one Raft group
		{Name: "action", Type: datum.Text},     // such as move replica
		{Name: "state", Type: datum.Text},      // running, waiting, blocked
		{Name: "step", Type: datum.Text},       // what the step does
		{Name: "reason", Type: datum.Text},     // why it is needed
		{Name: "detail", Type: datum.Text},     // what it is waiting for; may be NULL if it is running
		{Name: "since", Type: datum.TimestampTZ},
	}},
	"change_log": {Kind: ChangeLogTable, Schema: VirtualSchema, Name: "change_log", Columns: []VirtualColumn{
		{Name: "bytes", Type: datum.Int8}, // of one copy
		{Name: "max_bytes", Type: datum.Int8},
		{Name: "limiting_node", Type: datum.Text}, // the node whose free space determines max_bytes; NULL if the setting does
		{Name: "max_age", Type: datum.Interval},
	}},
	"change_log_consumers": {Kind: ChangeLogConsumersTable, Schema: VirtualSchema, Name: "change_log_consumers", Columns: []VirtualColumn{
		{Name: "kind", Type: datum.Text}, // replication slot, archive
		{Name: "name", Type: datum.Text},
		{Name: "database", Type: datum.Text}, // NULL except for a replication slot
		{Name: "active", Type: datum.Bool},
		{Name: "node", Type: datum.Text}, // NULL unless it is active
		{Name: "pid", Type: datum.Int4},
		{Name: "confirmed", Type: datum.TimestampTZ}, // NULL while it is starting
		{Name: "lag", Type: datum.Interval},          // NULL if it is starting or lost
		{Name: "held_back_by", Type: datum.Text},
		{Name: "lost_because", Type: datum.Text},
	}},
	"cache": {Kind: CacheTable, Schema: VirtualSchema, Name: "cache", Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text},
		{Name: "entries", Type: datum.Int8},
		{Name: "bytes", Type: datum.Int8},
		{Name: "capacity", Type: datum.Int8}, // in bytes
		{Name: "hits", Type: datum.Int8},
		{Name: "misses", Type: datum.Int8},
		{Name: "redirects", Type: datum.Int8},
		{Name: "pushed", Type: datum.Int8}, // locations learned from the oracle's stream
		{Name: "evicted", Type: datum.Int8},
	}},
	"replicas": {Kind: ReplicasTable, Schema: VirtualSchema, Name: "replicas", MonitorOnly: true, Columns: []VirtualColumn{
		{Name: "partition", Type: datum.Int4}, // 0 is the oracle
		{Name: "node", Type: datum.Text},
		{Name: "leads", Type: datum.Bool},
		{Name: "applied", Type: datum.Int8},  // log index of the checksum; NULL if the replica did not respond
		{Name: "checksum", Type: datum.Text}, // of all the replica's data, in hexadecimal; computed on demand
		{Name: "error", Type: datum.Text},    // why the replica stopped; NULL if it is running
		{Name: "bytes", Type: datum.Int8},    // size of the replica's data; NULL if checksum is NULL
	}},
	"transactions": {Kind: TransactionsTable, Schema: VirtualSchema, Name: "transactions", Columns: []VirtualColumn{
		{Name: "transaction", Type: datum.Text},       // node/incarnation/sequence
		{Name: "partition", Type: datum.Int4},         // the partition that reports the transaction
		{Name: "state", Type: datum.Text},             // preparing, prepared, committed, aborted, locking, waiting
		{Name: "coordinator", Type: datum.Text},       // the node on which it began
		{Name: "participants", Type: datum.Int4Array}, // NULL for a session's locks
		{Name: "age", Type: datum.Interval},           // time since the partition's leader learned of it; NULL if unknown
		{Name: "waits_for", Type: datum.TextArray},    // transaction ids
	}},
	"locks": {Kind: LocksTable, Schema: VirtualSchema, Name: "locks", MonitorOnly: true, Columns: []VirtualColumn{
		{Name: "partition", Type: datum.Int4},
		{Name: "table_name", Type: datum.Text},
		{Name: "key", Type: datum.Text},         // an object's key or a key range; NULL for the whole table
		{Name: "mode", Type: datum.Text},        // shared, update, exclusive
		{Name: "transaction", Type: datum.Text}, // NULL for a statement outside a transaction
		{Name: "granted", Type: datum.Bool},     // false while the lock is being waited for
		{Name: "schema", Type: datum.Text},      // the table's schema
	}},
	"rebalancing": {Kind: RebalancingTable, Schema: VirtualSchema, Name: "rebalancing", MonitorOnly: true, Columns: []VirtualColumn{
		{Name: "schema", Type: datum.Text},
		{Name: "name", Type: datum.Text}, // of the placement groups
		{Name: "policy", Type: datum.Text},
		{Name: "node", Type: datum.Text}, // the oracle's leader
		{Name: "started", Type: datum.TimestampTZ},
		{Name: "groups", Type: datum.Int4},  // placement groups that the policy was given
		{Name: "samples", Type: datum.Int4}, // transactions that the policy was given
		{Name: "requested", Type: datum.Int4},
		{Name: "moved", Type: datum.Int4},
		{Name: "status", Type: datum.Text}, // the policy's explanation
	}},
	"groups": {Kind: GroupsTable, Schema: VirtualSchema, Name: "groups", MonitorOnly: true, Columns: []VirtualColumn{
		{Name: "name", Type: datum.Text}, // the placement group name that MOVE GROUP takes
		{Name: "key", Type: datum.Text},  // the values of the group's columns
		{Name: "partition", Type: datum.Int4},
		{Name: "since", Type: datum.TimestampTZ}, // NULL if it is in its home partition and was never moved
		{Name: "objects", Type: datum.Int8},      // NULL if unknown
		{Name: "bytes", Type: datum.Int8},
		{Name: "commands_per_second", Type: datum.Float8},
		{Name: "pinned", Type: datum.Bool},
		{Name: "reason", Type: datum.Text}, // the policy's reason for the placement
		{Name: "schema", Type: datum.Text},
		{Name: "rows_read", Type: datum.Int8}, // this and the following columns are NULL without format.GroupUsage
		{Name: "rows_written", Type: datum.Int8},
		{Name: "total_exec_time", Type: datum.Float8}, // in milliseconds
		{Name: "total_delay_time", Type: datum.Float8},
		{Name: "size_limit", Type: datum.Int8}, // NULL if there is no limit
		{Name: "rate_limit", Type: datum.Int8},
	}},
	"statements": {Kind: StatementsTable, Schema: VirtualSchema, Name: "statements", Columns: []VirtualColumn{
		{Name: "query", Type: datum.Text},             // with $n for constants
		{Name: "calls", Type: datum.Int8},             // successful calls on the queried node
		{Name: "total_exec_time", Type: datum.Float8}, // in milliseconds
		{Name: "mean_exec_time", Type: datum.Float8},
		{Name: "max_exec_time", Type: datum.Float8},
		{Name: "rows", Type: datum.Int8},       // returned or changed, by all calls
		{Name: "partitions", Type: datum.Int8}, // partitions contacted, summed over all calls
		{Name: "rounds", Type: datum.Int8},     // round trips, summed over all calls
		{Name: "role", Type: datum.Text},       // NULL if the role has been dropped
		{Name: "database", Type: datum.Text},
		{Name: "queryid", Type: datum.Int8},   // the same on all nodes
		{Name: "rows_read", Type: datum.Int8}, // examined by all calls
		{Name: "rows_read_per_row", Type: datum.Float8},
	}},
	"residency": {Kind: ResidencyTable, Schema: VirtualSchema, Name: "residency", Columns: []VirtualColumn{
		{Name: "kind", Type: datum.Text},    // violation, unknown, global
		{Name: "subject", Type: datum.Text}, // replicas, rows, directory, index
		{Name: "schema", Type: datum.Text},
		{Name: "table_name", Type: datum.Text}, // NULL for replicas
		{Name: "region", Type: datum.Text},     // NULL if a column names the region
		{Name: "partition", Type: datum.Int4},
		{Name: "objects", Type: datum.Int8}, // misplaced rows; NULL unless the role may read the table
		{Name: "detail", Type: datum.Text},
	}},
	"crossings": {Kind: CrossingsTable, Schema: VirtualSchema, Name: "crossings", Columns: []VirtualColumn{
		{Name: "query", Type: datum.Text}, // as in ssmr.statements
		{Name: "table_name", Type: datum.Text},
		{Name: "cause", Type: datum.Text},                // row, search, index, foreign key
		{Name: "name", Type: datum.Text},                 // the index or foreign key; NULL for other causes
		{Name: "transactions", Type: datum.Int8},         // transactions that ran the statement
		{Name: "crossings", Type: datum.Int8},            // those in which this access left the main partition
		{Name: "raft_group_crossings", Type: datum.Int8}, // those in which it also left that partition's Raft group
		{Name: "schema", Type: datum.Text},
		{Name: "role", Type: datum.Text}, // NULL if the role has been dropped
	}},
	"locality": {Kind: LocalityTable, Schema: VirtualSchema, Name: "locality", Columns: []VirtualColumn{
		{Name: "transactions", Type: datum.Int8},
		{Name: "single_partition", Type: datum.Float8}, // share between 0 and 1; NULL without transactions
		{Name: "single_raft_group", Type: datum.Float8},
		{Name: "samples", Type: datum.Int8},
		{Name: "since", Type: datum.TimestampTZ}, // time of the oldest sample
		{Name: "write_transactions", Type: datum.Int8},
		{Name: "single_partition_reads", Type: datum.Float8}, // share of the transactions that write nothing
		{Name: "single_partition_writes", Type: datum.Float8},
		{Name: "read_round_trips", Type: datum.Float8}, // estimated mean
		{Name: "write_round_trips", Type: datum.Float8},
		{Name: "skew", Type: datum.Float8},
	}},
	"counters": {Kind: CountersTable, Schema: VirtualSchema, Name: "counters", Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text},
		{Name: "name", Type: datum.Text},
		{Name: "value", Type: datum.Int8},
	}},
}

// VirtualTables returns the names of the tables in schema ssmr, in ascending order.
func VirtualTables() []string { return slices.Sorted(maps.Keys(virtualTables)) }

// LookupVirtual returns the table with the given name in schema ssmr, or nil if there is none.
func LookupVirtual(name string) *VirtualTable { return virtualTables[name] }
