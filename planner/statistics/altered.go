package statistics

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
)

// UnknownValues is how many different values a column, or an expression, is taken to have of which nothing is known.
const UnknownValues = 200

// describe notes which descriptor the statistics are of.
func (s *Table) describe(t *catalog.Table) {
	s.ID, s.Schema = t.ID, t.Version
	for i := range t.Columns {
		s.Columns[i].Name, s.Columns[i].Type = t.Columns[i].Name, t.Columns[i].Type.OID
	}
}

func (s *Table) describes(t *catalog.Table) bool { return s.ID == t.ID && s.Schema == t.Version }

// altered is what the statistics say of the table with another descriptor. Columns keep their places until the table is
// rewritten, which gives it another id; then their names tell. Of one that is new, or has another type, nothing is known.
func (s *Table) altered(t *catalog.Table) *Table {
	out := &Table{Count: s.Count, Columns: make([]Column, len(t.Columns))}
	out.Rows = make([][]datum.Datum, min(len(s.Rows), maxRowBytes/int(bytesOf(datum.Null))/len(t.Columns)))
	for n := range out.Rows {
		out.Rows[n] = make([]datum.Datum, len(t.Columns))
	}
	for i := range t.Columns {
		c, was := &t.Columns[i], i
		if s.ID != t.ID {
			was = slices.IndexFunc(s.Columns, func(o Column) bool { return o.Name == c.Name })
		}
		if was < 0 || was >= len(s.Columns) || s.Columns[was].Type != c.Type.OID {
			out.Columns[i] = Column{Unknown: true, Distinct: min(s.Count, UnknownValues)}
			continue
		}
		out.Columns[i] = s.Columns[was]
		for n, row := range out.Rows {
			row[i] = s.Rows[n*len(s.Rows)/len(out.Rows)][was]
		}
	}
	out.describe(t)
	return out
}
