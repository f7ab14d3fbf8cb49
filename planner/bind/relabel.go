package bind

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
)

// relabelling finds the literals of a text of the catalog whose values have other labels in the new definition of an enum.
type relabelling struct {
	enum  *catalog.Definition
	of    *catalog.Table    // whose text it is
	found map[int][2]string // by position, what is written and what is to be
}

// watch has a naming tell of its literals, if they are of the text itself, and not of what that reads. r may be nil.
func (r *relabelling) watch(n *naming, expanding []*catalog.Table) *naming {
	if r != nil && len(expanding) == 1 && expanding[0] == r.of {
		n.literal = r.note
	}
	return n
}

func (r *relabelling) note(l *ast.Literal, v datum.Datum, typ datum.Type) {
	if catalog.TypeNumber(typ) != r.enum.OID {
		return
	}
	if v, other := r.enum.Enum.Relabel(v); other {
		r.found[l.Position()] = [2]string{l.Text, datum.TextOf(v, typ, nil)}
	}
}

func newRelabelling(ctx context.Context, c Config, t *catalog.Table, enum *catalog.Definition) *Binder {
	b := New(ctx, c)
	b.relabelling = &relabelling{enum, t, make(map[int][2]string)}
	return b
}

// RelabelView returns a view whose literals of an enum have the labels that its new definition gives their values; nil where none
// changes. 0A000: such a literal is not written in plain quotes.
func RelabelView(ctx context.Context, c Config, t *catalog.Table, enum *catalog.Definition) (*catalog.View, error) {
	b := newRelabelling(ctx, c, t, enum)
	found := b.relabelling.found
	_, err := b.viewQuery(t)
	if e := pgerror.As(err); e != nil && (e.Code == pgerror.UndefinedTable || e.Code == pgerror.InvalidSchemaName) {
		e.WithHint("View %q names it, and is searched for the label. Replace or drop the view.", t.Name)
	}
	if err != nil || len(found) == 0 {
		return nil, err
	}
	v := *t.View
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(found))) {
		if !v.Replace(c.Catalog, expr.QuoteIdent, at, catalog.QuoteLiteral(found[at][0]), catalog.QuoteLiteral(found[at][1])) {
			return nil, pgerror.NotSupported("ALTER TYPE ... RENAME VALUE of a label that view %q has in other than plain quotes", t.Name)
		}
	}
	return &v, nil
}

// HasOldLabel reports whether a condition with subqueries, of a policy of t, has a literal whose label the new definition of an enum changes.
func HasOldLabel(ctx context.Context, c Config, t *catalog.Table, condition *catalog.Condition, enum *catalog.Definition) (bool, error) {
	b := newRelabelling(ctx, c, t, enum)
	_, err := b.policyCondition(t, condition)
	return len(b.relabelling.found) > 0, err
}
