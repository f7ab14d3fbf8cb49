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
		s.Columns[i].Name, s.Columns[i].Type = t.Columns[i].Name, t.Columns[i].Type.OID
	}
}

func (s *Table) matchesDescriptor(t *catalog.Table) bool {
	return s.ID == t.ID && s.Schema == t.Version
}

// adaptTo returns a copy of the statistics for another descriptor of the same table. Columns are matched by
// position, or by name if a table rewrite has changed the table's ID. Columns that are new or have changed type are
// marked Unknown.
func (s *Table) adaptTo(t *catalog.Table) *Table {
	out := &Table{Count: s.Count, Columns: make([]Column, len(t.Columns))}
	out.Rows = make([][]datum.Datum, min(len(s.Rows), maxRowBytes/int(memoryBytes(datum.Null))/len(t.Columns)))
	for n := range out.Rows {
		out.Rows[n] = make([]datum.Datum, len(t.Columns))
	}
	for i := range t.Columns {
		c, was := &t.Columns[i], i
		if s.ID != t.ID {
			was = slices.IndexFunc(s.Columns, func(o Column) bool { return o.Name == c.Name })
		}
		if was < 0 || was >= len(s.Columns) || s.Columns[was].Type != c.Type.OID {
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
