package bind

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
)

// RelabelView returns a view whose literals of an enum have the labels that its new definition gives their values; nil where none
// changes. label is the one that goes. 0A000: such a literal is not written in plain quotes.
func RelabelView(ctx context.Context, c Config, t *catalog.Table, enum *catalog.Definition, label string) (*catalog.View, error) {
	if !strings.Contains(strings.ReplaceAll(strings.Join(t.View.Text, ""), "''", "'"), label) {
		return nil, nil
	}
	b := New(ctx, c)
	s, back, err := b.enterView(t)
	if err != nil {
		return nil, err
	}
	defer back()
	type change struct{ old, new string }
	changes := make(map[int]change) // by position
	b.naming.literal = func(l *ast.Literal, v datum.Datum, typ datum.Type) {
		if catalog.TypeNumber(typ) != enum.OID {
			return
		}
		if v, other := enum.Enum.Relabel(v); other {
			changes[l.Position()] = change{l.Text, datum.TextOf(v, typ, nil)}
		}
	}
	if _, err := b.query(s, nil, nil); err != nil || len(changes) == 0 {
		return nil, Unplaced(err)
	}
	v := *t.View
	quote := func(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(changes))) {
		if !v.Replace(c.Catalog, expr.QuoteIdent, at, quote(changes[at].old), quote(changes[at].new)) {
			return nil, pgerror.NotSupported("ALTER TYPE ... RENAME VALUE of a label that view %q has in other than plain quotes", t.Name)
		}
	}
	return &v, nil
}
