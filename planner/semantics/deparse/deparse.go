package deparse

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/dml"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Text returns a stored text as SQL that has the same meaning in the session that names belongs to. It has no semicolon.
func Text(ctx context.Context, text catalog.StoredText, c bind.Config, names Names) (string, error) {
	m, err := dml.Describe(ctx, text, c)
	if err != nil {
		return "", err
	}
	return newWriter(ctx, m, names).definition(text)
}

// Pretty is like Text for a view, but spells the expressions as PostgreSQL does if it can.
func Pretty(ctx context.Context, text catalog.StoredText, c bind.Config, names Names) (string, error) {
	m, err := dml.Describe(ctx, text, c)
	if err != nil {
		return "", err
	}
	write := func(m *bind.Bindings) (string, error) {
		w := newWriter(ctx, m, names)
		w.pretty = true
		return w.definition(text)
	}
	if sql, err := write(m); err == nil {
		if read, err := bind.DescribeQuery(ctx, sql, c); err == nil && sameOutput(m, read) {
			if again, err := write(read); err == nil && withoutTextCasts.Replace(again) == withoutTextCasts.Replace(sql) {
				return sql, nil
			}
		}
	}
	return newWriter(ctx, m, names).definition(text)
}

// withoutTextCasts removes casts to text types. As in PostgreSQL, these change their position when a list of varchar values is
// parsed again.
var withoutTextCasts = strings.NewReplacer("::character varying", "", "::text[]", "", "::text", "")

// sameOutput reports whether two queries have the same column types.
func sameOutput(a, b *bind.Bindings) bool {
	return slices.Equal(a.OutputTypes(a.Root.(*ast.Select)), b.OutputTypes(b.Root.(*ast.Select)))
}

// Store returns the canonical form of a definition. Of the result, only Text, Uses, Names and Bound are set. owner identifies the
// object that the definition belongs to, and its View is ignored.
func Store(m *bind.Bindings, owner catalog.StoredText, b *bind.Binder) (*catalog.View, error) {
	w := newWriter(b.Context, m, nil)
	w.stored = newCanonicalText(m, owner)
	sql, err := w.definition(owner)
	if err != nil {
		return nil, err
	}
	owner.View = w.stored.finish(sql)
	again, err := dml.Describe(b.Context, owner, b.Config)
	if e := pgerror.As(err); e != nil && e.Code == pgerror.SyntaxError {
		return nil, pgerror.New(pgerror.InternalError, "could not store the definition: %s", e.Message).WithDetail("%s", owner.AsStored())
	}
	if err != nil { // for example, the text names a variable of the routine that creates it
		return nil, err
	}
	if owner.Table != nil && !owner.IsCondition() && !sameOutput(m, again) {
		return nil, pgerror.New(pgerror.InternalError, "stored query of view \"%s\" has other columns", owner.Table.Name).WithDetail("%s", owner.AsStored())
	}
	return owner.View, nil
}

// definition formats the root of the bindings.
func (w *writer) definition(owner catalog.StoredText) (string, error) {
	var sql string
	switch {
	case owner.IsCondition():
		w.setAlias(w.m.Row, owner.Table.Name)
		sql = w.operand(w.m.Root.(ast.Expr), levelPrimary)
	case owner.Routine != nil:
		w.routine = owner.Routine.Name
		w.aliasesInScope = []string{w.routine}
		sql = w.bodyStatement(w.m.Root.(ast.Statement))
	default:
		sql = w.query(w.m.Root.(*ast.Select), w.viewColumns(owner.Table))
	}
	if w.stored == nil {
		sql = lineBreaks.ReplaceAllString(sql, "\n")
	}
	return sql, w.err
}

var lineBreaks = regexp.MustCompile(" *" + lineBreak)

// viewColumns returns the names for the output columns of a view's query. The stored query keeps its own.
func (w *writer) viewColumns(view *catalog.Table) (names []string) {
	for i := 0; w.stored == nil && i < len(view.Columns); i++ {
		if !view.Columns[i].Hidden {
			names = append(names, view.Columns[i].Name)
		}
	}
	return names
}
