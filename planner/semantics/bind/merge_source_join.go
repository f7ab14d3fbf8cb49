package bind

import (
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// mergeSourceJoin handles a MERGE source that is a join without an alias. The MERGE rewrite passes the source
// through WITH queries, which flatten the columns of all joined relations into one row. The WHEN clauses still refer
// to those relations by name, so mergeSourceJoin maps the names to columns of that row.
type mergeSourceJoin struct {
	join      *ast.Join
	relations []scopeRelation // the joined relations, with their columns in that row
}

// bind binds the join and adds a relation named mergeSource that has the columns of all joined relations.
func (m *mergeSourceJoin) bind(b *queryBinder, f *fromClause) (logical.Relation, error) {
	first := len(f.scope.relations)
	rows, err := b.join(f, m.join)
	if err != nil {
		return nil, err
	}
	all := &scopeRelation{name: mergeSource}
	m.relations = nil
	for _, r := range f.scope.relations[first:] {
		own := scopeRelation{name: r.name, schema: r.schema, originalName: r.originalName, scalar: r.scalar, item: r.item}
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
	return rows, b.budget.reserveMemory(len(all.columns) * columnBytes)
}

// split adds the joined relations to f's scope under their own names. The last argument is the relation that holds
// the flattened row, whose leading columns are assigned to the joined relations in order.
func (m *mergeSourceJoin) split(f *fromClause, all *scopeRelation) {
	next := 0
	for _, r := range m.relations {
		columns := make([]scopeColumn, len(r.columns))
		for i, c := range r.columns {
			columns[i] = all.columns[next]
			columns[i].merged, all.columns[next].merged = c.merged, true
			columns[i].origin = c.origin
			next++
		}
		r.columns = columns
		f.add(&r, nil)
	}
}
