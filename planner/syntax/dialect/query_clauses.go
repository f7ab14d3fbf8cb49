package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
	"github.com/ssmr/ssmr/planner/syntax/dialect/vitess"
)

// trailingClauses parses the clauses after the body of a query: first ORDER BY, and then LIMIT, OFFSET, FETCH and
// FOR UPDATE in any order. ORDER BY is added to the skeleton text, and the others are stored in q.
func (s *skeleton) trailingClauses(q *queryParts) error {
	if s.atWords("order", "by") {
		if q.ordered {
			return s.errorf(at(s.peek(2)), "multiple ORDER BY clauses not allowed")
		}
		q.ordered = true
		s.emit(" order by ")
		items, err := s.orderBy()
		if err != nil {
			return err
		}
		s.placeholder('s', len(s.Sorts))
		s.Sorts = append(s.Sorts, items)
	}
	// LIMIT (or FETCH) and OFFSET may each appear once. Locking clauses may come before or after them.
	var limit, offset bool
	for {
		var err error
		switch {
		case s.atWord("limit"), s.atWord("fetch"):
			if limit {
				return s.syntaxError()
			}
			if q.limited {
				return s.errorf(at(s.peek(1)), "multiple LIMIT clauses not allowed")
			}
			limit = true
			err = s.limit(q)
		case s.atWord("offset"):
			if offset {
				return s.syntaxError()
			}
			if q.Offset != nil {
				return s.errorf(at(s.peek(1)), "multiple OFFSET clauses not allowed")
			}
			offset = true
			err = s.offset(q)
		case s.atWord("for"):
			err = s.locking(q)
		default:
			q.limited = q.limited || limit
			return s.checkTies(q)
		}
		if err != nil {
			return err
		}
	}
}

// limit parses LIMIT or FETCH FIRST.
func (s *skeleton) limit(q *queryParts) (err error) {
	position := s.pos()
	if s.acceptWord("limit") {
		if s.acceptWord("all") {
			return nil
		}
		q.Limit, err = s.expr()
		if l, ok := q.Limit.(*ast.Literal); ok && l.Kind == ast.Null {
			q.Limit = nil // LIMIT NULL is LIMIT ALL
		}
		if err == nil && s.atSymbol(",") {
			return s.errorf(position, "LIMIT #,# syntax is not supported")
		}
		return err
	}
	fetch := s.advance()
	if !s.acceptWord("first") && !s.acceptWord("next") {
		return s.syntaxError()
	}
	if s.atAnyWord("row", "rows") {
		q.Limit = &ast.Literal{Pos: at(fetch), Kind: ast.Integer, Text: "1"}
	} else if q.Limit, err = s.fetchCount(); err != nil {
		return err
	}
	if !s.acceptWord("row") && !s.acceptWord("rows") {
		return s.syntaxError()
	}
	if s.acceptWords("with", "ties") {
		q.WithTies = true
		return nil
	}
	return s.expectWord("only")
}

// fetchCount parses the count of FETCH FIRST, which is a signed number or a primary expression.
func (s *skeleton) fetchCount() (ast.Expr, error) {
	if t := s.tok(); t.IsSymbol("+") || t.IsSymbol("-") {
		s.i++
		if k := s.tok().Kind; k != lexer.KindInteger && k != lexer.KindNumeric {
			return nil, s.syntaxError()
		}
		x, err := s.primary()
		if err != nil {
			return nil, err
		}
		return applySign(t, x), nil
	}
	return s.primary()
}

// offset parses OFFSET n [ROW | ROWS].
func (s *skeleton) offset(q *queryParts) (err error) {
	s.i++
	if q.Offset, err = s.expr(); err != nil {
		return err
	}
	if !s.acceptWord("row") {
		s.acceptWord("rows")
	}
	return nil
}

// locking parses a locking clause, such as FOR UPDATE or FOR SHARE.
func (s *skeleton) locking(q *queryParts) error {
	l := ast.Locking{Pos: s.pos()}
	s.i++
	switch {
	case s.acceptWord("update"):
		l.Strength = ast.ForUpdate
	case s.acceptWords("no", "key", "update"):
		l.Strength = ast.ForNoKeyUpdate
	case s.acceptWord("share"):
		l.Strength = ast.ForShare
	case s.acceptWords("key", "share"):
		l.Strength = ast.ForKeyShare
	case s.acceptWords("read", "only"):
		return nil
	default:
		return s.syntaxError()
	}
	if s.acceptWord("of") {
		var err error
		if l.Of, err = s.qualifiedNames(); err != nil {
			return err
		}
	}
	switch {
	case s.acceptWord("nowait"):
		l.Wait = ast.LockNoWait
	case s.acceptWords("skip", "locked"):
		l.Wait = ast.LockSkip
	}
	q.Locking = append(q.Locking, l)
	return nil
}

// checkTies enforces PostgreSQL's restrictions on WITH TIES.
func (s *skeleton) checkTies(q *queryParts) error {
	if !q.WithTies {
		return nil
	}
	if !q.ordered {
		return s.errorf(0, "WITH TIES cannot be specified without ORDER BY clause")
	}
	for _, l := range q.Locking {
		if l.Wait == ast.LockSkip {
			return s.errorf(l.Pos, "SKIP LOCKED and WITH TIES options cannot be used together")
		}
	}
	return nil
}

// with parses a WITH clause. Each query in it is parsed as a separate statement.
func (p *parser) with() (*ast.With, error) {
	w := &ast.With{Pos: at(p.advance())}
	w.Recursive = p.acceptWord("recursive")
	into := p.intoTable.allowed
	p.intoTable.allowed = false
	defer func() { p.intoTable.allowed = into }()
	for {
		c, err := p.cte()
		if err != nil {
			return nil, err
		}
		w.Tables = append(w.Tables, c)
		if !p.acceptSymbol(",") {
			return w, nil
		}
	}
}

// cte parses one query of a WITH clause.
func (p *parser) cte() (ast.CTE, error) {
	name, err := p.colID()
	c := ast.CTE{Pos: name.Pos, Name: name.Name}
	if err != nil {
		return c, err
	}
	if p.atSymbol("(") {
		if c.Columns, err = p.colIDs(); err != nil {
			return c, err
		}
	}
	if err := p.expectWord("as"); err != nil {
		return c, err
	}
	switch {
	case p.acceptWords("not", "materialized"):
		c.Materialized = ast.MaterializedNever
	case p.acceptWord("materialized"):
		c.Materialized = ast.MaterializedAlways
	}
	if err := p.expectSymbol("("); err != nil {
		return c, err
	}
	if c.Query, err = p.queryStatement(); err != nil {
		return c, err
	}
	if err := p.expectSymbol(")"); err != nil {
		return c, err
	}
	if p.atWord("search") {
		if c.Search, err = p.search(); err != nil {
			return c, err
		}
	}
	if p.atWord("cycle") {
		c.Cycle, err = p.cycle()
	}
	return c, err
}

// search parses SEARCH DEPTH FIRST BY columns SET column.
func (p *parser) search() (*ast.Search, error) {
	s := &ast.Search{Pos: p.pos()}
	p.i++
	if s.Breadth = p.acceptWord("breadth"); !s.Breadth {
		if err := p.expectWord("depth"); err != nil {
			return nil, err
		}
	}
	if !p.acceptWords("first", "by") {
		return nil, p.syntaxError()
	}
	var err error
	if s.By, err = p.columnList(); err != nil {
		return nil, err
	}
	if err = p.expectWord("set"); err == nil {
		s.Set, err = p.colID()
	}
	return s, err
}

// cycle parses CYCLE columns SET column [TO value DEFAULT value] USING column.
func (p *parser) cycle() (*ast.Cycle, error) {
	c := &ast.Cycle{Pos: p.pos()}
	p.i++
	var err error
	if c.Columns, err = p.columnList(); err != nil {
		return nil, err
	}
	if err = p.expectWord("set"); err != nil {
		return nil, err
	}
	if c.Set, err = p.colID(); err != nil {
		return nil, err
	}
	if p.acceptWord("to") {
		if c.To, err = p.expr(); err != nil {
			return nil, err
		}
		if err = p.expectWord("default"); err != nil {
			return nil, err
		}
		if c.Default, err = p.expr(); err != nil {
			return nil, err
		}
	}
	if err = p.expectWord("using"); err == nil {
		c.Using, err = p.colID()
	}
	return c, err
}

// columnList parses a comma-separated list of column names.
func (p *parser) columnList() ([]ast.Ident, error) { return listOf(p, p.colID) }

// queryStatement parses a SELECT, INSERT, UPDATE, DELETE or MERGE, with its WITH.
func (p *parser) queryStatement() (ast.Statement, error) {
	if err := p.enter(1); err != nil {
		return nil, err
	}
	defer func() { p.depth-- }()
	start := p.i
	var with *ast.With
	if p.atWord("with") {
		var err error
		if with, err = p.with(); err != nil {
			return nil, err
		}
	}
	if !p.atSelect() { // only a top-level SELECT may have INTO
		p.intoTable.allowed = false
	}
	switch t := p.tok(); {
	case t.IsWord("insert"):
		return p.insertStatement(with)
	case t.IsWord("update"):
		return p.updateStatement(with)
	case t.IsWord("delete"):
		return p.deleteStatement(with)
	case t.IsWord("merge"):
		return p.mergeStatement(with)
	}
	if with == nil {
		p.i = start
	}
	s := newSkeleton(p)
	q := queryParts{QueryParts: vitess.QueryParts{With: with, Position: ast.Pos(p.toks[start].Char)}}
	if _, err := s.query(q, false); err != nil {
		return nil, err
	}
	return s.buildSelect()
}
