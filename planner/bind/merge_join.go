package bind

import (
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
)

// mergeJoin is the source of a MERGE that is a join without a name. Its clauses know the relations of the join by their
// own names, but read them from queries of WITH, which have the columns of all in one row.
type mergeJoin struct {
	join      *ast.Join
	relations []relation // with the columns that are in that row
}

// bind binds the join, and adds the relation mergeSource, which has the columns of all its relations.
func (m *mergeJoin) bind(b *Binder, f *source) (logical.Relation, error) {
	first := len(f.scope.relations)
	rows, err := b.join(f, m.join)
	if err != nil {
		return nil, err
	}
	all := &relation{name: mergeSource}
	m.relations = nil
	for _, r := range f.scope.relations[first:] {
		own := relation{name: r.name, schema: r.schema, hiddenBy: r.hiddenBy, scalar: r.scalar}
		for _, c := range r.columns {
			if !c.hidden {
				own.columns = append(own.columns, c)
				c.merged = true
				all.columns = append(all.columns, c)
			}
		}
		m.relations = append(m.relations, own)
	}
	f.scope.relations = append(f.scope.relations, all)
	return rows, b.growBy(len(all.columns) * columnBytes)
}

// split adds the relations of the join to a scope. Their columns are the first ones of all.
func (m *mergeJoin) split(f *source, all *relation) {
	next := 0
	for _, r := range m.relations {
		columns := make([]scopeColumn, len(r.columns))
		for i, c := range r.columns {
			columns[i] = all.columns[next]
			columns[i].merged, all.columns[next].merged = c.merged, true
			next++
		}
		r.columns = columns
		f.add(&r, nil)
	}
}
