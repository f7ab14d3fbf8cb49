package bind

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/routine"
)

// enumRelabeler finds the literals in stored SQL text that use an enum label which is being renamed.
type enumRelabeler struct {
	enum  *catalog.Definition
	table *catalog.Table    // the view or table that the text belongs to
	found map[int][2]string // old and new label, keyed by text position
}

// watch sets n.onLiteral so that r sees the literals of the stored text being bound. It leaves n unchanged if r is
// nil, or if the text belongs to a view or policy that r.table reads rather than to r.table itself. It always
// returns n.
func (r *enumRelabeler) watch(n *storedNames, expanding []*catalog.Table) *storedNames {
	if r != nil && len(expanding) == 1 && expanding[0] == r.table {
		n.onLiteral = r.note
	}
	return n
}

func (r *enumRelabeler) note(l *ast.Literal, v datum.Datum, typ datum.Type) {
	if catalog.UserTypeOID(typ) != r.enum.OID {
		return
	}
	if v, other := r.enum.Enum.Relabel(v); other {
		r.found[l.Position()] = [2]string{l.Text, datum.TextOf(v, typ, nil)}
	}
}

func newRelabelBinder(ctx context.Context, c Config, t *catalog.Table, enum *catalog.Definition) *Binder {
	b := New(ctx, c)
	b.views.relabeler = &enumRelabeler{enum, t, make(map[int][2]string)}
	return b
}

// RelabelView returns a copy of t's view definition in which enum literals use the labels of the new enum
// definition. It returns nil if no literal changes. It fails with SQLSTATE 0A000 if an affected literal is not a
// plain single-quoted string.
func RelabelView(ctx context.Context, c Config, t *catalog.Table, enum *catalog.Definition) (*catalog.View, error) {
	b := newRelabelBinder(ctx, c, t, enum)
	_, err := b.views.query(t)
	if e := pgerror.As(err); e != nil && (e.Code == pgerror.UndefinedTable || e.Code == pgerror.InvalidSchemaName) {
		e.WithHint("View %q references it and must be searched for the label. Replace or drop the view.", t.Name)
	}
	if err != nil {
		return nil, err
	}
	return b.views.relabeler.apply(c.Catalog, *t.View, "view", t.Name)
}

// RelabelStatement is like RelabelView, for a statement of the standard body of r.
func RelabelStatement(ctx context.Context, c Config, r *catalog.Routine, v *catalog.View, args routine.Variables, enum *catalog.Definition) (*catalog.View, error) {
	b := newBodyBinder(ctx, c, v, args)
	b.views.relabeler = &enumRelabeler{enum: enum, found: make(map[int][2]string)}
	if _, err := b.Statement(ctx, nil); err != nil {
		return nil, WithoutPosition(err)
	}
	return b.views.relabeler.apply(c.Catalog, *v, r.Kind.String(), r.Name)
}

// apply returns v with the new labels, or nil if r has found none. kind and name identify the object that v belongs to.
func (r *enumRelabeler) apply(snap *catalog.Snapshot, v catalog.View, kind, name string) (*catalog.View, error) {
	if len(r.found) == 0 {
		return nil, nil
	}
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(r.found))) {
		if !v.Replace(snap, expr.QuoteIdent, at, sqlquote.Literal(r.found[at][0]), sqlquote.Literal(r.found[at][1])) {
			return nil, pgerror.NotSupported("ALTER TYPE ... RENAME VALUE of a label that %s %q does not write as a plain quoted string", kind, name)
		}
	}
	return &v, nil
}

// HasOldLabel reports whether a row security condition of t contains an enum literal whose label is renamed in the
// new enum definition. The condition must contain subqueries, because only such conditions are stored as text.
func HasOldLabel(ctx context.Context, c Config, t *catalog.Table, condition *catalog.StoredExpr, enum *catalog.Definition) (bool, error) {
	b := newRelabelBinder(ctx, c, t, enum)
	_, err := b.security.policyCondition(t, condition)
	return len(b.views.relabeler.found) > 0, err
}
