package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Insert creates objects. Rows are computed and checked at the coordinator
// (Build), because the key decides where each goes.
type Insert struct {
	Table *catalog.Table
	// Rows are the VALUES: for each row one expression for each column of the
	// table, over parameters. nil means the sequence's next value for a serial
	// column and NULL for any other.
	Rows [][]expr.Expr
	// Source produces the rows of INSERT ... SELECT; Rows then has one element,
	// whose expressions are over the source's row.
	Source Stage
	// Security holds what row level security demands of the rows; without ON CONFLICT, also what views do.
	Security []command.RowCheck
	// Conflict says what happens to a row whose key exists.
	Conflict command.OnConflict
	// Arbiters are the unique indexes that Conflict is about, in place of the primary key; with DO NOTHING
	// and AnyKey it is about all of them.
	Arbiters []*catalog.Index
	AnyKey   bool
	// Program holds Set and ConflictFilter of DO UPDATE, and Project of RETURNING.
	Program Program
	// Updates is set, and Program has no Set, where DO UPDATE may give objects other keys, or partitions cannot compute
	// what it sets.
	Updates *Upsert
	// Returning says that Program.Project makes the result's rows.
	Returning bool

	rules   rowRules
	newKeys bool
}

// Arbitrates reports whether Conflict is about an index.
func (n *Insert) Arbitrates(x *catalog.Index) bool {
	return x.Unique && (n.AnyKey || slices.ContainsFunc(n.Arbiters, func(a *catalog.Index) bool { return a.OID == x.OID }))
}

// Created is a row that Insert.Build has made.
type Created struct {
	ID     object.ID
	Row    []byte        // as datum.AppendRow, for command.Target
	Values []datum.Datum // one for each column of the table, for placement policies
	Serial bool          // the key has a value of a sequence: it is new, as a rule
}

// Modify updates or deletes objects where they live.
type Modify struct {
	Kind      command.WriteKind // command.Update or command.Delete
	Table     *catalog.Table
	Access    *Access
	Program   Program // Filter, Set, and Project of RETURNING
	Returning bool
}

// Move moves objects to another partition.
type Move struct {
	Table  *catalog.Table
	Access *Access
	// Program holds the filter. Project is the columns of the primary key, in key
	// order (see KeyOf); where Partition is nil, all of Table.Columns, for the
	// policy.
	Program Program
	// Partition is where to, an integer over parameters; nil means to where the
	// table's policy wants each object.
	Partition expr.Expr
	// Pin is Pin or Unpin with a Partition, KeepPins or Unpin without.
	Pin catalog.PinMode
	// Groups says that the groups of what is found are moved. Project is the group's columns then, where
	// there is a Partition. Others find groups in the other tables that have them.
	Groups bool
	Others []*Move
}

// GroupOf is the id of the group with the given values, in the order of the key.
func GroupOf(t *catalog.Table, values []datum.Datum) (object.ID, error) {
	var key []byte
	for i := range t.Placement.Group.Columns {
		var err error
		if key, err = datum.AppendKey(key, values[i], t.Columns[t.PrimaryKey[i]].Type); err != nil {
			return "", err
		}
	}
	return object.NewID(t.Placement.Group.ID, key), nil
}

// Serial gives the next value of the sequence of a column of the table.
type Serial func(column int) (int64, error)

// KeyOf is the id of the object with the given key: its values in key order.
func KeyOf(t *catalog.Table, key []datum.Datum) (object.ID, error) {
	var room [64]byte
	b := appendTable(room[:0], t.ID)
	for i, c := range t.PrimaryKey {
		var err error
		if b, err = datum.AppendKey(b, key[i], t.Columns[c].Type); err != nil {
			return "", err
		}
	}
	return object.ID(b), nil
}

// KeyText is the key of an object as people write it; empty where the id has none.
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
	return strings.Join(texts, ", ")
}

// KeyOrHex is KeyText, or the key's bytes where they are no whole key.
func KeyOrHex(t *catalog.Table, id object.ID) string {
	if key := KeyText(t, id); key != "" {
		return key
	}
	return fmt.Sprintf("%x", id.Key())
}

// maxKeyBytes bounds a primary key, and that of an entry in a global index. Stores, the directory, locks and caches keep
// keys in memory, many times over.
const maxKeyBytes = 16 << 10

// CheckKey refuses the id of a new object, of a table or an index, whose key is too long.
func CheckKey(id object.ID, of string) error {
	if size := len(id.Key()); size > maxKeyBytes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "index row size %d exceeds maximum %d for \"%s\"", size, maxKeyBytes, of).
			WithHint("Consider an index of a hash of the value, such as md5().")
	}
	return nil
}
