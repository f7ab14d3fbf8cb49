package bind

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// EncodeStoredExpr encodes an expression for storage in the catalog. It rejects an expression that cannot be
// decoded again, because partitions do not serve a table whose descriptor they cannot read.
func EncodeStoredExpr(x expr.Expr) ([]byte, error) {
	encoded := expr.Append(nil, x)
	if _, err := expr.Decode(encoded); err != nil {
		return nil, pgerror.NotSupported("this expression in a definition").WithDetail("%v", err)
	}
	return encoded, nil
}

// OmitFromPlan prepares to bind queries that the statement stores but does not execute. The returned function removes
// their subqueries and their reads of unpopulated materialized views from the statement.
func (b *Binder) OmitFromPlan() (done func()) {
	subqueries := b.Builder.Planner.SubqueryCount()
	unpopulated := b.Queries.unpopulated
	return func() {
		b.Builder.Planner.TruncateSubqueries(subqueries)
		b.Queries.unpopulated = unpopulated
	}
}

// RowSecurityCondition binds the condition of a new row security policy on t. It returns the encoded expression or, if the
// condition has subqueries, its bindings.
func (b *Binder) RowSecurityCondition(t *catalog.Table, condition ast.Expr) ([]byte, *Bindings, error) {
	defer b.OmitFromPlan()() // the subqueries run when the policy is applied, not now
	n := resolve.NewRecordingNames(t)
	m := b.Record(condition, n)
	x, err := b.Security.PolicyExpr(condition, t, n, b.Exprs.Literals)
	if err != nil {
		return nil, nil, resolve.WithoutPosition(err)
	}
	if !expr.HasSubquery(x) {
		encoded, err := EncodeStoredExpr(x)
		return encoded, nil, err
	}
	used := map[int]bool{}
	expr.Columns(m.Bound[condition], used)
	n.Tables[0].Used = slices.Sorted(maps.Keys(used))
	return nil, m, nil
}

// BindViewDefinition binds the query of a view that is being created. The creator needs USAGE on the schemas that
// the query names, but no privileges on the tables that it reads.
func (b *Binder) BindViewDefinition(s *ast.Select, n *resolve.StoredNames) (BoundQuery, error) {
	defer b.OmitFromPlan()() // the query runs when the view is read, not now
	defer b.Views.EnterStoredText(n, b.Exprs.Literals)()
	b.Exprs.params = b.Config.paramTypes() // a prepared query may have parameters
	restore := b.Privileges.SetAside()
	q, err := b.Queries.Query(s, nil, nil)
	required := restore()
	if err != nil {
		return q, err
	}
	if len(b.Exprs.params.Types()) > len(b.Config.Params) {
		return q, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $1")
	}
	n.NoteColumns(required)
	b.Privileges.RequireSchemasOf(required)
	return q, nil
}
