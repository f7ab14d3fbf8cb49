package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// A row security condition that contains subqueries is stored as text and bound again for each statement, because
// the tables that it reads are subject to the privileges and row security policies of the executing role. Each use
// of the condition gets its own subqueries, because the optimizer may turn them into joins.

// PolicyExpr binds a row security condition over the rows of t. Names from the enclosing statement are not visible
// in it.
func (b *RowSecurityBinder) PolicyExpr(e ast.Expr, t *catalog.Table, n *resolve.StoredNames, literals *expr.LiteralParser) (expr.Expr, error) {
	defer b.views.EnterStoredText(n, literals)()
	if n.Recording { // the policy's creator needs no privileges on the tables that it reads
		defer b.privileges.SetAside()()
	}
	noParams := pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a policy expression")
	x, err := b.exprs.Condition(e, "POLICY", &ClauseContext{Name: "policy expressions", Scope: b.policyScope(t, n), NoParams: noParams})
	if err == nil {
		b.folder.KeepsNames = n.Recording
		x, err = b.folder.Fold(x)
	}
	if err == nil {
		x, err = transform.AllowEffectsInKeys(b.exprs.optimizer, x, t, 0)
	}
	if err != nil {
		return nil, err
	}
	if len(b.exprs.params.Types()) > 0 {
		return nil, noParams
	}
	if n.Recording {
		n.NoteColumns(b.privileges.Required)
	}
	return x, nil
}

// policyScope returns the row of t, under the names that it had when a condition was stored.
func (b *RowSecurityBinder) policyScope(t *catalog.Table, n *resolve.StoredNames) *Scope {
	row := RowScope(t)
	row.Relations[0].currentColumns = slices.Clone(row.Relations[0].Columns)
	restoreNames(n, row.Relations[0], t, ast.TableName{Name: n.Tables[0].Name})
	b.names.Recorded[n].noteRow(t, row.Relations[0])
	return row
}

// ConditionQuery returns a query whose only item is the given condition.
func ConditionQuery(condition string) string { return "SELECT (" + condition + "\n)" }

// policyCondition returns a stored row security condition as an expression over t's rows.
func (b *RowSecurityBinder) policyCondition(t *catalog.Table, c *catalog.StoredExpr) (expr.Expr, error) {
	switch {
	case c.Names == nil:
		if err := b.budget.ReserveMemory(len(c.Expr) * resolve.EncodedBytes); err != nil {
			return nil, err
		}
		return b.exprs.DecodeStored(c.Expr)
	case slices.Contains(b.views.expanding, t):
		return nil, pgerror.New(pgerror.InvalidObjectDefinition, "infinite recursion detected in policy for relation \"%s\"", t.Name)
	case len(b.views.expanding) == maxExpansionDepth:
		return nil, pgerror.New("54001", "row security policies are nested more than %d levels deep", maxExpansionDepth)
	}
	if err := b.budget.CountView(); err != nil { // each level of nested policies can multiply the work
		return nil, err
	}
	b.views.expanding = append(b.views.expanding, t)
	defer func() { b.views.expanding = b.views.expanding[:len(b.views.expanding)-1] }()
	for _, n := range c.Names {
		used := b.config.Catalog.TableByOID(n.Table)
		if used == nil || slices.ContainsFunc(n.Used, func(i int) bool { return used.Columns[i].Dropped }) {
			return nil, pgerror.New(pgerror.UndefinedTable, "a table or column used by a policy for relation \"%s\" no longer exists", t.Name)
		}
	}
	stmt, err := b.views.Parse(ConditionQuery(c.Source().Query(b.config.Catalog)))
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	x, err := b.PolicyExpr(stmt.(*ast.Select).Items[0].Expr, t, b.names.NamesOf(c.Source()), expr.NewLiteralParser(b.views.storedTextFormat()))
	return x, resolve.WithoutPosition(err)
}
