package bind

import (
	"slices"

	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// MergeTarget tracks the references to the target table in the statement that a MERGE is rewritten to. It is nil for any
// other statement.
type MergeTarget struct {
	Statement     *ast.Merge
	Actions       []ast.Statement // the statements of the WHEN clauses
	references    []*ScopeRelation
	sourceColumns []*FromColumn // the origins of the columns of source.*; see Bindings.linkMergeSource
}

// note records r, the relation of the FROM item e, if that is the target.
func (t *MergeTarget) note(e *ast.Table, r *ScopeRelation) {
	if t != nil && e == &t.Statement.Table {
		t.references = append(t.references, r)
	}
}

// noteSource records the columns of r, the relation of the FROM item e, if that is the source.
func (t *MergeTarget) noteSource(e ast.TableExpr, r *ScopeRelation) {
	if t == nil || e != t.Statement.Source || r.item == nil {
		return
	}
	for _, c := range r.Columns {
		if !c.hidden {
			t.sourceColumns = append(t.sourceColumns, c.origin)
		}
	}
}

// NoteAction reports whether s implements a WHEN clause. If so, it records r, the relation that s writes.
func (t *MergeTarget) NoteAction(s ast.Statement, r *ScopeRelation) bool {
	if t == nil || !slices.Contains(t.Actions, s) {
		return false
	}
	t.references = append(t.references, r)
	return true
}

// MatchesUnreadRows reports whether the MERGE may match rows without reading a column of them. PostgreSQL then applies no
// SELECT policies, whereas the rewritten statement reads the keys of the rows, and so needs them.
func (t *MergeTarget) MatchesUnreadRows() bool {
	if l, ok := t.Statement.On.(*ast.Literal); ok && l.Kind == ast.Bool && l.Text == "false" {
		return false
	}
	return !slices.ContainsFunc(t.references, func(r *ScopeRelation) bool { return r.readInText })
}
