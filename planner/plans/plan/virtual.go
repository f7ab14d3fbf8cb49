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

// virtualTables are the tables in schema ssmr. Rows have their columns in this order.
//
// The comments of the tables and columns are Markdown, from which TestSystemViewsReference generates
// docs/reference/system-views.md.
var virtualTables = map[string]*VirtualTable{
	// One row per node, including those that have been removed.
	"nodes": {Kind: NodesTable, Schema: VirtualSchema, Name: "nodes", Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text},              // the node's name
		{Name: "address", Type: datum.Text},           // address of its cluster port
		{Name: "alive", Type: datum.Bool},             // whether the client's node can reach it; NULL if it was removed
		{Name: "self", Type: datum.Bool},              // whether it is the client's node
		{Name: "replicas", Type: datum.Int4},          // partitions that it holds a replica of
		{Name: "leads", Type: datum.Int4},             // partitions that it leads
		{Name: "leads_oracle", Type: datum.Bool},      // whether it leads the oracle
		{Name: "version", Type: datum.Text},           // its release; NULL if it does not respond
		{Name: "started", Type: datum.TimestampTZ},    // when it started; NULL if it does not respond
		{Name: "state", Type: datum.Text},             // `active`, `draining`, `decommissioning` or `removed`
		{Name: "labels", Type: datum.Text},            // such as `region=eu, zone=a`; NULL if it has none
		{Name: "raft_groups", Type: datum.Int4},       // Raft groups that it holds a replica of
		{Name: "leads_raft_groups", Type: datum.Int4}, // Raft groups that it leads
		{Name: "min_version", Type: datum.Int4},       // lowest format version that it supported when it last started
		{Name: "max_version", Type: datum.Int4},       // highest such version
		{Name: "joined", Type: datum.TimestampTZ},     // when it became a member
		{Name: "disk_stalled", Type: datum.Bool},      // whether it reports that its disk has stalled
		{Name: "disk_full", Type: datum.Bool},         // whether its disk is full
	}},
	// One row per Raft group.
	"raft_groups": {Kind: RaftGroupsTable, Schema: VirtualSchema, Name: "raft_groups", Columns: []VirtualColumn{
		{Name: "raft_group", Type: datum.Int4},       // its number; 0 contains the oracle
		{Name: "replicas", Type: datum.TextArray},    // nodes with a replica, including those in `adding` and `removing`
		{Name: "leader", Type: datum.Text},           // NULL if no node that responds leads it
		{Name: "preferred_leader", Type: datum.Text}, // the node that leads it unless another sends most of its commands
		{Name: "partitions", Type: datum.Int4Array},  // its partitions
		{Name: "operation", Type: datum.Text},        // `add replica`, `remove replica`, `move replica`, `split` or NULL
		{Name: "adding", Type: datum.TextArray},      // nodes that the operation adds
		{Name: "removing", Type: datum.TextArray},    // nodes that the operation removes
		{Name: "child", Type: datum.Int4},            // the Raft group that the split creates
		{Name: "reason", Type: datum.Text},           // why the operation began
		{Name: "started", Type: datum.TimestampTZ},   // when the operation began
		{Name: "parent", Type: datum.Int4},           // the Raft group that it was split from, or NULL
	}},
	// One row, with the options of `ALTER CLUSTER`.
	"cluster": {Kind: ClusterTable, Schema: VirtualSchema, Name: "cluster", Columns: []VirtualColumn{
		{Name: "version", Type: datum.Int4},               // the format version that the nodes use
		{Name: "replication_factor", Type: datum.Int4},    // replicas of each Raft group
		{Name: "partitions", Type: datum.Int4},            // requested number of partitions
		{Name: "allocator", Type: datum.Text},             // `on` or `paused`
		{Name: "max_replica_moves", Type: datum.Int4},     // Raft groups whose replicas may change at a time
		{Name: "dead_node_timeout", Type: datum.Interval}, // silence after which a node's replicas are replaced
		{Name: "auto_split", Type: datum.Bool},            // whether the cluster splits because of size and load
		{Name: "auto_split_delay", Type: datum.Interval},  // how long a size or load must last
		{Name: "current_partitions", Type: datum.Int4},    // partitions that exist
		// whether all requested splits, moves, repairs and decommissions are complete. The allocator may still start moves
		// to improve the balance.
		{Name: "settled", Type: datum.Bool},
		{Name: "raft_groups", Type: datum.Int4},  // requested number of Raft groups
		{Name: "split_size", Type: datum.Int8},   // in bytes
		{Name: "split_load", Type: datum.Int8},   // in commands per second
		{Name: "auto_spread", Type: datum.Bool},  // whether the server spreads tables
		{Name: "auto_balance", Type: datum.Bool}, // whether the server moves busy placement groups
	}},
	// One row per database. The size, the load and the numbers of tables are NULL without the privilege `CONNECT` or
	// the role `pg_monitor`. Databases that share one of the 4,096 hash slots show the sum of their sizes and loads.
	"databases": {Kind: DatabasesTable, Schema: VirtualSchema, Name: "databases", Columns: []VirtualColumn{
		{Name: "database", Type: datum.Text},              // its name
		{Name: "partition", Type: datum.Int4},             // the home of its `auto` tables
		{Name: "raft_group", Type: datum.Int4},            // that partition's Raft group
		{Name: "leader", Type: datum.Text},                // that partition's leader; NULL during an election
		{Name: "replicas", Type: datum.TextArray},         // nodes with a replica of that partition
		{Name: "bytes", Type: datum.Int8},                 // size of its `auto` tables; NULL without a leader
		{Name: "commands_per_second", Type: datum.Float8}, // their estimated load in the last few seconds
		{Name: "auto_tables", Type: datum.Int4},           // tables with the policy `auto`
		{Name: "spread_tables", Type: datum.Int4},         // tables with any other policy
		{Name: "pinned_node", Type: datum.Text},           // the node that `MOVE DATABASE` has chosen, or NULL
	}},
	// One row per partition. The statistics are NULL if its leader does not respond.
	"partitions": {Kind: PartitionsTable, Schema: VirtualSchema, Name: "partitions", Columns: []VirtualColumn{
		{Name: "partition", Type: datum.Int4},             // its number
		{Name: "leader", Type: datum.Text},                // NULL during an election
		{Name: "replicas", Type: datum.TextArray},         // nodes with a replica
		{Name: "slots", Type: datum.Int4},                 // hash slots that map to it
		{Name: "objects", Type: datum.Int8},               // its rows, including the copies of reference tables
		{Name: "bytes", Type: datum.Int8},                 // their size
		{Name: "commands_per_second", Type: datum.Float8}, // recent load
		{Name: "applied", Type: datum.Int8},               // last log index that its leader applied
		{Name: "labels", Type: datum.Text},                // such as `disk=ssd, region=eu`; NULL if it has none
		{Name: "capacity", Type: datum.Int8},              // in bytes; NULL if unlimited
		{Name: "accepting", Type: datum.Bool},             // whether it accepts new or moved objects
		{Name: "raft_group", Type: datum.Int4},            // its Raft group
		{Name: "dedicated", Type: datum.Bool},             // whether it is reserved for `MOVE GROUP ... TO NODE`
		{Name: "pinned_node", Type: datum.Text},           // the node that this statement has chosen
	}},
	// One row per table or materialized view.
	"tables": {Kind: TablesTable, Schema: VirtualSchema, Name: "tables", Columns: []VirtualColumn{
		{Name: "name", Type: datum.Text},      // its name
		{Name: "id", Type: datum.Int8},        // its ID
		{Name: "version", Type: datum.Int8},   // its descriptor version
		{Name: "columns", Type: datum.Int4},   // its columns, without hidden and dropped ones
		{Name: "key", Type: datum.TextArray},  // its primary key
		{Name: "placement", Type: datum.Text}, // its placement policy
		// its placement options. They include `dropped_key`, `awaited_key` or `orphans` while `placement.follow` lacks its
		// key or parents, and `spread_reason` and `spread_at` if the server chose the placement.
		{Name: "options", Type: datum.JSONB},
		{Name: "static", Type: datum.Bool},                // whether the key alone determines the home partition
		{Name: "objects", Type: datum.Int8},               // its rows; NULL if a leader could not be reached
		{Name: "bytes", Type: datum.Int8},                 // their size
		{Name: "schema", Type: datum.Text},                // its schema
		{Name: "objects_by_partition", Type: datum.JSONB}, // such as `{"1": 40, "3": 2}`
	}},
	// Current and recent moves, oldest first.
	"moves": {Kind: MovesTable, Schema: VirtualSchema, Name: "moves", Columns: []VirtualColumn{
		{Name: "move", Type: datum.Int8},            // the location version that the objects get
		{Name: "table_name", Type: datum.Text},      // their table
		{Name: "state", Type: datum.Text},           // the phase, such as `copying`, `discarding`, `done` or `failed`
		{Name: "source", Type: datum.Int4},          // the old partition
		{Name: "destination", Type: datum.Int4},     // the new partition
		{Name: "objects", Type: datum.Int8},         // objects that were requested
		{Name: "moved", Type: datum.Int8},           // objects that have moved
		{Name: "started", Type: datum.TimestampTZ},  // when it began
		{Name: "finished", Type: datum.TimestampTZ}, // when it ended
		{Name: "error", Type: datum.Text},           // why it failed
		{Name: "schema", Type: datum.Text},          // the table's schema
	}},
	// One row per placement policy and node.
	"policies": {Kind: PoliciesTable, Schema: VirtualSchema, Name: "policies", Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text},           // the node that runs this copy of the policy
		{Name: "name", Type: datum.Text},           // the policy's name
		{Name: "kind", Type: datum.Text},           // `builtin` or `plugin`
		{Name: "static", Type: datum.Bool},         // whether the key alone determines the home partition
		{Name: "tables", Type: datum.Int4},         // tables that use it
		{Name: "program", Type: datum.Text},        // a plugin's executable
		{Name: "version", Type: datum.Text},        // as reported by the policy
		{Name: "sha256", Type: datum.Text},         // checksum of the executable, in hexadecimal
		{Name: "state", Type: datum.Text},          // `starting`, `ready` or `failed`
		{Name: "error", Type: datum.Text},          // why it failed; shown only to `ssmr_admin` and `pg_monitor`
		{Name: "pid", Type: datum.Int4},            // NULL if the plugin is not running
		{Name: "calls", Type: datum.Int8},          // calls to the policy
		{Name: "errors", Type: datum.Int8},         // calls that timed out or returned an invalid result
		{Name: "fall_backs", Type: datum.Int8},     // objects that a fallback policy placed
		{Name: "restarts", Type: datum.Int8},       // restarts of the process
		{Name: "mean_latency", Type: datum.Float8}, // of calls, in milliseconds
		{Name: "max_latency", Type: datum.Float8},  // of calls, in milliseconds
	}},
	// The unfinished jobs of all nodes and databases. Members of `pg_monitor` see all of them. Another role sees a job
	// if it has the privileges of the job's `role`, or of the user of its session.
	//
	// If a node fails, its jobs continue or start again elsewhere, except that one of kind `statement` ends without
	// effect. A build is a `statement` until its index or constraint is in the catalog, and then gets another `id`.
	"jobs": {Kind: JobsTable, Schema: VirtualSchema, Name: "jobs", Columns: []VirtualColumn{
		{Name: "job", Type: datum.Text},             // the command, such as `CREATE INDEX` or `BACKUP`
		{Name: "name", Type: datum.Text},            // its subject, such as an index or the ID of a backup
		{Name: "table_name", Type: datum.Text},      // its table
		{Name: "schema", Type: datum.Text},          // the table's schema
		{Name: "partitions", Type: datum.Int4},      // partitions of a build, or those that `ADD PARTITIONS` requests
		{Name: "partitions_done", Type: datum.Int4}, // those that are complete; NULL if the job does not run partition by partition
		{Name: "pid", Type: datum.Int4},             // the session that runs it, or NULL
		{Name: "phase", Type: datum.Text},           // its current step; NULL if no node runs it
		{Name: "done", Type: datum.Int8},            // work of the phase so far; NULL if it is not measured
		{Name: "total", Type: datum.Int8},           // estimate of all work of the phase
		{Name: "unit", Type: datum.Text},            // `rows` or `bytes`
		{Name: "id", Type: datum.Int8},              // the argument of `CANCEL JOB`, which stays the same if the job is resumed
		// `build`, `rewrite`, `scheduled backup`, `database move`, `group move`, `partition split`, `parent check`,
		// `conversion`, `analyze` or `statement`
		{Name: "kind", Type: datum.Text},
		{Name: "database", Type: datum.Text}, // its database, or the initial one for the cluster's own jobs
		// the table's owner for a `build`, `ssmr_admin` for a move to a node, and otherwise the role that began it
		{Name: "role", Type: datum.Text},
		{Name: "waits_for", Type: datum.Text},       // why it does not advance, such as `a row lock`
		{Name: "blocked_by", Type: datum.Int4Array}, // process IDs of the sessions whose locks block it
	}},
	// One row about the archive of changes, or none if no node has `backup.archive`. It is up to five seconds old.
	"archive": {Kind: ArchiveTable, Schema: VirtualSchema, Name: "archive", MonitorOnly: true, Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text},                    // the node that last archived, or tried to
		{Name: "restorable_from", Type: datum.TimestampTZ},  // first time that `RESTORE ... AS OF` accepts; NULL without a base backup
		{Name: "restorable_until", Type: datum.TimestampTZ}, // last such time
		{Name: "lag", Type: datum.Interval},                 // time since the instant up to which all changes are archived
		{Name: "failures", Type: datum.Int4},                // attempts that have failed since the last success
		{Name: "error", Type: datum.Text},                   // the last error
	}},
	// One row per step that the allocator is executing or cannot start. It is about a second old.
	"allocator": {Kind: AllocatorTable, Schema: VirtualSchema, Name: "allocator", Columns: []VirtualColumn{
		{Name: "raft_group", Type: datum.Int4},   // NULL if the step does not concern one Raft group
		{Name: "action", Type: datum.Text},       // such as `move replica` or `add partitions`
		{Name: "state", Type: datum.Text},        // `running`, `waiting`, or `blocked` until a node returns or an operator acts
		{Name: "step", Type: datum.Text},         // what the step does
		{Name: "reason", Type: datum.Text},       // why it is needed
		{Name: "detail", Type: datum.Text},       // what it is waiting for; may be NULL if it is running
		{Name: "since", Type: datum.TimestampTZ}, // when it started, or when the oracle's current leader first wanted it
	}},
	// One row that describes the change log. It is a few seconds old.
	"change_log": {Kind: ChangeLogTable, Schema: VirtualSchema, Name: "change_log", Columns: []VirtualColumn{
		{Name: "bytes", Type: datum.Int8},         // size of one copy, without the partitions that have no leader
		{Name: "max_bytes", Type: datum.Int8},     // size at which a consumer is invalidated
		{Name: "limiting_node", Type: datum.Text}, // the node whose free space determines `max_bytes`; NULL if the setting does
		{Name: "max_age", Type: datum.Interval},   // lag at which a consumer is invalidated
	}},
	// One row per consumer of the change log, in all databases.
	"change_log_consumers": {Kind: ChangeLogConsumersTable, Schema: VirtualSchema, Name: "change_log_consumers", Columns: []VirtualColumn{
		{Name: "kind", Type: datum.Text},             // `replication slot`, `archive` or `online rewrite`
		{Name: "name", Type: datum.Text},             // its name
		{Name: "database", Type: datum.Text},         // the database of a replication slot or a rewrite
		{Name: "active", Type: datum.Bool},           // whether it is being read, or its node failed less than five seconds ago
		{Name: "node", Type: datum.Text},             // the node that reads it
		{Name: "pid", Type: datum.Int4},              // the session that reads it
		{Name: "confirmed", Type: datum.TimestampTZ}, // commit time up to which it has confirmed all changes; NULL while it is being created
		// the age of `confirmed`; NULL if it is lost. A consumer that keeps up shows a few seconds, and an idle archive up
		// to a minute.
		{Name: "lag", Type: datum.Interval},
		{Name: "held_back_by", Type: datum.Text}, // the unavailable partition or unfinished commit that it waits for
		{Name: "lost_because", Type: datum.Text}, // why its changes were discarded; NULL if it is valid
	}},
	// One row that describes the location cache of the client's node.
	"cache": {Kind: CacheTable, Schema: VirtualSchema, Name: "cache", Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text},      // the node's name
		{Name: "entries", Type: datum.Int8},   // cached locations
		{Name: "bytes", Type: datum.Int8},     // their size
		{Name: "capacity", Type: datum.Int8},  // `limits.location-cache`, in bytes
		{Name: "hits", Type: datum.Int8},      // lookups that found a location
		{Name: "misses", Type: datum.Int8},    // lookups that did not
		{Name: "redirects", Type: datum.Int8}, // locations learned from partitions
		{Name: "pushed", Type: datum.Int8},    // locations learned from the oracle's stream
		{Name: "evicted", Type: datum.Int8},   // entries removed to free memory
	}},
	// One row per replica. **Reading this view computes checksums over all stored data.** All replicas of a partition
	// must have the same checksum. It is NULL if the replica did not respond or has no leader.
	"replicas": {Kind: ReplicasTable, Schema: VirtualSchema, Name: "replicas", MonitorOnly: true, Columns: []VirtualColumn{
		{Name: "partition", Type: datum.Int4}, // its partition; 0 is the oracle
		{Name: "node", Type: datum.Text},      // its node
		{Name: "leads", Type: datum.Bool},     // whether it is the leader
		{Name: "applied", Type: datum.Int8},   // log index at which the checksum was computed
		{Name: "checksum", Type: datum.Text},  // of all its data, in hexadecimal
		{Name: "error", Type: datum.Text},     // why it has stopped or is incomplete
		{Name: "bytes", Type: datum.Int8},     // size of its data; NULL if `checksum` is
	}},
	// One row per transaction and partition that knows about it.
	"transactions": {Kind: TransactionsTable, Schema: VirtualSchema, Name: "transactions", Columns: []VirtualColumn{
		{Name: "transaction", Type: datum.Text},       // its ID: node, incarnation and sequence number
		{Name: "partition", Type: datum.Int4},         // the partition that reports it
		{Name: "state", Type: datum.Text},             // `preparing`, `prepared`, `committed`, `aborted`, `locking` or `waiting`
		{Name: "coordinator", Type: datum.Text},       // the node on which it began
		{Name: "participants", Type: datum.Int4Array}, // its partitions; NULL for a session's locks
		{Name: "age", Type: datum.Interval},           // time since the partition's leader learned of it; NULL if unknown
		{Name: "waits_for", Type: datum.TextArray},    // transactions that block it
	}},
	// Held and requested locks, up to a few thousand per partition. The table locks of queries and writes appear only
	// while a transaction holds or wants a stronger mode; `pg_locks` has all of them.
	"locks": {Kind: LocksTable, Schema: VirtualSchema, Name: "locks", MonitorOnly: true, Columns: []VirtualColumn{
		{Name: "partition", Type: datum.Int4},   // NULL for a table lock that a node holds
		{Name: "table_name", Type: datum.Text},  // the locked table or sequence
		{Name: "key", Type: datum.Text},         // a row's key or a key range; NULL for the whole table
		{Name: "mode", Type: datum.Text},        // such as `shared`, `update` or `exclusive`
		{Name: "transaction", Type: datum.Text}, // as in `pg_locks.virtualtransaction`; NULL for a statement outside a transaction
		{Name: "granted", Type: datum.Bool},     // false while the lock is being waited for
		{Name: "schema", Type: datum.Text},      // the table's schema
	}},
	// The latest round of rebalancing for each name of placement groups whose policy moves them.
	"rebalancing": {Kind: RebalancingTable, Schema: VirtualSchema, Name: "rebalancing", MonitorOnly: true, Columns: []VirtualColumn{
		{Name: "schema", Type: datum.Text},         // the schema of the placement groups
		{Name: "name", Type: datum.Text},           // their `placement.group_name`
		{Name: "policy", Type: datum.Text},         // their policy
		{Name: "node", Type: datum.Text},           // the oracle's leader
		{Name: "started", Type: datum.TimestampTZ}, // when the round began
		{Name: "groups", Type: datum.Int4},         // placement groups that the policy received
		{Name: "samples", Type: datum.Int4},        // transactions that the policy received
		{Name: "requested", Type: datum.Int4},      // allowed moves that it requested
		{Name: "moved", Type: datum.Int4},          // those that have been executed
		{Name: "status", Type: datum.Text},         // the policy's explanation, or why the round failed
	}},
	// One row per placement group that has rows or has just received commands, and per schema that is a placement
	// group. The work is cumulative since each node started. The view always computes all its rows, and needs about 1
	// kB of the session's memory for each.
	"groups": {Kind: GroupsTable, Schema: VirtualSchema, Name: "groups", MonitorOnly: true, Columns: []VirtualColumn{
		{Name: "name", Type: datum.Text},                  // the `placement.group_name`, or `schema`
		{Name: "key", Type: datum.Text},                   // the values of the group's columns, or the schema's name
		{Name: "partition", Type: datum.Int4},             // its partition
		{Name: "since", Type: datum.TimestampTZ},          // when it was placed; NULL if it has never left its home
		{Name: "objects", Type: datum.Int8},               // its rows; NULL if its partition did not answer in time
		{Name: "bytes", Type: datum.Int8},                 // their size, without indexes, replicas and compression
		{Name: "commands_per_second", Type: datum.Float8}, // recent load, for the 2,048 busiest groups of each node
		{Name: "pinned", Type: datum.Bool},                // whether it is pinned
		{Name: "reason", Type: datum.Text},                // the policy's reason for the placement
		{Name: "schema", Type: datum.Text},                // its schema
		{Name: "rows_read", Type: datum.Int8},             // rows that its statements have examined
		{Name: "rows_written", Type: datum.Int8},          // rows that they have written, even if rolled back
		{Name: "total_exec_time", Type: datum.Float8},     // their milliseconds, with lock waits, but without planning and a separate `COMMIT`
		{Name: "total_delay_time", Type: datum.Float8},    // further milliseconds that they have waited for the rate limit
		{Name: "size_limit", Type: datum.Int8},            // in bytes; NULL if there is none
		{Name: "rate_limit", Type: datum.Int8},            // in rows per second; NULL if there is none
	}},
	// The statements that succeeded on the client's node since its start or `pg_stat_statements_reset()`, per
	// fingerprint, role and database. A role's texts are visible only to its members and `pg_monitor`.
	// `pg_stat_statements` has the same data, and needs no `CREATE EXTENSION`.
	"statements": {Kind: StatementsTable, Schema: VirtualSchema, Name: "statements", Columns: []VirtualColumn{
		{Name: "query", Type: datum.Text},               // the text, without comments and with `$n` for constants
		{Name: "calls", Type: datum.Int8},               // successful calls
		{Name: "total_exec_time", Type: datum.Float8},   // in milliseconds
		{Name: "mean_exec_time", Type: datum.Float8},    // in milliseconds
		{Name: "max_exec_time", Type: datum.Float8},     // in milliseconds
		{Name: "rows", Type: datum.Int8},                // rows that all calls have returned or changed
		{Name: "partitions", Type: datum.Int8},          // partitions that all calls have visited
		{Name: "rounds", Type: datum.Int8},              // round trips of all calls, without `COMMIT` and `FETCH`
		{Name: "role", Type: datum.Text},                // the role that ran it; NULL if it has been dropped
		{Name: "database", Type: datum.Text},            // its database
		{Name: "queryid", Type: datum.Int8},             // fingerprint of the text, which is the same on all nodes
		{Name: "rows_read", Type: datum.Int8},           // rows that all calls have examined, also in routines
		{Name: "rows_read_per_row", Type: datum.Float8}, // `rows_read` divided by `rows`, or by `calls` if that is larger
	}},
	// One row per violation of a region requirement, and per kind of data that is stored in all regions although its
	// table requires one. A table is listed only for `pg_monitor` and for roles that may read it.
	"residency": {Kind: ResidencyTable, Schema: VirtualSchema, Name: "residency", Columns: []VirtualColumn{
		{Name: "kind", Type: datum.Text},       // `violation`, `global`, or `unknown` if a partition did not respond
		{Name: "subject", Type: datum.Text},    // `replicas`, `rows`, `directory` or `index`
		{Name: "schema", Type: datum.Text},     // the table's schema
		{Name: "table_name", Type: datum.Text}, // NULL for replicas
		{Name: "region", Type: datum.Text},     // the required region; NULL if a column names it
		{Name: "partition", Type: datum.Int4},  // the partition concerned
		{Name: "objects", Type: datum.Int8},    // its misplaced rows; NULL unless the role may read the table
		{Name: "detail", Type: datum.Text},     // the reason, or the columns that are stored in all regions
	}},
	// Why the transactions of `ssmr.locality` used several partitions, most frequent first. There is one row per
	// statement, table and cause. An access crosses if it leaves the partition that served most of its transaction's
	// rows.
	"crossings": {Kind: CrossingsTable, Schema: VirtualSchema, Name: "crossings", Columns: []VirtualColumn{
		{Name: "query", Type: datum.Text},      // as in `ssmr.statements`; `COMMIT` for deferred constraints
		{Name: "table_name", Type: datum.Text}, // the table that was accessed
		// `row` for a key, `search` for a range or a local index, `index` for a global index entry, or `foreign key`
		{Name: "cause", Type: datum.Text},
		{Name: "name", Type: datum.Text},                 // the index or foreign key; NULL for other causes
		{Name: "transactions", Type: datum.Int8},         // transactions that ran the statement
		{Name: "crossings", Type: datum.Int8},            // those in which this access crossed
		{Name: "raft_group_crossings", Type: datum.Int8}, // those in which it also left the Raft group
		{Name: "schema", Type: datum.Text},               // the table's schema
		{Name: "role", Type: datum.Text},                 // the role that ran it; NULL if it has been dropped
	}},
	// One row, which tells how many of the current database's transactions of the last five minutes stayed in one
	// partition. Global index entries and foreign key checks count, but a partition that is only part of a snapshot
	// does not.
	//
	// Each node samples up to 1,000 transactions per second, or fewer if it has less than two cores. The figures restart
	// after `pg_stat_statements_reset()`, and when a table that more than 2 % of the transactions use is altered or truncated.
	"locality": {Kind: LocalityTable, Schema: VirtualSchema, Name: "locality", Columns: []VirtualColumn{
		{Name: "transactions", Type: datum.Int8},              // committed transactions that accessed a table, on all reachable nodes
		{Name: "single_partition", Type: datum.Float8},        // share that used one partition, from 0 to 1; NULL without transactions
		{Name: "single_raft_group", Type: datum.Float8},       // share that used one Raft group
		{Name: "samples", Type: datum.Int8},                   // samples behind these figures
		{Name: "since", Type: datum.TimestampTZ},              // time of the oldest sample
		{Name: "write_transactions", Type: datum.Int8},        // transactions that inserted, updated or deleted
		{Name: "single_partition_reads", Type: datum.Float8},  // share of the other transactions that used one partition
		{Name: "single_partition_writes", Type: datum.Float8}, // share of the writes that used one partition
		{Name: "read_round_trips", Type: datum.Float8},        // estimated mean, from a node that leads none of the partitions
		{Name: "write_round_trips", Type: datum.Float8},       // the same for writes
		{Name: "skew", Type: datum.Float8},                    // load of the busiest partition, divided by the mean
	}},
	// Event counters of each reachable node since it started. Those named `transactions_one_*` and
	// `transactions_several_*` follow the rules of `ssmr.locality`, whereas `commands_*` count attempts to write or
	// commit.
	"counters": {Kind: CountersTable, Schema: VirtualSchema, Name: "counters", Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text},  // the node's name
		{Name: "name", Type: datum.Text},  // the counter's name
		{Name: "value", Type: datum.Int8}, // its value
	}},
}

// VirtualTables returns the names of the tables in schema ssmr, in ascending order.
func VirtualTables() []string { return slices.Sorted(maps.Keys(virtualTables)) }

// LookupVirtual returns the table with the given name in schema ssmr, or nil if there is none.
func LookupVirtual(name string) *VirtualTable { return virtualTables[name] }
