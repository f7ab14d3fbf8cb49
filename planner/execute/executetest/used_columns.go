package executetest

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
)

// usedColumns returns the columns of o that the read uses, with their checksum. It returns the zero value if the
// read uses the whole row.
func (m *evaluator) usedColumns(o storedObject) command.UsedColumns {
	if len(m.prog.Aggregates)+len(m.prog.GroupBy) > 0 {
		return command.UsedColumns{}
	}
	refers := make(map[int]bool)
	for _, e := range append([]expr.Expr{m.prog.Filter}, m.prog.Project...) {
		if e != nil {
			expr.Columns(e, refers)
		}
	}
	if len(refers) == len(m.t.Columns) {
		return command.UsedColumns{}
	}
	columns := datum.ColumnSet{}
	for c := range refers {
		if c >= len(m.t.Columns) {
			return command.UsedColumns{}
		}
		columns = columns.With(c)
	}
	return command.UsedColumns{Columns: columns, Sum: m.sum(o, columns)}
}

func (m *evaluator) sum(o storedObject, columns datum.ColumnSet) uint64 {
	row, err := m.row(o)
	if err != nil {
		return 0
	}
	for c := range row {
		if !columns.Has(c) {
			row[c] = datum.Null
		}
	}
	sum, _, _ := command.UsedSum(nil, row[:len(m.t.Columns)], nil)
	return sum
}

// unchangedSinceRead reports whether an object still has the revision that a transaction read, or the same values
// in the columns that it used.
func (w *FakeCluster) unchangedSinceRead(p *partition, t *catalog.Table, e *command.Effect) bool {
	o, exists := p.objects[e.ID]
	if o.revision == e.Revision {
		return true
	}
	m := &evaluator{w: w, p: p, t: t}
	return exists && e.Used.Sum != 0 && m.sum(o, e.Used.Columns) == e.Used.Sum
}
