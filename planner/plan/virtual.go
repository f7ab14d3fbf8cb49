package plan

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
)

// VirtualKind names a table in schema ssmr.
type VirtualKind uint8

// The tables in schema ssmr.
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
	StatementsTable
	// CatalogRelation is any of pg_catalog or information_schema (see package pgcatalog).
	CatalogRelation
	// SequenceRelation is a sequence (see SequenceTable).
	SequenceRelation
)

// SequenceTable is a sequence as SELECT reads it: one row that tells where it stands.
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
		{Name: "address", Type: datum.Text},        // of the cluster port
		{Name: "alive", Type: datum.Bool},          // as seen from the node that answers
		{Name: "self", Type: datum.Bool},           // whether this is the node that answers
		{Name: "replicas", Type: datum.Int4},       // partitions that it holds a replica of
		{Name: "leads", Type: datum.Int4},          // partitions that it leads
		{Name: "leads_oracle", Type: datum.Bool},   //
		{Name: "version", Type: datum.Text},        // of ssmr
		{Name: "started", Type: datum.TimestampTZ}, // NULL where unknown
	}},
	"partitions": {Kind: PartitionsTable, Schema: VirtualSchema, Name: "partitions", Columns: []VirtualColumn{
		{Name: "partition", Type: datum.Int4},
		{Name: "leader", Type: datum.Text},        // NULL during an election
		{Name: "replicas", Type: datum.TextArray}, // names of nodes
		{Name: "slots", Type: datum.Int4},         // slots of the static placement that it owns
		{Name: "objects", Type: datum.Int8},       // NULL where the leader could not be asked
		{Name: "bytes", Type: datum.Int8},
		{Name: "commands_per_second", Type: datum.Float8},
		{Name: "applied", Type: datum.Int8},   // index of the last log entry that its leader applied
		{Name: "labels", Type: datum.Text},    // "disk=ssd, region=eu"; NULL: none
		{Name: "capacity", Type: datum.Int8},  // in bytes; NULL: no bound
		{Name: "accepting", Type: datum.Bool}, // objects that are new, or move
		{Name: "raft_group", Type: datum.Int4},
	}},
	"tables": {Kind: TablesTable, Schema: VirtualSchema, Name: "tables", Columns: []VirtualColumn{
		{Name: "name", Type: datum.Text},
		{Name: "id", Type: datum.Int8},
		{Name: "version", Type: datum.Int8}, // of the schema
		{Name: "columns", Type: datum.Int4}, // without hidden and dropped ones
		{Name: "key", Type: datum.TextArray},
		{Name: "placement", Type: datum.Text}, // the policy's name
		{Name: "options", Type: datum.JSONB},
		{Name: "static", Type: datum.Bool},  // home follows from the key alone
		{Name: "objects", Type: datum.Int8}, // NULL where a leader could not be asked
		{Name: "bytes", Type: datum.Int8},
		{Name: "schema", Type: datum.Text},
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
		{Name: "schema", Type: datum.Text}, // of the table
	}},
	"policies": {Kind: PoliciesTable, Schema: VirtualSchema, Name: "policies", Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text}, // that the row is about: each runs its own copy
		{Name: "name", Type: datum.Text},
		{Name: "kind", Type: datum.Text}, // builtin, plugin
		{Name: "static", Type: datum.Bool},
		{Name: "tables", Type: datum.Int4},  // tables that use it
		{Name: "program", Type: datum.Text}, // NULL where it is built in
		{Name: "version", Type: datum.Text}, // as the policy says itself
		{Name: "sha256", Type: datum.Text},  // of the program, hexadecimal
		{Name: "state", Type: datum.Text},   // ready, starting, failed
		{Name: "error", Type: datum.Text},
		{Name: "pid", Type: datum.Int4}, // NULL where it does not run
		{Name: "calls", Type: datum.Int8},
		{Name: "errors", Type: datum.Int8},     // calls without an answer in time, or with a wrong one
		{Name: "fall_backs", Type: datum.Int8}, // objects that a table's fall-back has placed
		{Name: "restarts", Type: datum.Int8},
		{Name: "mean_latency", Type: datum.Float8}, // of calls, in milliseconds
		{Name: "max_latency", Type: datum.Float8},
	}},
	"jobs": {Kind: JobsTable, Schema: VirtualSchema, Name: "jobs", Columns: []VirtualColumn{
		{Name: "job", Type: datum.Text},  // CREATE INDEX, ADD CONSTRAINT
		{Name: "name", Type: datum.Text}, // of the index, or the constraint
		{Name: "table_name", Type: datum.Text},
		{Name: "schema", Type: datum.Text},
		{Name: "partitions", Type: datum.Int4},
		{Name: "partitions_done", Type: datum.Int4}, // NULL where rows are not looked at partition by partition
		{Name: "pid", Type: datum.Int4},             // of the session that waits for it; NULL: there is none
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
	"replicas": {Kind: ReplicasTable, Schema: VirtualSchema, Name: "replicas", Guarded: true, Columns: []VirtualColumn{
		{Name: "partition", Type: datum.Int4}, // 0 is the oracle
		{Name: "node", Type: datum.Text},
		{Name: "leads", Type: datum.Bool},
		{Name: "applied", Type: datum.Int8},  // index of the log that the checksum is of; NULL where the replica did not answer
		{Name: "checksum", Type: datum.Text}, // hexadecimal, of all that the replica holds, computed on demand
		{Name: "error", Type: datum.Text},    // why the replica has stopped; NULL where it has not
		{Name: "bytes", Type: datum.Int8},    // of all that the replica holds; NULL as the checksum
	}},
	"transactions": {Kind: TransactionsTable, Schema: VirtualSchema, Name: "transactions", Columns: []VirtualColumn{
		{Name: "transaction", Type: datum.Text},       // node/incarnation/sequence
		{Name: "partition", Type: datum.Int4},         // that tells of it
		{Name: "state", Type: datum.Text},             // preparing, prepared, committed, aborted, locking, waiting
		{Name: "coordinator", Type: datum.Text},       // the node that it began on
		{Name: "participants", Type: datum.Int4Array}, // NULL for a session's locks
		{Name: "age", Type: datum.Interval},           // since the partition's leader knows it; NULL where unknown
		{Name: "waits_for", Type: datum.TextArray},    // transactions
	}},
	"locks": {Kind: LocksTable, Schema: VirtualSchema, Name: "locks", Guarded: true, Columns: []VirtualColumn{
		{Name: "partition", Type: datum.Int4},
		{Name: "table_name", Type: datum.Text},
		{Name: "key", Type: datum.Text},         // of an object, or a range of keys; NULL: the whole table
		{Name: "mode", Type: datum.Text},        // shared, update, exclusive
		{Name: "transaction", Type: datum.Text}, // NULL: a statement of its own
		{Name: "granted", Type: datum.Bool},     // or waited for
		{Name: "schema", Type: datum.Text},      // of the table
	}},
	"groups": {Kind: GroupsTable, Schema: VirtualSchema, Name: "groups", Guarded: true, Columns: []VirtualColumn{
		{Name: "name", Type: datum.Text}, // of the groups, which MOVE GROUP takes
		{Name: "key", Type: datum.Text},  // the values of the group's columns
		{Name: "partition", Type: datum.Int4},
		{Name: "since", Type: datum.TimestampTZ}, // NULL where it is at the home of its key, and was never moved
		{Name: "objects", Type: datum.Int8},      // NULL where it would take too long to count them
		{Name: "bytes", Type: datum.Int8},
		{Name: "commands_per_second", Type: datum.Float8},
		{Name: "pinned", Type: datum.Bool},
		{Name: "reason", Type: datum.Text}, // why it is there, as its policy says
		{Name: "schema", Type: datum.Text},
	}},
	"statements": {Kind: StatementsTable, Schema: VirtualSchema, Name: "statements", Columns: []VirtualColumn{
		{Name: "query", Type: datum.Text},             // with $n for constants
		{Name: "calls", Type: datum.Int8},             // that have succeeded, on the node that answers
		{Name: "total_exec_time", Type: datum.Float8}, // in milliseconds
		{Name: "mean_exec_time", Type: datum.Float8},
		{Name: "max_exec_time", Type: datum.Float8},
		{Name: "rows", Type: datum.Int8},       // returned or changed, by all calls
		{Name: "partitions", Type: datum.Int8}, // that each call has asked, added up
		{Name: "rounds", Type: datum.Int8},     // added up, too
		{Name: "role", Type: datum.Text},       // NULL where it has been dropped
		{Name: "database", Type: datum.Text},
		{Name: "queryid", Type: datum.Int8}, // the same on all nodes
	}},
	"counters": {Kind: CountersTable, Schema: VirtualSchema, Name: "counters", Columns: []VirtualColumn{
		{Name: "node", Type: datum.Text},
		{Name: "name", Type: datum.Text},
		{Name: "value", Type: datum.Int8},
	}},
}

// VirtualTables are the names of the tables of schema ssmr, ascending.
func VirtualTables() []string { return slices.Sorted(maps.Keys(virtualTables)) }

// LookupVirtual looks a table of schema ssmr up; nil if there is none of that name.
func LookupVirtual(name string) *VirtualTable { return virtualTables[name] }
