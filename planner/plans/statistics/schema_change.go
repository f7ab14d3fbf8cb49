package statistics

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// DefaultDistinct is the number of distinct values that is assumed for a column or expression without statistics.
const DefaultDistinct = 200

// setDescriptor records the table descriptor that the statistics belong to.
func (s *Table) setDescriptor(t *catalog.Table) {
	s.ID, s.Schema = t.ID, t.Version
	for i := range t.Columns {
		c := &s.Columns[i]
		c.Name, c.Type = t.Columns[i].Name, t.Columns[i].Type.OID
		c.Unknown = c.Unknown || t.Columns[i].Dropped
	}
}

func (s *Table) matchesDescriptor(t *catalog.Table) bool {
	return s.ID == t.ID && s.Schema == t.Version && len(s.Columns) == len(t.Columns)
}

// isAheadOf reports whether the sample used a later descriptor than t.
func (s *Table) isAheadOf(t *catalog.Table) bool {
	return s.ID > t.ID || s.ID == t.ID && s.Schema > t.Version
}

// wasTruncated reports whether t has lost the sampled rows. A refreshed materialized view usually has similar ones.
func (s *Table) wasTruncated(t *catalog.Table) bool {
	return s.ID != t.ID && s.Rewrites == t.Rewrites && t.View == nil
}

// sourceOf returns the index of the statistics for column i of t, or -1 if the column is new or dropped, or has changed its
// type. Columns are matched by position, or by name if a table rewrite has changed the table's ID.
func (s *Table) sourceOf(t *catalog.Table, i int) int {
	c := &t.Columns[i]
	if s.ID != t.ID {
		i = slices.IndexFunc(s.Columns, func(o Column) bool { return o.Name == c.Name })
	}
	if c.Dropped || i < 0 || i >= len(s.Columns) || s.Columns[i].Unknown || s.Columns[i].Type != c.Type.OID {
		return -1
	}
	return i
}

// describes reports whether the sample has all columns of t, and the table has not been rewritten since.
func (s *Table) describes(t *catalog.Table) bool {
	for i := range t.Columns {
		if !t.Columns[i].Dropped && s.sourceOf(t, i) < 0 {
			return false
		}
	}
	return s.ID == t.ID
}

// hasStrayValues reports whether a schema change since the sample has removed sampled values from the table.
func (s *Table) hasStrayValues(t *catalog.Table) bool {
	if s.matchesDescriptor(t) || s.isAheadOf(t) {
		return false
	}
	stray := 0
	for i := range s.Columns {
		if !s.Columns[i].Unknown {
			stray++
		}
	}
	for i := range t.Columns {
		if s.sourceOf(t, i) >= 0 {
			stray--
		}
	}
	return stray > 0 || s.wasTruncated(t)
}

// adaptTo returns a copy of the statistics for another descriptor of the same table, or nil if the table was truncated. Columns
// without a source are marked Unknown.
func (s *Table) adaptTo(t *catalog.Table) *Table {
	if s.wasTruncated(t) {
		return nil
	}
	out := &Table{Count: s.Count, Bytes: s.Bytes, Columns: make([]Column, len(t.Columns))}
	if s.Taken != 0 {
		out.Taken, out.Rewrites = s.Taken, t.Rewrites
	}
	out.Rows = make([][]datum.Datum, min(len(s.Rows), maxRowBytes/int(memoryBytes(datum.Null))/len(t.Columns)))
	for n := range out.Rows {
		out.Rows[n] = make([]datum.Datum, len(t.Columns))
	}
	for i := range t.Columns {
		was := s.sourceOf(t, i)
		if was < 0 {
			out.Columns[i] = Column{Unknown: true, Distinct: min(s.Count, DefaultDistinct)}
			continue
		}
		out.Columns[i] = s.Columns[was]
		for n, row := range out.Rows {
			row[i] = s.Rows[n*len(s.Rows)/len(out.Rows)][was]
		}
	}
	out.setDescriptor(t)
	return out
}
