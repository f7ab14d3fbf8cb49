package dml

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// maxMergeClauses limits the WHEN clauses of a MERGE, because each one becomes a statement.
const maxMergeClauses = 64

// merge binds MERGE by rewriting it as a query with a WITH clause. One WITH query joins the source to the target
// and picks the WHEN clause for each row. Each WHEN clause becomes an INSERT, UPDATE or DELETE. The main query
// returns one row per row written.
func (b *dmlBinder) merge(s *ast.Merge) (*plan.Plan, error) {
	m := &mergeRewriter{statement: s, names: b.names.Stored, with: &ast.With{Pos: s.Pos}}
	if s.With != nil {
		if s.With.Recursive {
			return nil, pgerror.New(pgerror.FeatureNotSupported, "WITH RECURSIVE is not supported for MERGE statement")
		}
		m.with.Tables = append(m.with.Tables, s.With.Tables...)
	}
	if err := m.check(); err != nil {
		return nil, err
	}
	found, err := b.names.Lookup(s.Table.Name)
	if err != nil {
		return nil, err
	}
	if found.Table != nil && found.Table.IsView() {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot execute MERGE on relation \"%s\"", found.Table.Name).
			WithDetail("This operation is not supported for views.")
	}
	if m.table, err = b.names.LookupWritable(s.Table.Name); err != nil {
		return nil, err
	}
	if err := b.checkMergeTarget(m.table, &s.Table); err != nil {
		return nil, err
	}
	if err := m.addQueries(); err != nil {
		return nil, err
	}
	b.ctes.IsMerge, b.ctes.MergeTarget = true, &bind.MergeTarget{Statement: s, Actions: m.actions}
	if join, ok := s.Source.(*ast.Join); ok && join.Alias == "" {
		b.ctes.MergeJoin = &bind.MergeSourceJoin{Join: join}
	}
	p, err := b.selectStatement(m.result())
	if err != nil {
		return nil, err
	}
	if !b.names.Describing && b.config.Catalog.Actor(b.config.Role).RowSecurityApplies(m.table) && b.ctes.MergeTarget.MatchesUnreadRows() {
		return nil, pgerror.NotSupported("MERGE that reads no column of a target with row-level security").
			WithHint("Compare a column of the target in the ON clause.").At(s.Table.Position())
	}
	p.Tag, p.Columns = "MERGE", nil
	return p, nil
}

// mergeRewriter builds the statement that a MERGE is rewritten to.
type mergeRewriter struct {
	statement *ast.Merge
	table     *catalog.Table
	names     *resolve.StoredNames // nil unless the statement is stored
	target    string               // target and source are the names or aliases that the WHEN clauses use
	source    string
	with      *ast.With
	actions   []ast.Statement // the statements of the WHEN clauses
	// The names of the data-modifying WITH queries. Deletes run first and inserts last, so that keys are freed
	// before they are reused.
	deletes, updates, inserts []string
}

// check determines the names of the target and the source, and rejects unreachable WHEN clauses.
func (m *mergeRewriter) check() error {
	s := m.statement
	if m.target = s.Table.Alias; m.target == "" {
		m.target = s.Table.Name.Name
	}
	switch from := s.Source.(type) {
	case *ast.Table:
		if m.source = from.Alias; m.source == "" {
			m.source = from.Name.Name
		}
	case *ast.DerivedTable:
		m.source = from.Alias
	case *ast.TableFunc:
		if m.source = from.Alias; m.source == "" && from.Call != nil {
			m.source = ast.SelectItem{Expr: from.Call}.Name()
		}
	case *ast.Join:
		if m.source = from.Alias; m.source == "" {
			m.source = bind.MergeSource
		}
	}
	switch {
	case m.source == "":
		return pgerror.NotSupported("MERGE from a source without a name").WithHint("Give it an alias.").At(s.Source.Position())
	case m.source == m.target:
		return pgerror.New(pgerror.DuplicateAlias, "name \"%s\" specified more than once", m.target).
			WithDetail("The name is used both as MERGE target table and data source.")
	case len(s.Clauses) > maxMergeClauses:
		return pgerror.New(pgerror.ProgramLimitExceeded, "MERGE can have at most %d WHEN clauses", maxMergeClauses)
	}
	all := map[bool]bool{}
	for _, c := range s.Clauses {
		if all[c.New] {
			return pgerror.New(pgerror.SyntaxError, "unreachable WHEN clause specified after unconditional WHEN clause")
		}
		all[c.New] = c.And == nil
	}
	return nil
}

// columnName returns the name by which the statement reaches column i of the target.
func (m *mergeRewriter) columnName(i int) string { return m.names.StoredColumnName(m.table, i) }

// add appends a query to the WITH clause.
func (m *mergeRewriter) add(name string, q ast.Statement) {
	m.with.Tables = append(m.with.Tables, ast.CTE{Pos: m.statement.Pos, Name: name, Query: q})
}

// addQueries adds the WITH queries that match and write the rows.
func (m *mergeRewriter) addQueries() error {
	s := m.statement
	join := &ast.Join{Pos: s.Pos, Kind: ast.InnerJoin, Left: s.Source, Right: &s.Table, On: s.On}
	for _, c := range s.Clauses {
		if c.New {
			join.Kind = ast.LeftJoin
		}
	}
	first := &ast.IsNull{X: bind.ColumnRefNode(m.target, m.columnName(m.table.OwnKey()[0]))}
	items := []ast.SelectItem{{Expr: &ast.ColumnRef{Parts: []string{m.source}, Star: true}}}
	for i, k := range m.table.OwnKey() {
		items = append(items, ast.SelectItem{Expr: bind.ColumnRefNode(m.target, m.columnName(k)), Alias: bind.MergeKey + strconv.Itoa(i)})
	}
	items = append(items, ast.SelectItem{Expr: m.clauseSelector(false, ast.When{Cond: first, Result: bind.IntegerLiteral(0)}), Alias: bind.MergeClause})
	m.add(bind.MergeRows, &ast.Select{Pos: s.Pos, Items: items, From: []ast.TableExpr{join}})
	if join.Kind == ast.LeftJoin {
		m.add(bind.MergeUnmatched, &ast.Select{Pos: s.Pos, From: m.rows(bind.MergeRows), Where: m.clauseCondition(0), Items: []ast.SelectItem{
			{Expr: &ast.ColumnRef{Parts: []string{m.source}, Star: true}}, {Expr: m.clauseSelector(true), Alias: bind.MergeUnmatched}}})
	}
	for i := range s.Clauses {
		if err := m.clause(&s.Clauses[i], i+1); err != nil {
			return err
		}
	}
	return nil
}

// clauseSelector returns a CASE expression that yields the 1-based number of the first WHEN clause that applies to a
// row. It considers the NOT MATCHED clauses if isNew is true, and the MATCHED clauses otherwise. Any further
// arguments become the first branches of the CASE.
func (m *mergeRewriter) clauseSelector(isNew bool, before ...ast.When) ast.Expr {
	c := &ast.Case{Pos: m.statement.Pos, Whens: before}
	for i, clause := range m.statement.Clauses {
		if clause.New != isNew {
			continue
		}
		cond := clause.And
		if cond == nil {
			cond = &ast.Literal{Kind: ast.Bool, Text: "true"}
		}
		c.Whens = append(c.Whens, ast.When{Pos: clause.Pos, Cond: cond, Result: bind.IntegerLiteral(i + 1)})
	}
	return c
}

// clause adds the INSERT, UPDATE or DELETE for one WHEN clause.
func (m *mergeRewriter) clause(c *ast.MergeClause, number int) error {
	var q ast.Statement
	done := []ast.SelectItem{{Expr: &ast.Literal{Kind: ast.Bool, Text: "true"}}}
	switch {
	case c.Insert != nil:
		in := *c.Insert
		in.Table, in.Returning = m.statement.Table, done
		in.Table.Alias = ""
		items, err := m.values(&in)
		if err != nil {
			return err
		}
		in.Source = &ast.Select{Pos: c.Pos, Items: items, From: m.rows(bind.MergeUnmatched),
			Where: equalsExpr(bind.ColumnRefNode(m.source, bind.MergeUnmatched), bind.IntegerLiteral(number))}
		q = &in
	case c.Set != nil:
		q = &ast.Update{Pos: c.Pos, Table: m.statement.Table, Set: c.Set, From: m.rows(bind.MergeRows), Where: m.matchedRowCondition(number), Returning: done}
	case c.Delete:
		q = &ast.Delete{Pos: c.Pos, Table: m.statement.Table, Using: m.rows(bind.MergeRows), Where: m.matchedRowCondition(number), Returning: done}
	default:
		return nil
	}
	name := bind.MergeClause + strconv.Itoa(number)
	m.add(name, q)
	m.actions = append(m.actions, q)
	switch {
	case c.Delete:
		m.deletes = append(m.deletes, name)
	case c.Set != nil:
		m.updates = append(m.updates, name)
	default:
		m.inserts = append(m.inserts, name)
	}
	return nil
}

// values converts the VALUES row of an INSERT action to a select list and sets in.Columns to match. It omits the
// columns whose value is DEFAULT.
func (m *mergeRewriter) values(in *ast.Insert) (items []ast.SelectItem, err error) {
	columns := in.Columns
	if in.Columns = nil; in.Source == nil {
		return nil, nil
	}
	row := in.Source.Values[0]
	if columns == nil {
		for i := range m.table.Columns {
			if c := &m.table.Columns[i]; !c.Dropped && !c.Hidden && len(columns) < len(row) {
				columns = append(columns, ast.Ident{Pos: in.Pos, Name: m.columnName(i)})
			}
		}
	}
	switch {
	case len(row) > len(columns):
		return nil, pgerror.New(pgerror.SyntaxError, "INSERT has more expressions than target columns").At(row[len(columns)].Position())
	case len(row) < len(columns):
		return nil, pgerror.New(pgerror.SyntaxError, "INSERT has more target columns than expressions").At(columns[len(row)].Position())
	}
	for i, x := range row {
		if _, ok := x.(*ast.Default); !ok {
			in.Columns = append(in.Columns, columns[i])
			items = append(items, ast.SelectItem{Pos: ast.Pos(x.Position()), Expr: x})
		}
	}
	return items, nil
}

// result builds the main query, which returns one row per row written.
func (m *mergeRewriter) result() *ast.Select {
	yes := []ast.SelectItem{{Expr: &ast.Literal{Kind: ast.Bool, Text: "true"}}}
	var all *ast.Select
	for _, name := range slices.Concat(m.deletes, m.updates, m.inserts) {
		one := &ast.Select{Items: yes, From: m.rows(name)}
		if all != nil {
			one = &ast.Select{Op: ast.Union, All: true, Left: all, Right: one}
		}
		all = one
	}
	if all == nil {
		all = &ast.Select{Items: yes, Where: &ast.Literal{Kind: ast.Bool, Text: "false"}}
	}
	all.Pos, all.With = m.statement.Pos, m.with
	return all
}

// rows returns a FROM list that reads the named WITH query under the source's name.
func (m *mergeRewriter) rows(query string) []ast.TableExpr {
	return []ast.TableExpr{&ast.Table{Pos: m.statement.Pos, Name: ast.TableName{Name: query}, Alias: m.source}}
}

// matchedRowCondition returns the condition that joins a target row to the source row that matched it, restricted
// to the given WHEN clause.
func (m *mergeRewriter) matchedRowCondition(clause int) ast.Expr {
	all := &ast.And{Pos: m.statement.Pos, Args: []ast.Expr{m.clauseCondition(clause)}}
	for i, k := range m.table.OwnKey() {
		all.Args = append(all.Args, equalsExpr(bind.ColumnRefNode(m.target, m.columnName(k)), bind.ColumnRefNode(m.source, bind.MergeKey+strconv.Itoa(i))))
	}
	return all
}

func (m *mergeRewriter) clauseCondition(clause int) ast.Expr {
	return equalsExpr(bind.ColumnRefNode(m.source, bind.MergeClause), bind.IntegerLiteral(clause))
}

func equalsExpr(l, r ast.Expr) ast.Expr {
	return &ast.Binary{Op: bind.BuiltinOperator("="), L: l, R: r}
}
