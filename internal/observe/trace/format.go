package trace

import (
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
)

// Version is the version of the trace format that a Recorder writes. A Reader also accepts all versions from MinVersion
// on. Version 1 has no index entries, foreign key checks or partitions of accesses.
const (
	MinVersion = 1
	Version    = 2
)

// Line is one line of a trace. Exactly one of the first five fields is set.
type Line struct {
	Trace      *Header        `json:"trace,omitempty"`
	Partitions []Partition    `json:"partitions,omitempty"`
	Table      *Table         `json:"table,omitempty"`
	Touches    []AccessRecord `json:"touches,omitempty"`
	Dropped    int64          `json:"dropped,omitempty"` // number of commands that were not recorded

	// At and More are set only together with Touches. At is the time of the command.
	At   time.Time `json:"at,omitzero"`
	More int       `json:"more,omitempty"` // number of accesses omitted from this line
}

// Header is the first line of a recording.
type Header struct {
	Version int       `json:"version"`
	Node    string    `json:"node,omitempty"`
	At      time.Time `json:"at,omitzero"`
	Region  string    `json:"region,omitempty"` // of the node
}

// Partition holds the operator's settings for a partition.
type Partition struct {
	ID        uint32            `json:"id"`
	Labels    map[string]string `json:"labels,omitempty"`
	Closed    bool              `json:"closed,omitempty"`
	RaftGroup uint32            `json:"raft_group,omitempty"`
	// Slots is a bitmap of the partition's hash slots. Slot n is bit n%8 of byte n/8.
	Slots []byte `json:"slots,omitempty"`
}

// Table describes a table. Later lines refer to it by its id.
type Table struct {
	ID        uint32            `json:"id"`
	Schema    string            `json:"schema,omitempty"`
	Name      string            `json:"name"`
	Columns   []Column          `json:"columns"`
	Key       []string          `json:"key"` // names of the columns under which rows are stored
	Placement Placement         `json:"placement"`
	Require   map[string]string `json:"require,omitempty"`
	// OID identifies the table in foreign keys. Unlike ID, it does not change when the table is rewritten.
	OID         uint32             `json:"oid,omitempty"`
	Indexes     []Index            `json:"indexes,omitempty"` // global indexes only
	ForeignKeys []ForeignKey       `json:"foreign_keys,omitempty"`
	Budget      catalog.MoveBudget `json:"budget,omitzero"`
}

// Index describes a global index.
type Index struct {
	Name    string   `json:"name"`
	Columns []string `json:"columns,omitempty"` // nil if a key is an expression
	Unique  bool     `json:"unique,omitempty"`
	// Primary means that the index enforces the primary key, because the rows are stored under another key.
	Primary bool `json:"primary,omitempty"`
}

// ForeignKey describes a foreign key. The trace describes the parent table first, unless the references form a cycle.
type ForeignKey struct {
	Name          string   `json:"name"`
	Columns       []string `json:"columns"`
	Parent        uint32   `json:"parent"` // a Table.OID
	ParentColumns []string `json:"parent_columns"`
}

// Column is a column of a table. A dropped column has no name.
type Column struct {
	Name    string `json:"name"`
	Type    string `json:"type"`
	TypeOID uint32 `json:"type_oid,omitempty"`
}

// Placement describes a table's placement policy.
type Placement struct {
	Policy  string            `json:"policy"`
	Options map[string]string `json:"options,omitempty"`
	Program bool              `json:"program,omitempty"` // the policy is a plugin
	// Static is true if objects are placed by hashing the key columns listed in Columns, or the whole key if
	// Columns is empty.
	Static  bool     `json:"static,omitempty"`
	Columns []string `json:"columns,omitempty"`
	// Slot is the hash slot of all rows and index entries if the table has the policy auto.
	Slot *uint16 `json:"slot,omitempty"`
	// Group holds the leading key columns that identify a placement group, if the table uses them. Tables with the
	// same GroupName share their placement groups.
	Group     []string `json:"group,omitempty"`
	GroupName string   `json:"group_name,omitempty"`
	// Follow is the foreign key along which the rows join the placement groups of their parents.
	Follow     string `json:"follow,omitempty"`
	Replicated bool   `json:"replicated,omitempty"`
	// LocalToGroup means that generated primary keys have their index entries in the partitions of their rows.
	LocalToGroup bool `json:"local_to_group,omitempty"`
}

// AccessRecord is the stored form of an Access: an object, key range or index entry that a command read or wrote.
type AccessRecord struct {
	Table uint32     `json:"table"`
	Kind  AccessKind `json:"kind"`
	// Key holds the primary key values of a single object. It is nil for a range access, in which case Range holds
	// the key prefix.
	Key    []string           `json:"key,omitempty"`
	Range  []string           `json:"range,omitempty"`
	Values []*string          `json:"values,omitempty"` // column values of a create; nil is NULL
	Set    map[string]*string `json:"set,omitempty"`    // new values of an update, by column name
	Bytes  int64              `json:"bytes,omitempty"`  // approximate row size of a create
	// Index is set for an access to entries of a global index. Key is then nil. If the entries are stored in a placement
	// group, Range holds the group's key. Otherwise Slot is their hash slot, or for a table with the policy auto the
	// slot that they would have after spreading it.
	Index string `json:"index,omitempty"`
	Slot  uint16 `json:"slot,omitempty"`
	// Known holds, by column name, further values that the row has or that a search requires.
	Known map[string]string `json:"known,omitempty"`
	// ForeignKey means that the check or action of a foreign key made the access.
	ForeignKey bool `json:"foreign_key,omitempty"`
	// Partition is the partition that served the access. All means that all partitions were asked.
	Partition uint32 `json:"partition,omitempty"`
	All       bool   `json:"all,omitempty"`
}

// AccessKind is the operation that an access performed.
type AccessKind uint8

// The kinds of access.
const (
	Read AccessKind = iota
	Create
	Update
	Delete
)

var kinds = [...]string{Read: "read", Create: "create", Update: "update", Delete: "delete"}

// String returns the kind's name.
func (k AccessKind) String() string {
	if int(k) < len(kinds) {
		return kinds[k]
	}
	return "unknown"
}

// MarshalText encodes the kind as its name.
func (k AccessKind) MarshalText() ([]byte, error) {
	if int(k) >= len(kinds) {
		return nil, fmt.Errorf("trace: invalid access kind %d", k)
	}
	return []byte(kinds[k]), nil
}

// UnmarshalText parses a kind's name.
func (k *AccessKind) UnmarshalText(text []byte) error {
	for i, name := range kinds {
		if name == string(text) {
			*k = AccessKind(i)
			return nil
		}
	}
	return fmt.Errorf("trace: invalid access kind %q", text)
}
