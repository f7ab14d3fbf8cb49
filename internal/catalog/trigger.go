package catalog

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
)

// Trigger describes a trigger of a table or view. It is a part of the table's descriptor, so a statement that was
// planned before the trigger existed is rejected and cannot skip it. Partitions ignore triggers.
type Trigger struct {
	Name string `json:"name"`
	// Number identifies the trigger within its table, also after a rename. It is less than MaxTriggers.
	Number int `json:"number"`
	// Function is the user-defined trigger function. It is 0 if Builtin is set.
	Function object.OID     `json:"function"`
	Builtin  BuiltinTrigger `json:"builtin,omitempty"`
	Args     []string       `json:"args,omitempty"`
	Timing   TriggerTiming  `json:"timing"`
	Events   TriggerEvents  `json:"events"`
	Row      bool           `json:"row,omitempty"`     // FOR EACH ROW
	Columns  []int          `json:"columns,omitempty"` // UPDATE OF, as indexes into Table.Columns
	// When is the WHEN condition, or nil. Its columns are numbered by TriggerSlot.
	When *StoredExpr `json:"when,omitempty"`
	// OldTable and NewTable are the names of the transition tables, or empty.
	OldTable string      `json:"old_table,omitempty"`
	NewTable string      `json:"new_table,omitempty"`
	Mode     TriggerMode `json:"mode"`

	Constraint bool       `json:"constraint,omitempty"`
	Deferrable bool       `json:"deferrable,omitempty"`
	Deferred   bool       `json:"deferred,omitempty"`
	From       object.OID `json:"from,omitempty"` // the FROM clause of a constraint trigger

	// Dependencies lists Function or the extension of Builtin, From and the objects that When refers to. See Table.Dependencies.
	Dependencies []object.OID `json:"dependencies,omitempty"`
}

// BuiltinTrigger is the name of a trigger function that comes with ssmr.
type BuiltinTrigger string

// The built-in trigger functions. ModDateTime belongs to the extension of the same name.
const (
	SuppressRedundantUpdates BuiltinTrigger = "suppress_redundant_updates_trigger"
	UpdateVector             BuiltinTrigger = "tsvector_update_trigger"
	UpdateVectorByColumn     BuiltinTrigger = "tsvector_update_trigger_column"
	ModDateTime              BuiltinTrigger = "moddatetime"
)

// BuiltinTriggerSchema returns the schema of a built-in trigger function. It returns 0 if there is no such function, or if
// its extension is not installed.
func (s *Snapshot) BuiltinTriggerSchema(name BuiltinTrigger) object.OID {
	switch name {
	case SuppressRedundantUpdates, UpdateVector, UpdateVectorByColumn:
		return CatalogSchema
	case ModDateTime:
		if d := s.Extension(string(name)); d != nil {
			return d.Schema
		}
	}
	return 0
}

// MaxTriggers is the maximum number of triggers on one table.
const MaxTriggers = 500

// TriggerTiming says when a trigger fires, in the words of SQL.
type TriggerTiming string

// The timings of triggers.
const (
	BeforeTrigger    TriggerTiming = "BEFORE"
	AfterTrigger     TriggerTiming = "AFTER"
	InsteadOfTrigger TriggerTiming = "INSTEAD OF"
)

// TriggerEvents is a set of operations. The bits are those of pg_trigger.tgtype.
type TriggerEvents uint8

// The operations that fire triggers.
const (
	InsertEvent   TriggerEvents = 1 << 2
	DeleteEvent   TriggerEvents = 1 << 3
	UpdateEvent   TriggerEvents = 1 << 4
	TruncateEvent TriggerEvents = 1 << 5
)

// Each returns the operations in the set, in the order in which PostgreSQL prints them.
func (e TriggerEvents) Each() []TriggerEvents {
	return slices.DeleteFunc([]TriggerEvents{InsertEvent, DeleteEvent, UpdateEvent, TruncateEvent}, func(one TriggerEvents) bool { return e&one == 0 })
}

// String returns the keyword of a single operation.
func (e TriggerEvents) String() string {
	switch e {
	case InsertEvent:
		return "INSERT"
	case DeleteEvent:
		return "DELETE"
	case UpdateEvent:
		return "UPDATE"
	case TruncateEvent:
		return "TRUNCATE"
	}
	return ""
}

// TriggerMode says under which session_replication_role a trigger fires. The values are those of pg_trigger.tgenabled.
type TriggerMode string

// The modes that ALTER TABLE ... ENABLE and DISABLE TRIGGER set.
const (
	OriginTrigger   TriggerMode = "O"
	ReplicaTrigger  TriggerMode = "R"
	AlwaysTrigger   TriggerMode = "A"
	DisabledTrigger TriggerMode = "D"
)

// Fires reports whether a trigger in this mode fires. replica is true under session_replication_role = replica.
func (m TriggerMode) Fires(replica bool) bool {
	return m == AlwaysTrigger || m == OriginTrigger && !replica || m == ReplicaTrigger && replica
}

// Level returns ROW or STATEMENT.
func (g *Trigger) Level() string {
	if g.Row {
		return "ROW"
	}
	return "STATEMENT"
}

// WholeRow is the column number that stands for all of OLD or NEW in TriggerSlot.
const WholeRow = -1

// TriggerSlot returns the index by which a WHEN condition refers to a column of OLD or NEW. The two rows are
// interleaved, so adding a column to the table changes no index.
func TriggerSlot(column int, isNew bool) int {
	if isNew {
		return 2*column + 3
	}
	return 2*column + 2
}

// TriggerColumn is the inverse of TriggerSlot.
func TriggerColumn(slot int) (column int, isNew bool) { return slot/2 - 1, slot%2 == 1 }

// Trigger returns the position of the named trigger in t.Triggers, or the position at which to insert it.
func (t *Table) Trigger(name string) (at int, found bool) {
	return slices.BinarySearchFunc(t.Triggers, name, func(g Trigger, name string) int { return strings.Compare(g.Name, name) })
}

// HasTriggers reports whether one of the operations has a trigger that is not disabled.
func (t *Table) HasTriggers(events TriggerEvents) bool {
	for i := range t.Triggers {
		if g := &t.Triggers[i]; g.Events&events != 0 && g.Mode != DisabledTrigger {
			return true
		}
	}
	return false
}

// HasRowTriggers is like HasTriggers, but considers only row triggers with the given timing.
func (t *Table) HasRowTriggers(timing TriggerTiming, events TriggerEvents) bool {
	for i := range t.Triggers {
		if g := &t.Triggers[i]; g.Row && g.Timing == timing && g.Events&events != 0 && g.Mode != DisabledTrigger {
			return true
		}
	}
	return false
}
