package bind

import (
	"slices"

	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// mergeTarget tracks the references to the target table in the statement that a MERGE is rewritten to. It is nil for any
// other statement.
type mergeTarget struct {
	statement     *ast.Merge
	actions       []ast.Statement // the statements of the WHEN clauses
	references    []*scopeRelation
	sourceColumns []*FromColumn // the origins of the columns of source.*; see Bindings.linkMergeSource
}

// note records r, the relation of the FROM item e, if that is the target.
func (t *mergeTarget) note(e *ast.Table, r *scopeRelation) {
	if t != nil && e == &t.statement.Table {
		t.references = append(t.references, r)
	}
}

// noteSource records the columns of r, the relation of the FROM item e, if that is the source.
func (t *mergeTarget) noteSource(e ast.TableExpr, r *scopeRelation) {
	if t == nil || e != t.statement.Source || r.item == nil {
		return
	}
	for _, c := range r.columns {
		if !c.hidden {
			t.sourceColumns = append(t.sourceColumns, c.origin)
		}
	}
}

// noteAction reports whether s implements a WHEN clause. If so, it records r, the relation that s writes.
func (t *mergeTarget) noteAction(s ast.Statement, r *scopeRelation) bool {
	if t == nil || !slices.Contains(t.actions, s) {
		return false
	}
	t.references = append(t.references, r)
	return true
}

// matchesUnreadRows reports whether the MERGE may match rows without reading a column of them. PostgreSQL then applies no
// SELECT policies, whereas the rewritten statement reads the keys of the rows, and so needs them.
func (t *mergeTarget) matchesUnreadRows() bool {
	if l, ok := t.statement.On.(*ast.Literal); ok && l.Kind == ast.Bool && l.Text == "false" {
		return false
	}
	return !slices.ContainsFunc(t.references, func(r *scopeRelation) bool { return r.readInText })
}
