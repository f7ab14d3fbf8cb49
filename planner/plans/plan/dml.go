package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// Insert creates objects. The coordinator computes and checks the rows (see Build), because each row's key
// determines its partition.
type Insert struct {
	Table *catalog.Table
	// Rows is the VALUES list. Each row has one expression over parameters for each column of the table. A nil
	// expression means the next sequence value for a serial column and NULL for any other column.
	Rows [][]expr.Expr
	// Order lists all columns in the order in which a row's values are computed. If it is nil, that is the table's order.
	Order []int
	// Source produces the rows of INSERT ... SELECT. Rows then has one element, whose expressions refer to the
	// source row.
	Source Stage
	// KeepsOrphans lets the rewrite of a following table copy rows whose parents do not exist.
	KeepsOrphans bool
	// Security holds the row security checks for new rows. Without ON CONFLICT, it also holds the check options of
	// views.
	Security []command.RowCheck
	// CheckOptions holds the check options of views if there is an ON CONFLICT clause and the coordinator evaluates them. They
	// apply only to the rows that are inserted. The plan must then run in a transaction.
	CheckOptions []command.RowCheck
	// Conflict is the action for a row whose key already exists.
	Conflict command.OnConflict
	// Arbiters are the unique indexes that the ON CONFLICT target selects. The Conflict action applies to them
	// instead of the primary key. AnyKey is set for DO NOTHING without a conflict target, in which case the action
	// applies to the primary key and all unique indexes.
	Arbiters []*catalog.Index
	AnyKey   bool
	// Program holds the pushed-down expressions: Program.Set and Program.ConflictFilter for DO UPDATE, and
	// Program.Project for RETURNING.
	Program PushdownExpr
	// Updates is set if DO UPDATE may change an object's key or if partitions cannot compute its assignments.
	// Program then has no Set.
	Updates *Upsert
	// Returning means that PushdownExpr.Project produces the result rows.
	Returning bool
	// RowByRow means that each row must be written before the next one is computed, because ON CONFLICT or RETURNING uses
	// session state such as currval. The plan must then run in a transaction.
	RowByRow bool
	// AfterRow needs RowByRow. Its expressions read a result row, and their values are appended to that row.
	AfterRow []expr.Expr
	// Domains has the domains that the new values have already. It is optional, and must be set before DecodeRules.
	Domains checked.Row
	// Tree is set if Table is divided. Each row is then inserted by the result of ForSubtable.
	Tree *subtable.Node
	// Tenants confines the subtables of Tree.
	Tenants SubtableTenants
	// Named is the table that the statement names, if Table is one of its subtables.
	Named *catalog.Table

	rules   rowRules
	newKeys bool
}

// IsArbiter reports whether the ON CONFLICT clause applies to index x.
func (n *Insert) IsArbiter(x *catalog.Index) bool {
	return (x.Unique || x.IsExclusion()) && (n.AnyKey || slices.ContainsFunc(n.Arbiters, func(a *catalog.Index) bool { return a.OID == x.OID }))
}

// InsertedRow is a row that Insert.Build has computed.
type InsertedRow struct {
	ID     object.ID
	Row    []byte        // encoded by datum.AppendRow, for command.Target
	Values []datum.Datum // one for each column of the table, for placement policies
	Serial bool          // the key contains a sequence value, so it is usually new
}

// Modify is an UPDATE or DELETE that is pushed down to the partitions that hold the objects.
type Modify struct {
	Kind      command.WriteKind // command.Update or command.Delete
	Table     *catalog.Table
	Access    *Access
	Program   PushdownExpr // Filter, Set, and Project of RETURNING
	Returning bool
	Assigned  []int // see ModifyRows.Assigned
	// TriggersInlined means that Program.Set includes the effect of the table's triggers, so they must not be fired.
	TriggersInlined bool
}

// Move moves objects to another partition.
type Move struct {
	Table  *catalog.Table
	Access *Access
	// Program holds the filter. It projects the primary key columns in key order (see KeyOf). If Partition is nil,
	// it projects all of Table.Columns for the placement policy instead.
	Program PushdownExpr
	// Partition is the destination, as an integer expression over parameters. If it is nil, the table's placement
	// policy chooses a destination for each object.
	Partition expr.Expr
	// Node is set instead of Partition to give one placement group a node. Program then projects the group's columns.
	Node object.NodeID
	// Limits is set instead of both for LIMIT GROUP, which moves nothing. Program then projects the group's columns too.
	Limits *catalog.LimitChange
	// Pin is catalog.Pin or catalog.Unpin if Partition is set, and catalog.KeepPins or catalog.Unpin otherwise.
	Pin catalog.PinMode
	// Groups means that the placement groups of the matching rows are moved. If Partition is also set, Program
	// projects the group's columns. The Others field holds one Move for each further table that shares the placement
	// groups and is searched for matching rows.
	Groups bool
	Others []*Move
}

// PlacementGroupID returns the id of the placement group with the given column values, which are in key order.
func PlacementGroupID(t *catalog.Table, values []datum.Datum) (object.ID, error) {
	var key []byte
	for i := range t.Placement.Group.Columns {
		var err error
		if key, err = datum.AppendKey(key, values[i], t.Columns[t.PrimaryKey[i]].Type); err != nil {
			return "", err
		}
	}
	return object.NewID(t.Placement.Group.ID, key), nil
}

// NextSerialFunc returns the next sequence value for a serial column of the table.
type NextSerialFunc func(column int) (int64, error)

// KeyOf returns the id of the object with the given primary key values, which are in key order.
func KeyOf(t *catalog.Table, key []datum.Datum) (object.ID, error) {
	var buf [64]byte
	b := appendTable(buf[:0], t.ID)
	for i, c := range t.PrimaryKey {
		var err error
		if b, err = datum.AppendKey(b, key[i], t.Columns[c].Type); err != nil {
			return "", err
		}
	}
	return object.ID(b), nil
}

// KeyText formats an object's primary key for display. It returns "" if id does not contain a complete key.
func KeyText(t *catalog.Table, id object.ID) string {
	types := t.KeyTypes()
	key, err := datum.DecodeKey([]byte(id.Key()), types)
	if err != nil {
		return ""
	}
	texts := make([]string, len(key))
	for i, v := range key {
		texts[i] = expr.Format(expr.NewConst(v, types[i]))
	}
	return strings.Join(texts[len(texts)-len(t.OwnKey()):], ", ")
}

// KeyOrHex is like KeyText, but formats an incomplete key in hexadecimal.
func KeyOrHex(t *catalog.Table, id object.ID) string {
	if key := KeyText(t, id); key != "" {
		return key
	}
	return fmt.Sprintf("%x", id.Key())
}

// maxKeyBytes limits the size of a primary key or global index key. Stores, the directory, lock tables and caches
// all keep copies of keys in memory.
const maxKeyBytes = 16 << 10

// CheckKeyLength fails if the key of a new row or index entry is too long. The second argument is the table or index
// name to use in the error.
func CheckKeyLength(id object.ID, of string) error {
	if size := len(id.Key()); size > maxKeyBytes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "index row size %d exceeds maximum %d for \"%s\"", size, maxKeyBytes, of).
			WithHint("Consider an index of a hash of the value, such as md5().")
	}
	return nil
}
