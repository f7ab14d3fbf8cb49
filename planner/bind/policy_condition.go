package bind

import (
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// A row security condition that contains subqueries is stored as text and bound again for each statement, because
// the tables that it reads are subject to the privileges and row security policies of the executing role. Its
// subqueries run once, before the statement, so that partitions can evaluate the condition.

// maxExpansionDepth limits how deeply views and row security policies can be nested through the relations that they
// read.
const maxExpansionDepth = 100

// storedNames pins the meaning of the names in a view query or row security condition. When the object is defined,
// recording is true, and names are looked up in the catalog and recorded. When the stored text is bound later,
// names resolve to the recorded tables.
type storedNames struct {
	recording bool
	// withinRecording is true if the text belongs to a view or policy that is read by a definition being recorded.
	// That definition does not depend on the columns that this text reads, so they must not count as its own
	// requirements.
	withinRecording bool
	tables          []catalog.ReferencedTable // see catalog.StoredExpr.Names
	edits           []textEdit                // changes to apply to the text before it is stored
	// onLiteral, if not nil, is called with the value and type that each string literal is parsed as.
	onLiteral func(*ast.Literal, datum.Datum, datum.Type)
}

// newRecordingNames returns a storedNames that records the names in a new view t, or in a new row security
// condition on table t.
func newRecordingNames(t *catalog.Table) *storedNames {
	return &storedNames{recording: true, tables: []catalog.ReferencedTable{newNamedTable(t.Name, t)}}
}

func newNamedTable(name string, t *catalog.Table) catalog.ReferencedTable {
	n := catalog.ReferencedTable{Name: name, Table: t.OID, Columns: make([]string, len(t.Columns))}
	for i := range t.Columns {
		n.Columns[i] = t.Columns[i].Name
	}
	return n
}

func (n *storedNames) lookup(b *Binder, name ast.TableName) (ResolvedRelation, error) {
	at := slices.IndexFunc(n.tables[1:], func(t catalog.ReferencedTable) bool { return t.Name == name.String() })
	if at >= 0 {
		return ResolvedRelation{Table: b.Config.Catalog.TableByOID(n.tables[1+at].Table)}, nil
	}
	if !n.recording && name.Schema == "" {
		return b.systemRelation(name)
	}
	found, err := b.search(name)
	switch {
	case err != nil || found.Table == nil:
		return found, err
	case !n.recording:
		return ResolvedRelation{}, undefinedTableError(name)
	}
	n.tables = append(n.tables, newNamedTable(name.String(), found.Table))
	return found, nil
}

// systemRelation resolves an unqualified name in a stored query that is not one of the query's recorded tables.
// Sequences are always qualified in stored queries, so the name must be a system relation. Other objects in the
// search path are ignored, because the role that runs the query could have created them to change its meaning.
func (b *Binder) systemRelation(name ast.TableName) (ResolvedRelation, error) {
	for _, schema := range slices.Concat([]object.OID{catalog.CatalogSchema}, b.SearchPath(), []object.OID{catalog.InformationSchema, catalog.ServerSchema}) {
		if t := b.Find(catalog.QualifiedName{Schema: schema, Name: name.Name}); t.Virtual != nil && t.Sequence == nil {
			return t, nil
		}
	}
	return ResolvedRelation{}, undefinedTableError(name)
}

// restoreNames gives r and its columns the names that they had when the text was stored. It removes columns that
// were added since.
func (n *storedNames) restoreNames(r *scopeRelation, t *catalog.Table, name ast.TableName) {
	if n.recording {
		return
	}
	if r.originalName == "" {
		r.name = name.Name
		if name.Schema != "" {
			r.schema = name.Schema
		}
	}
	at := slices.IndexFunc(n.tables, func(named catalog.ReferencedTable) bool { return named.Table == t.OID })
	r.columns = slices.DeleteFunc(r.columns, func(c scopeColumn) bool { return int(c.attr) > len(n.tables[at].Columns) })
	for i := range r.columns {
		if c := &r.columns[i]; c.attr > 0 {
			c.name = n.tables[at].Columns[c.attr-1]
		}
	}
}

// policyExpr binds a row security condition over the rows of t. Names from the enclosing statement are not visible
// in it.
func (b *Binder) policyExpr(e ast.Expr, t *catalog.Table, n *storedNames, literals *expr.LiteralParser) (expr.Expr, error) {
	defer b.enterStoredText(n, literals)()
	if n.recording { // the policy's creator needs no privileges on the tables that it reads
		needs := b.requirements
		b.requirements = nil
		defer func() { b.requirements = needs }()
	}
	rows := RowScope(t)
	n.restoreNames(rows.relations[0], t, ast.TableName{Name: n.tables[0].Name})
	noParams := pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a policy expression")
	x, err := b.Condition(e, "POLICY", &ClauseContext{Name: "policy expressions", Scope: rows, uncorrelatedOnly: true, NoParams: noParams})
	if err == nil {
		x, err = b.folder.Fold(x)
	}
	if err != nil {
		return nil, err
	}
	if len(b.params.Types()) > 0 {
		return nil, noParams
	}
	if hasCorrelatedSubquery(x) {
		return nil, errCorrelatedSubquery()
	}
	if n.recording {
		n.noteColumns(b.requirements)
	}
	return x, nil
}

// hasCorrelatedSubquery reports whether x contains a subquery that must run for each row.
func hasCorrelatedSubquery(x expr.Expr) (perRow bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		q, ok := x.(*expr.Subquery)
		perRow = perRow || ok && len(q.Args) > 0
		return !perRow
	})
	return perRow
}

func errCorrelatedSubquery() *pgerror.Error {
	return pgerror.NotSupported("a subquery in a policy that depends on the row in this way").
		WithHint("Use column IN (SELECT ...) or EXISTS (SELECT ... WHERE other = column AND ...).")
}

// noteColumns records which columns the stored text reads. It derives them from the SELECT privileges that binding
// required.
func (n *storedNames) noteColumns(needs []catalog.RequiredPrivilege) {
	for i := range n.tables {
		for _, need := range needs {
			if need.View == 0 && need.Class == catalog.TableClass && need.OID == n.tables[i].Table && need.Rights == privilege.Select {
				n.tables[i].Used = slices.DeleteFunc(slices.Clone(need.Columns), func(c int) bool { return c < 0 }) // system columns cannot change
			}
		}
	}
}

// policyConditionKey identifies a row security condition as bound for one role. The condition's subqueries are
// subject to that role's privileges and policies, so the result cannot be reused for another role.
type policyConditionKey struct {
	condition *catalog.StoredExpr
	ownerView object.OID // see Binder.ownerView
}

// policyCondition returns a stored row security condition as an expression over t's rows. It returns nil if c is
// nil.
func (b *Binder) policyCondition(t *catalog.Table, c *catalog.StoredExpr) (expr.Expr, error) {
	key := policyConditionKey{c, b.ownerView}
	switch {
	case c == nil:
		return nil, nil
	case c.Names == nil:
		if err := b.reserveMemory(len(c.Expr) * encodedBytes); err != nil {
			return nil, err
		}
		return expr.Decode(c.Expr)
	case b.policyConditions[key] != nil:
		return b.policyConditions[key], nil
	case slices.Contains(b.expanding, t):
		return nil, pgerror.New(pgerror.InvalidObjectDefinition, "infinite recursion detected in policy for relation \"%s\"", t.Name)
	case len(b.expanding) == maxExpansionDepth:
		return nil, pgerror.New("54001", "row security policies are nested more than %d levels deep", maxExpansionDepth)
	}
	b.expanding = append(b.expanding, t)
	defer func() { b.expanding = b.expanding[:len(b.expanding)-1] }()
	for _, n := range c.Names {
		used := b.Config.Catalog.TableByOID(n.Table)
		if used == nil || slices.ContainsFunc(n.Used, func(i int) bool { return used.Columns[i].Dropped }) {
			return nil, pgerror.New(pgerror.UndefinedTable, "a table or column used by a policy for relation \"%s\" no longer exists", t.Name)
		}
	}
	stmt, err := b.parse("SELECT (" + c.Source().Query(b.Config.Catalog, expr.QuoteIdent) + "\n)")
	if err != nil {
		return nil, WithoutPosition(err)
	}
	x, err := b.policyExpr(stmt.(*ast.Select).Items[0].Expr, t, b.relabeler.watch(&storedNames{tables: c.Names}, b.expanding), expr.NewLiteralParser(b.storedTextFormat()))
	if err != nil {
		return nil, WithoutPosition(err)
	}
	if is, ok := x.(*expr.BoolTest); ok && is.Truth == expr.IsTrue && !is.Not {
		x = is.Arg // IS TRUE is redundant, because only true admits a row
	}
	if b.policyConditions == nil {
		b.policyConditions = map[policyConditionKey]expr.Expr{}
	}
	b.policyConditions[key] = x
	return x, nil
}

// anyAsArray binds left op ANY|ALL (uncorrelated subquery) as a comparison with the array of the subquery's
// results.
func (b *Binder) anyAsArray(kind plan.SubqueryKind, op string, left expr.Expr, q *boundQuery, n ast.Node) (expr.Expr, error) {
	array, err := b.uncorrelatedArray(q.logical, q.columns[0].Type)
	if err != nil {
		return nil, At(err, n)
	}
	x, err := expr.NewAnyAll(left, op, array, kind == plan.AllSubquery)
	return x, At(err, n)
}

func (b *Binder) uncorrelatedArray(q *logical.Select, element datum.Type) (expr.Expr, error) {
	t, err := arrayOf(element)
	if err != nil {
		return nil, err
	}
	return b.subqueryExpr(logical.SubqueryExpr{Kind: plan.ArraySubquery, Query: q}, t, &outerRefs{}, nil)
}

// decorrelateExists binds EXISTS (SELECT ... WHERE x = column AND ...) as column = ANY (ARRAY(SELECT x ...)).
func (b *Binder) decorrelateExists(q *boundQuery, known *outerRefs, n ast.Node) (expr.Expr, error) {
	m := q.logical
	if known.uses != 1 || m.Grouped || m.Limit != nil || m.Where == nil {
		return nil, errCorrelatedSubquery().At(n.Position())
	}
	terms := []expr.Expr{m.Where}
	if and, ok := m.Where.(*expr.And); ok {
		terms = and.Args
	}
	for i, term := range terms {
		c, ok := term.(*expr.Call)
		if !ok || c.Op != "=" {
			continue
		}
		for side, x := range c.Args {
			if !isParamOrCast(x, known.Params[0]) {
				continue
			}
			left, err := expr.RewriteInterruptible(b.Context, x, func(x expr.Expr) (expr.Expr, error) {
				if x == known.Params[0] {
					return known.Args[0], nil
				}
				return x, nil
			})
			if err != nil {
				return nil, err
			}
			inner := c.Args[1-side]
			once := &logical.Select{From: m.From, Output: []logical.Column{{Expr: inner}}}
			if rest := slices.Delete(slices.Clone(terms), i, i+1); len(rest) > 0 {
				if once.Where, err = expr.NewAnd(rest...); err != nil {
					return nil, err
				}
			}
			array, err := b.uncorrelatedArray(once, inner.Type())
			if err == nil {
				array, err = expr.NewAnyAll(left, "=", array, false)
			}
			if err != nil {
				return nil, At(err, n)
			}
			return expr.NewBoolTest(array, expr.IsTrue, false)
		}
	}
	return nil, errCorrelatedSubquery().At(n.Position())
}

// isParamOrCast reports whether x is the parameter p or a cast of p.
func isParamOrCast(x expr.Expr, p *expr.Param) bool {
	if c, ok := x.(*expr.Cast); ok {
		x = c.Arg
	}
	return x == expr.Expr(p)
}

// RowSecurityCondition binds the condition of a new row security policy on t and returns the form to store in the
// catalog.
func (b *Binder) RowSecurityCondition(t *catalog.Table, c *ast.Condition) (*catalog.StoredExpr, error) {
	defer b.optimizer.TruncateSubqueries(b.optimizer.SubqueryCount()) // the subqueries run when the policy is applied, not now
	n := newRecordingNames(t)
	x, err := b.policyExpr(c.Expr, t, n, b.literals)
	if err != nil {
		return nil, WithoutPosition(err)
	}
	out := &catalog.StoredExpr{Text: strings.TrimSpace(c.Text)}
	if !expr.HasSubquery(x) {
		out.Expr, err = EncodeStoredExpr(x)
		return out, err
	}
	n = newRecordingNames(t).recordRegclassLiterals(b.Config.Catalog)
	if x, err = b.policyExpr(c.Expr, t, n, expr.NewLiteralParser(b.storedTextFormat())); err != nil {
		return nil, WithoutPosition(err)
	}
	used := map[int]bool{}
	expr.Columns(x, used)
	n.tables[0].Used = slices.Sorted(maps.Keys(used))
	out.Names = n.tables
	out.Parts, out.Uses, err = n.splitText(b.Context, c.Text, c.Position()-1)
	return out, err
}
