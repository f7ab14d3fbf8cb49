package bind

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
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

// omitFromPlan prepares to bind queries that the statement stores but does not execute. The returned function removes
// their subqueries and their reads of unpopulated materialized views from the statement.
func (b *Binder) omitFromPlan() (done func()) {
	subqueries := b.builder.Planner.SubqueryCount()
	unpopulated := b.queries.unpopulated
	return func() {
		b.builder.Planner.TruncateSubqueries(subqueries)
		b.queries.unpopulated = unpopulated
	}
}

// RowSecurityCondition binds the condition of a new row security policy on t. It returns the encoded expression or, if the
// condition has subqueries, its bindings.
func (b *Binder) RowSecurityCondition(t *catalog.Table, condition ast.Expr) ([]byte, *Bindings, error) {
	defer b.omitFromPlan()() // the subqueries run when the policy is applied, not now
	n := newRecordingNames(t)
	m := b.record(condition, n)
	x, err := b.security.policyExpr(condition, t, n, b.Exprs.literals)
	if err != nil {
		return nil, nil, WithoutPosition(err)
	}
	if !expr.HasSubquery(x) {
		encoded, err := EncodeStoredExpr(x)
		return encoded, nil, err
	}
	used := map[int]bool{}
	expr.Columns(m.Bound[condition], used)
	n.tables[0].Used = slices.Sorted(maps.Keys(used))
	return nil, m, nil
}

// BindDefiningQuery binds the query of CREATE VIEW, CREATE MATERIALIZED VIEW or CREATE TABLE AS and returns its
// columns, renamed according to names. If t is a view, it also returns the query's bindings.
func (b *Binder) BindDefiningQuery(t *catalog.Table, s *ast.Select, names []ast.Ident) ([]QueryColumn, *Bindings, error) {
	n := newRecordingNames(t)
	define := b.bindViewDefinition
	if t.View != nil {
		b.record(s, n)
	} else if s.With != nil && slices.ContainsFunc(s.With.Tables, changesData) {
		define = b.describeOnly
	}
	q, err := define(s, n)
	if err != nil {
		return nil, nil, err
	}
	for i, name := range names[:min(len(names), len(q.columns))] {
		q.columns[i].Name = name.Name
	}
	columns := make([]QueryColumn, len(q.columns))
	for i, c := range q.columns {
		columns[i] = QueryColumn{c, derivationAt(q.collations, i).asColumn(), q.domains.At(i)}
	}
	return columns, n.bindings, nil
}

// describeOnly binds a data-modifying query only to determine its result columns. It adds nothing to the plan
// except the required schema privileges.
func (b *Binder) describeOnly(s *ast.Select, _ *storedNames) (boundQuery, error) {
	separate := New(b.Context, b.Config)
	q, err := separate.queries.query(s, nil, nil)
	b.Privileges.requireSchemasOf(separate.Privileges.required)
	return q, err
}

// bindViewDefinition binds the query of a view that is being created. The creator needs USAGE on the schemas that
// the query names, but no privileges on the tables that it reads.
func (b *Binder) bindViewDefinition(s *ast.Select, n *storedNames) (boundQuery, error) {
	defer b.omitFromPlan()() // the query runs when the view is read, not now
	defer b.views.enterStoredText(n, b.Exprs.literals)()
	b.Exprs.params = b.Config.paramTypes() // a prepared query may have parameters
	restore := b.Privileges.setAside()
	q, err := b.queries.query(s, nil, nil)
	required := restore()
	if err != nil {
		return q, err
	}
	if len(b.Exprs.params.Types()) > len(b.Config.Params) {
		return q, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $1")
	}
	n.noteColumns(required)
	b.Privileges.requireSchemasOf(required)
	return q, nil
}

// UpdatableViewColumns returns the indexes of the updatable columns of a new view. If the view is not updatable,
// the error explains why.
func (b *Binder) UpdatableViewColumns(v *catalog.Table) ([]int, error) {
	defer b.Privileges.setAside()()
	defer b.omitFromPlan()()
	w, err := b.dml.resolveUpdatableView(v, &ast.Table{Name: ast.TableName{Name: v.Name}}, "insert into", func(t *catalog.Table) logical.ColumnID { return 0 })
	if err != nil {
		return nil, err
	}
	var list []int
	for i, c := range w.views[0].columns {
		if c >= 0 && !v.Columns[i].Hidden {
			list = append(list, i)
		}
	}
	return list, nil
}
