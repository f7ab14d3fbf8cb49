package bind

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/routine"
)

// BodyStatement resolves the names in a statement of the standard body of a new routine, and returns the form to store
// in the catalog.
func (b *Binder) BodyStatement(name, text string, args routine.Variables) (*catalog.View, error) {
	stmt, err := b.views.parse(catalog.AsQuery(text))
	if err != nil {
		return nil, WithoutPosition(err)
	}
	separate := newBodyBinder(b.Context, b.Config, nil, args)
	n := newRecordingNames(&catalog.Table{Name: name}).recordLiterals(b.Config.Catalog)
	n.inRoutine, separate.Names.stored = true, n
	if _, err := separate.Statement(b.Context, stmt); err != nil {
		return nil, WithoutPosition(err)
	}
	n.noteColumns(separate.Privileges.required)
	b.Privileges.requireSchemasOf(separate.Privileges.required)
	if !slices.ContainsFunc(n.tables[1:], func(t catalog.ReferencedTable) bool { return t.Name != "" }) { // no column can ever hide an argument
		n.edits = slices.DeleteFunc(n.edits, func(e textEdit) bool { return e.bareArgument })
	}
	v := &catalog.View{}
	if err = b.storeText(v, n, text, 0); err == nil && n.hasStars() {
		_, err = newBodyBinder(b.Context, b.Config, v, args).Statement(b.Context, nil)
		err = starError(err)
	}
	return v, err
}

// newBodyBinder returns a binder for a statement of a standard body that is not running. stored is nil if the statement
// is new.
func newBodyBinder(ctx context.Context, c Config, stored *catalog.View, args routine.Variables) *Binder {
	c.Params, c.NoRowSecurity, c.Routine = nil, false, &RoutineScope{Variables: args, Conflict: routine.UseColumn, Stored: stored}
	return New(ctx, c)
}

// enterBodyStatement parses a statement of a standard body with the current names of its objects, and switches the
// binder to the names and settings that the statement was stored with.
func (b *Binder) enterBodyStatement(v *catalog.View) (ast.Statement, error) {
	format, err := b.views.formatOf(v)
	if err != nil {
		return nil, err
	}
	b.Names.stored, b.Exprs.literals = &storedNames{inRoutine: true, tables: v.Names, uses: v.Uses}, expr.NewLiteralParser(format)
	if r := b.views.relabeler; r != nil {
		b.Names.stored.onLiteral = r.note
	}
	return b.views.parse(catalog.AsQuery(v.Query(b.Config.Catalog, expr.QuoteIdent)))
}

// noteArgument records a reference to an argument of a routine by its name. A dump qualifies the name, because the
// routine may have been renamed, and a table may have gained a column with the same name.
func (n *storedNames) noteArgument(e *ast.ColumnRef, v *plan.Variable) {
	if n == nil || !n.recording || !n.inRoutine || e.Star {
		return
	}
	parts := []string{expr.QuoteIdent(v.Name)}
	for _, field := range v.Path {
		parts = append(parts, expr.QuoteIdent(field))
	}
	use := catalog.NameReference{Argument: strings.Join(parts, ".")}
	n.edits = append(n.edits, textEdit{at: e.Position(), use: use, bareArgument: len(parts) == len(e.Parts)})
}

// noteTarget records the table or view that a statement of a standard body writes to. It returns the reference to bind.
func (n *storedNames) noteTarget(ref *ast.Table, t *catalog.Table) *ast.Table {
	switch {
	case n == nil || !n.inRoutine || t == nil:
	case n.recording:
		n.noteUse(ref)
		for i := range n.tables {
			n.tables[i].Written = n.tables[i].Written || n.tables[i].Table == t.OID
		}
	case ref.Alias == "" && ref.Name.Name != t.Name: // it was renamed
		aliased := *ref
		aliased.Alias = ref.Name.Name
		return &aliased
	}
	return ref
}
