package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// LockRows locks the objects that make up each row of a join and returns the rows whose locks it acquired. Input
// reads without locks, so each object is reread under its lock. If it has changed, the statement restarts.
type LockRows struct {
	Input  Stage
	Tables []LockedTable // tables with a Lock come first
	// Limit, if not nil, is the Limit stage above this one. Only as many rows as it needs are locked.
	Limit *Limit
	// Demand is as in Scan.
	Demand *Demand
	// Ordered means that the query has ORDER BY, so the client may rely on the order of the locks.
	Ordered bool
}

// LockedTable is a table whose objects LockRows reads again.
type LockedTable struct {
	// Scan applies the table's own conditions and returns the primary key followed by the other columns that the
	// query uses. If it has no Lock, its objects are reread but not locked (see Scan.Provisional).
	Scan *Scan
	// Columns maps each column of Scan to its position in the input row.
	Columns []int
	// Subtable means that only some input rows have an object of this table: those with its OID at the position TableOID. Scan
	// then has no conditions, and returns the revision after the key. The scans in Input have no locks. A table behind a
	// security barrier is locked in the same way, so that no scan locks a hidden row.
	Subtable bool
	TableOID int
}

// Supplies reports whether an input row has an object of the table.
func (t *LockedTable) Supplies(input []datum.Datum) bool {
	return !t.Subtable || input[t.TableOID].Int() == int64(t.Scan.Table.OID)
}

// HasSubtables reports whether one of the tables is a Subtable.
func (s *LockRows) HasSubtables() bool {
	return slices.ContainsFunc(s.Tables, func(t LockedTable) bool { return t.Subtable })
}

// Row extracts the columns of Scan from an input row.
func (t *LockedTable) Row(input []datum.Datum) []datum.Datum {
	row := make([]datum.Datum, len(t.Columns))
	for i, c := range t.Columns {
		row[i] = input[c]
	}
	return row
}

// NumLocked returns the number of tables that have a Lock.
func (s *LockRows) NumLocked() int {
	if i := slices.IndexFunc(s.Tables, func(t LockedTable) bool { return t.Scan.Lock == nil }); i >= 0 {
		return i
	}
	return len(s.Tables)
}

// SkipsLocked reports whether any table uses SKIP LOCKED.
func (s *LockRows) SkipsLocked() bool {
	return slices.ContainsFunc(s.Tables, func(t LockedTable) bool { return t.Scan.Lock.SkipsLocked() })
}

// Width implements Stage.
func (s *LockRows) Width() int { return s.Input.Width() }

func (*LockRows) stage() {}

// LocksFirst reports whether s is a LockRows stage, or a chain of single-input stages above one. All rows of the
// query then pass through that LockRows.
func LocksFirst(s Stage) bool {
	for {
		if _, ok := s.(*LockRows); ok {
			return true
		}
		first, second := inputs(s)
		if first == nil || second != nil {
			return false
		}
		s = first
	}
}
