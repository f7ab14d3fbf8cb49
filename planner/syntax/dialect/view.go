package dialect

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// atCreateView reports whether the statement creates a non-materialized view.
func (p *parser) atCreateView() bool {
	n := 1
	if p.peek(n).IsWord("or") && p.peek(n+1).IsWord("replace") {
		n += 2
	}
	for _, w := range [...]string{"global", "local", "temp", "temporary", "recursive"} {
		if p.peek(n).IsWord(w) {
			n++
		}
	}
	return p.peek(n).IsWord("view")
}

// createView parses CREATE VIEW.
func (p *parser) createView() (ast.Statement, error) {
	v := &ast.CreateView{Pos: at(p.advance())}
	v.Replace = p.acceptWords("or", "replace")
	recursive := false
	for !p.acceptWord("view") {
		if recursive = p.acceptWord("recursive"); !recursive {
			v.Persistence = ast.Temporary
			p.i++
		}
	}
	var err error
	if v.Name, v.Columns, err = p.nameAndColumns(); err != nil {
		return nil, err
	}
	if recursive && v.Columns == nil {
		return nil, p.syntaxError()
	}
	if p.acceptWord("with") {
		if v.Options, err = p.options(); err != nil {
			return nil, err
		}
	}
	if v.Query, v.Text, err = p.definingQuery(); err != nil {
		return nil, err
	}
	if recursive {
		if p.atWord("with") {
			return nil, pgerror.New(pgerror.FeatureNotSupported, "WITH CHECK OPTION not supported on recursive views").At(int(p.pos()))
		}
		return v, p.recursiveView(v)
	}
	switch {
	case p.acceptWords("with", "check", "option"), p.acceptWords("with", "cascaded", "check", "option"):
		v.Check = "cascaded"
	case p.acceptWords("with", "local", "check", "option"):
		v.Check = "local"
	}
	return v, nil
}

// recursiveView rewrites the query of a recursive view as a WITH RECURSIVE query, so that it can refer to the
// view's name.
func (p *parser) recursiveView(v *ast.CreateView) error {
	names := make([]string, len(v.Columns))
	for i, c := range v.Columns {
		names[i] = sqlquote.Ident(c.Name)
	}
	view, columns := sqlquote.Ident(v.Name.Name), strings.Join(names, ", ")
	v.Text = "WITH RECURSIVE " + view + " (" + columns + ") AS (" + v.Text + ") SELECT " + columns + " FROM " + view
	stmt, err := Parse(p.canceler.ctx, v.Text)
	if q, ok := stmt.(*ast.Select); ok {
		v.Query = q
	}
	return err
}

// nameAndColumns parses the name of a new relation and its optional column list.
func (p *parser) nameAndColumns() (name ast.TableName, columns []ast.Ident, err error) {
	if name, err = p.qualifiedName(); err == nil && p.atSymbol("(") {
		columns, err = p.colIDs()
	}
	return name, columns, err
}

// definingQuery parses AS and the query that defines a relation. It also returns the query's text.
func (p *parser) definingQuery() (q *ast.Select, text string, err error) {
	if err = p.expectWord("as"); err != nil {
		return nil, "", err
	}
	if !p.atSelect() {
		return nil, "", p.syntaxError()
	}
	start := p.i
	if q, err = p.selectStatement(); err != nil {
		return nil, "", err
	}
	return q, p.textSince(start), nil
}

// createTableAs parses the rest of CREATE TABLE ... AS, starting at the optional column list.
func (p *parser) createTableAs(c *ast.CreateTable) (ast.Statement, error) {
	a := &ast.CreateTableAs{Pos: c.Pos, Persistence: c.Persistence, IfNotExists: c.IfNotExists, Name: c.Name}
	var err error
	if p.atSymbol("(") {
		if a.Columns, err = p.colIDs(); err != nil {
			return nil, err
		}
	}
	if err = p.tableTail(c); err != nil {
		return nil, err
	}
	a.Options, a.OnCommit = c.Options, c.OnCommit
	if !p.atWords("as", "execute") {
		return p.queryWithData(a)
	}
	p.i++
	execute, err := p.prepared()
	if err != nil {
		return nil, err
	}
	a.Execute, a.Empty = execute.(*ast.Execute), p.noData()
	return a, nil
}

// createMaterializedView parses CREATE MATERIALIZED VIEW.
func (p *parser) createMaterializedView() (ast.Statement, error) {
	a := &ast.CreateTableAs{Pos: at(p.advance()), Kind: ast.MaterializedView}
	p.i += 2
	var err error
	if a.IfNotExists, err = p.ifNotExists(); err != nil {
		return nil, err
	}
	if a.Name, a.Columns, err = p.nameAndColumns(); err != nil {
		return nil, err
	}
	rest := &ast.CreateTable{}
	if err = p.tableTail(rest); err != nil {
		return nil, err
	}
	a.Options = rest.Options
	return p.queryWithData(a)
}

// queryWithData parses AS query [WITH [NO] DATA].
func (p *parser) queryWithData(a *ast.CreateTableAs) (_ ast.Statement, err error) {
	if a.Query, a.Text, err = p.definingQuery(); err != nil {
		return nil, err
	}
	a.Empty = p.noData()
	return a, nil
}

// noData parses an optional WITH [NO] DATA and reports whether it was WITH NO DATA.
func (p *parser) noData() bool {
	p.acceptWords("with", "data")
	return p.acceptWords("with", "no", "data")
}

// selectInto converts SELECT ... INTO to CREATE TABLE AS.
func selectInto(q *ast.Select, into *intoClause) ast.Statement {
	return &ast.CreateTableAs{Pos: q.Pos, Persistence: into.persistence, Name: into.name, Query: q}
}

// intoClause is the INTO of a SELECT.
type intoClause struct {
	allowed     bool // true if the next SELECT may have an INTO clause
	present     bool
	persistence ast.Persistence
	name        ast.TableName
}

// into parses INTO [TEMP | UNLOGGED] [TABLE] name.
func (s *skeleton) into(allowed bool) (err error) {
	if !allowed {
		return s.errorf(at(s.peek(1)), "SELECT ... INTO is not allowed here")
	}
	s.i++
	c := &s.parser.intoTable
	c.present = true
	switch {
	case s.acceptWord("unlogged"):
		c.persistence = ast.Unlogged
	case s.acceptWord("temp"), s.acceptWord("temporary"), s.acceptWords("local", "temp"), s.acceptWords("local", "temporary"):
		c.persistence = ast.Temporary
	}
	s.acceptWord("table")
	c.name, err = s.qualifiedName()
	return err
}

// refreshView parses REFRESH MATERIALIZED VIEW.
func (p *parser) refreshView() (ast.Statement, error) {
	r := &ast.RefreshView{Pos: at(p.advance())}
	err := p.expectWord("materialized", "view")
	if err != nil {
		return nil, err
	}
	r.Concurrently = p.acceptWord("concurrently")
	if r.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	r.Empty = p.noData()
	return r, nil
}

// relationKind consumes the statement's first keyword and the TABLE, VIEW or MATERIALIZED VIEW that follows it. If
// none of those three follows, it consumes nothing and returns false.
func (p *parser) relationKind() (kind ast.RelationKind, ok bool) {
	switch next := p.peek(1); {
	case next.IsWord("table"):
	case next.IsWord("view"):
		kind = ast.PlainView
	case next.IsWord("materialized") && p.peek(2).IsWord("view"):
		kind = ast.MaterializedView
		p.i++
	default:
		return kind, false
	}
	p.i += 2
	return kind, true
}
