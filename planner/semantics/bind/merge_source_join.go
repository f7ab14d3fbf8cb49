package bind

import (
	"strings"

	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// MergeSourceJoin handles a MERGE source that is a join without an alias. The MERGE rewrite passes the source
// through WITH queries, which flatten the columns of all joined relations into one row. The WHEN clauses still refer
// to those relations by name, so MergeSourceJoin maps the names to columns of that row.
type MergeSourceJoin struct {
	Join      *ast.Join
	relations []ScopeRelation // the joined relations, with their columns in that row
}

// bind binds the join and adds a relation named MergeSource that has the columns of all joined relations.
func (m *MergeSourceJoin) bind(b *QueryBinder, f *FromClause) (logical.Relation, error) {
	first := len(f.Scope.Relations)
	rows, err := b.join(f, m.Join)
	if err != nil {
		return nil, err
	}
	all := &ScopeRelation{Name: MergeSource}
	m.relations = nil
	for _, r := range f.Scope.Relations[first:] {
		own := ScopeRelation{Name: r.Name, Schema: r.Schema, OriginalName: r.OriginalName, scalar: r.scalar, item: r.item}
		for _, c := range r.Columns {
			if !c.hidden {
				own.Columns = append(own.Columns, c)
				c.merged = true
				all.Columns = append(all.Columns, c)
			}
		}
		m.relations = append(m.relations, own)
	}
	f.Scope.Relations = append(f.Scope.Relations, all)
	return rows, b.budget.ReserveMemory(len(all.Columns) * resolve.ColumnBytes)
}

// split adds the joined relations to f's scope under their own names. The last argument is the relation that holds
// the flattened row, whose leading columns are assigned to the joined relations in order.
func (m *MergeSourceJoin) split(f *FromClause, all *ScopeRelation) {
	next := 0
	for _, r := range m.relations {
		columns := make([]ScopeColumn, len(r.Columns))
		for i, c := range r.Columns {
			columns[i] = all.Columns[next]
			columns[i].merged, all.Columns[next].merged = c.merged, true
			columns[i].origin = c.origin
			next++
		}
		r.Columns = columns
		f.add(&r, nil)
	}
}

// Internal names in the statement that a MERGE is rewritten to. The surrounding spaces keep them distinct from user
// names.
const (
	MergeRows      = " merge rows "   // WITH query: the source rows joined to the target
	MergeSource    = " merge source " // alias for a source that is an unaliased join
	MergeUnmatched = " merge new "    // WITH query and clause number column for unmatched source rows
	MergeKey       = " merge key "    // prefix of the numbered key columns of the matched row
	MergeClause    = " merge clause " // column: the row's WHEN MATCHED clause, from 1; 0 if unmatched
)

// isMergeColumn reports whether name is one of the internal columns that the MERGE rewrite adds to the source rows.
func isMergeColumn(name string) bool {
	return name == MergeUnmatched || name == MergeClause || strings.HasPrefix(name, MergeKey)
}

// isMergeSource reports whether name is one of the internal WITH queries that stand for the source.
func isMergeSource(name string) bool { return name == MergeRows || name == MergeUnmatched }
