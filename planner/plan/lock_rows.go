package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
)

// LockRows locks the objects that the rows of a join are made of, and passes the rows whose objects it has got. Input reads
// without locks. So each object is read again under its lock, and the statement is started over where it is not what it was.
type LockRows struct {
	Input  Stage
	Tables []LockedTable // those with a lock come first
	// Limit, if not nil, is the Limit stage above: no more rows than it needs are locked.
	Limit *Limit
}

// LockedTable is a table whose objects LockRows reads again.
type LockedTable struct {
	// Scan has the table's own conditions, and gives the primary key and then the other columns that the query uses. Without
	// a Lock its objects are only read: see Scan.Draft.
	Scan *Scan
	// Columns says where a row of the input has those of Scan.
	Columns []int
}

// Row picks the columns of Scan from a row of the input.
func (t *LockedTable) Row(input []datum.Datum) []datum.Datum {
	row := make([]datum.Datum, len(t.Columns))
	for i, c := range t.Columns {
		row[i] = input[c]
	}
	return row
}

// Locked is how many of the tables have a lock.
func (s *LockRows) Locked() int {
	if i := slices.IndexFunc(s.Tables, func(t LockedTable) bool { return t.Scan.Lock == nil }); i >= 0 {
		return i
	}
	return len(s.Tables)
}

// Skips reports whether rows are left out that others have locked.
func (s *LockRows) Skips() bool {
	return slices.ContainsFunc(s.Tables, func(t LockedTable) bool { return t.Scan.Lock.Skips() })
}

// Width implements Stage.
func (s *LockRows) Width() int { return s.Input.Width() }

func (*LockRows) stage() {}

// LocksFirst reports whether all rows of a query come from one LockRows.
func LocksFirst(s Stage) bool {
	for {
		if _, ok := s.(*LockRows); ok {
			return true
		}
		first, second := inputs(s)
		if _, attempt := s.(*Attempt); attempt || first == nil || second != nil {
			return false
		}
		s = first
	}
}
