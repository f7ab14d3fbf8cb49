package bind

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
)

// PolicyText returns the text of a row security condition of t that has subqueries, such that CREATE POLICY would give it the same
// meaning now. The references to t's row get the current names. They are qualified, because a table in a subquery may have gained a
// column with the same name.
func PolicyText(ctx context.Context, t *catalog.Table, condition *catalog.StoredExpr, c Config) (*catalog.View, error) {
	text := condition.Source()
	if !namesHaveChanged(c.Catalog, condition) {
		return text, nil
	}
	b, own := New(ctx, c), &ast.Table{}
	query := policyQuery(c.Catalog, condition)
	m, err := b.policyBindings(query, t, condition, own)
	if err != nil {
		return nil, err
	}
	tokens, err := lexer.Tokens(ctx, query)
	if err != nil {
		return nil, err
	}
	row := t.Name
	for m.hasItemNamed(row, own) {
		row = "_" + row
	}
	refs := slices.SortedFunc(maps.Keys(m.Columns), func(a, b *ast.ColumnRef) int { return b.Position() - a.Position() })
	for _, ref := range refs { // last first, so that the positions stay valid
		if len(m.Columns[ref]) != 1 || m.Columns[ref][0].From != ast.TableExpr(own) {
			continue
		}
		first := slices.IndexFunc(tokens, func(t lexer.Token) bool { return int(t.Char) == ref.Position() })
		was := query[tokens[first].Start:tokens[first+2*(len(ref.Parts)-1)].End]
		if !text.Replace(c.Catalog, expr.QuoteIdent, ref.Position()-len(policyQueryPrefix), was, m.renamedReference(ref, row)) {
			return nil, pgerror.New(pgerror.InternalError, "column reference not found in a policy for relation \"%s\"", t.Name)
		}
	}
	if row != t.Name {
		aliasRow(text, t, row)
	}
	return text, nil
}

// namesHaveChanged reports whether a name in a condition could now mean something else than a column of its table's row.
func namesHaveChanged(snap *catalog.Snapshot, condition *catalog.StoredExpr) bool {
	own := condition.Names[0]
	t := snap.TableByOID(own.Table)
	if t == nil {
		return false
	}
	return t.Name != own.Name || slices.ContainsFunc(own.Used, func(c int) bool { return t.Columns[c].Name != own.Columns[c] }) ||
		slices.ContainsFunc(condition.Names[1:], func(n catalog.ReferencedTable) bool {
			other := snap.TableByOID(n.Table)
			return other != nil && len(other.Columns) > len(n.Columns)
		})
}

// policyBindings binds the result of policyQuery. The references to the row of t have the origin own.
func (b *Binder) policyBindings(query string, t *catalog.Table, condition *catalog.StoredExpr, own *ast.Table) (*QueryBindings, error) {
	stmt, err := b.views.parse(query)
	if err != nil {
		return nil, err
	}
	names := &storedNames{tables: condition.Names, uses: condition.Uses}
	defer b.views.enterStoredText(names, expr.NewLiteralParser(b.views.storedTextFormat()))()
	m, scope := b.startBindings(stmt.(*ast.Select)), policyScope(t, names)
	m.noteTable(own, t)
	m.noteItem(own, scope.relations[0])
	_, err = b.Exprs.Expr(m.Query.Items[0].Expr, &ClauseContext{Name: "policy expressions", Scope: scope})
	return m, err
}

// hasItemNamed reports whether a FROM item other than except has the given name.
func (m *QueryBindings) hasItemNamed(name string, except ast.TableExpr) bool {
	for r, item := range m.items {
		if r.name == name && item != except {
			return true
		}
	}
	return false
}

// renamedReference returns the text of a reference to a column or the whole of the named row. If it is an item of a select list,
// that keeps its name.
func (m *QueryBindings) renamedReference(ref *ast.ColumnRef, row string) string {
	text, name := expr.QuoteIdent(row), row
	if column := m.Columns[ref][0].Name; column != "" {
		text, name = text+"."+expr.QuoteIdent(column), column
	}
	was := ref.Parts[len(ref.Parts)-1]
	for s := range m.selections {
		if name != was && !ref.Star && slices.ContainsFunc(s.Items, func(it ast.SelectItem) bool { return it.Expr == ast.Expr(ref) && it.Alias == "" }) {
			return text + " AS " + expr.QuoteIdent(was)
		}
	}
	return text
}

// aliasRow turns a condition into a query that gives the row of t another name. A subquery hides the name of the table itself.
func aliasRow(condition *catalog.View, t *catalog.Table, alias string) {
	var columns []string
	for _, c := range condition.Names[0].Used {
		columns = append(columns, expr.QuoteIdent(t.Name)+"."+expr.QuoteIdent(t.Columns[c].Name))
	}
	condition.Text = slices.Clone(condition.Text)
	condition.Text[0] = policyQueryPrefix + condition.Text[0]
	condition.Text[len(condition.Text)-1] += "\n) FROM (SELECT " + strings.Join(columns, ", ") + ") " + expr.QuoteIdent(alias)
}
