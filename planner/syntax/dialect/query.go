package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
	"github.com/ssmr/ssmr/planner/syntax/dialect/vitess"
)

// atQuery reports whether token i is a parenthesis that encloses a query, rather than an expression or a join.
func (p *parser) atQuery(i int) bool {
	if i+1 >= len(p.toks) || !p.toks[i].IsSymbol("(") {
		return false
	}
	next := &p.toks[i+1]
	switch {
	case next.IsWord("select"), next.IsWord("with"), next.IsWord("table"):
		return true
	case next.IsWord("values"):
		return i+2 < len(p.toks) && p.toks[i+2].IsSymbol("(")
	case !next.IsSymbol("("):
		return false
	}
	end := int(next.Match)
	if end < 0 || end+1 >= len(p.toks) || !p.atQuery(i+1) {
		return false
	}
	after := &p.toks[end+1]
	return after.IsSymbol(")") || isSetOp(after) || after.Kind == lexer.KindKeyword && startsTrailingClause(after.Text)
}

func isSetOp(t *lexer.Token) bool {
	return t.IsWord("union") || t.IsWord("intersect") || t.IsWord("except")
}

// startsTrailingClause reports whether the keyword w starts a clause that can follow the body of a query.
func startsTrailingClause(w string) bool {
	switch w {
	case "order", "limit", "offset", "fetch", "for":
		return true
	}
	return false
}

// atSelect reports whether a query comes next.
func (p *parser) atSelect() bool {
	return p.atAnyWord("select", "values", "table", "with") || p.atQuery(p.i)
}

// subquery parses a query with the parentheses around it.
func (p *parser) subquery() (*ast.Select, error) {
	if err := p.enter(1); err != nil {
		return nil, err
	}
	defer func() { p.depth-- }()
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	q, err := p.selectStatement()
	if err != nil {
		return nil, err
	}
	return q, p.expectSymbol(")")
}

// selectStatement parses a query.
func (p *parser) selectStatement() (*ast.Select, error) {
	s := newSkeleton(p)
	if _, err := s.query(queryParts{}, false); err != nil {
		return nil, err
	}
	return s.buildSelect()
}

// query parses a query (WITH clause, body and trailing clauses) and adds it to the skeleton. If the query is the
// right operand of a set operation, q holds the set operator. A VALUES list may contain DEFAULT only if the defaults
// argument is true.
func (s *skeleton) query(q queryParts, defaults bool) (queryParts, error) {
	if err := s.enter(1); err != nil {
		return q, err
	}
	defer func() { s.depth-- }()
	if q.Position == 0 {
		q.Position = s.pos()
	}
	if s.atWord("with") {
		var err error
		if q.With, err = s.with(); err != nil {
			return q, err
		}
	}
	if s.setOpAhead() == "" && s.atSymbol("(") {
		return s.parenthesised(q)
	}
	if err := s.body(&q, defaults); err != nil {
		return q, err
	}
	if err := s.trailingClauses(&q); err != nil {
		return q, err
	}
	s.finish(q)
	return q, nil
}

// parenthesised parses a parenthesized query and adds it to the skeleton. A WITH clause or trailing clauses outside
// the parentheses are merged into the inner query.
func (s *skeleton) parenthesised(q queryParts) (queryParts, error) {
	if !s.atQuery(s.i) {
		return q, s.syntaxError()
	}
	s.emit("(")
	s.i++
	inner, err := s.query(queryParts{QueryParts: vitess.QueryParts{Op: q.Op, All: q.All}}, false)
	if err != nil {
		return q, err
	}
	if err := s.expectSymbol(")"); err != nil {
		return q, err
	}
	s.emit(")")
	if q.With != nil {
		if inner.With != nil {
			return q, s.errorf(q.With.Pos, "multiple WITH clauses not allowed")
		}
		inner.With = q.With
	}
	if err := s.trailingClauses(&inner); err != nil {
		return q, err
	}
	s.finish(inner)
	return inner, nil
}

// setOpAhead looks ahead in the current query and returns the keyword of its next set operation, or "" if there is
// none.
func (s *skeleton) setOpAhead() string {
	for i := s.i; i < len(s.toks) && s.canceler.step() == nil; i++ { // after a cancellation, Parse returns the error
		t := &s.toks[i]
		switch {
		case t.IsSymbol("(") || t.IsSymbol("["):
			if t.Match < 0 {
				return ""
			}
			i = int(t.Match)
		case t.IsSymbol(")"), t.IsWord("returning"):
			return ""
		case t.IsWord("on") && i+1 < len(s.toks) && s.toks[i+1].IsWord("conflict"):
			return ""
		case isSetOp(t):
			return t.Text
		}
	}
	return ""
}

// body parses the part of a query before ORDER BY and adds it to the skeleton. The body is one primary query, or
// several combined by UNION, INTERSECT and EXCEPT.
func (s *skeleton) body(q *queryParts, defaults bool) error {
	if s.setOpAhead() == "" {
		return s.primaryQuery(q, defaults)
	}
	if err := s.term(queryParts{}); err != nil {
		return err
	}
	for n := 0; s.atAnyWord("union", "except"); n++ {
		if err := s.enter(1); err != nil {
			return err
		}
		defer func() { s.depth-- }()
		op := ast.Union
		if s.atWord("except") {
			op = ast.Except
		}
		if err := s.term(s.setOp(op)); err != nil {
			return err
		}
	}
	return nil
}

// setOp parses a set operator and returns the initial queryParts of the right operand, which record the operator.
// The skeleton text gets UNION ALL, whatever the real operator is.
func (s *skeleton) setOp(op ast.SetOp) queryParts {
	s.i++
	q := queryParts{QueryParts: vitess.QueryParts{Op: op, All: s.acceptWord("all")}}
	if !q.All {
		s.acceptWord("distinct")
	}
	s.emit(" union all ")
	return q
}

// term parses an operand of UNION or EXCEPT and adds it to the skeleton. INTERSECT binds more tightly, so a chain
// of INTERSECTs is one term and is put in parentheses.
func (s *skeleton) term(q queryParts) error {
	if s.setOpAhead() != "intersect" {
		return s.operand(q)
	}
	s.emit("(")
	q.Position = s.pos()
	if err := s.operand(queryParts{}); err != nil {
		return err
	}
	for s.atWord("intersect") {
		if err := s.enter(1); err != nil {
			return err
		}
		defer func() { s.depth-- }()
		if err := s.operand(s.setOp(ast.Intersect)); err != nil {
			return err
		}
	}
	s.finish(q)
	s.emit(")")
	return nil
}

// operand parses one operand of a set operation and adds it to the skeleton.
func (s *skeleton) operand(q queryParts) error {
	s.emit("(")
	if s.atSymbol("(") {
		if !s.atQuery(s.i) {
			return s.syntaxError()
		}
		s.i++
		if _, err := s.query(q, false); err != nil {
			return err
		}
		if err := s.expectSymbol(")"); err != nil {
			return err
		}
	} else {
		q.Position = s.pos()
		if err := s.primaryQuery(&q, false); err != nil {
			return err
		}
		s.finish(q)
	}
	s.emit(")")
	return nil
}

// primaryQuery parses a SELECT, VALUES or TABLE and adds it to the skeleton.
func (s *skeleton) primaryQuery(q *queryParts, defaults bool) error {
	switch {
	case s.atWord("select"):
		return s.selectQuery(q)
	case s.atWord("values"):
		return s.valuesQuery(defaults)
	case s.atWord("table"):
		return s.tableQuery()
	}
	return s.syntaxError()
}

// tableQuery parses TABLE name and adds it to the skeleton as SELECT * FROM name.
func (s *skeleton) tableQuery() error {
	position := at(s.advance())
	s.emit("select ")
	s.list([]ast.SelectItem{{Pos: position, Expr: &ast.ColumnRef{Pos: position, Star: true}}})
	t := &ast.Table{Pos: s.pos()}
	t.Only = s.acceptWord("only")
	var err error
	if t.Name, err = s.qualifiedName(); err != nil {
		return err
	}
	s.acceptSymbol("*")
	s.emit(" from ")
	s.table(t)
	return nil
}

// valuesQuery parses VALUES and adds it to the skeleton.
func (s *skeleton) valuesQuery(defaults bool) error {
	s.emit("values row(")
	s.placeholder('v', len(s.Values))
	s.emit(")")
	s.i++
	var rows [][]ast.Expr
	for {
		if err := s.expectSymbol("("); err != nil {
			return err
		}
		var row []ast.Expr
		if len(rows) > 0 {
			row = make([]ast.Expr, 0, len(rows[0]))
		}
		for {
			var e ast.Expr
			var err error
			if defaults {
				e, err = s.exprOrDefault()
			} else {
				e, err = s.expr()
			}
			if err != nil {
				return err
			}
			row = appendDoubling(row, e)
			if !s.acceptSymbol(",") {
				break
			}
		}
		if rows = appendDoubling(rows, row); len(row) != len(rows[0]) {
			return s.errorf(ast.Pos(row[0].Position()), "VALUES lists must all be the same length")
		}
		if err := s.expectSymbol(")"); err != nil {
			return err
		}
		if !s.acceptSymbol(",") {
			s.Values = append(s.Values, rows)
			return nil
		}
	}
}

// selectQuery parses a plain SELECT and adds it to the skeleton.
func (s *skeleton) selectQuery(q *queryParts) error {
	s.emit("select ")
	s.i++
	into := s.intoTable.allowed
	s.intoTable.allowed = false
	if s.acceptWord("distinct") {
		s.emit("distinct ")
		q.distinct = true
		if s.acceptWord("on") {
			if err := s.expectSymbol("("); err != nil {
				return err
			}
			var err error
			if q.DistinctOn, err = s.exprList(); err != nil {
				return err
			}
			if err := s.expectSymbol(")"); err != nil {
				return err
			}
		}
	} else {
		s.acceptWord("all")
	}
	if err := s.selectList(q); err != nil {
		return err
	}
	if s.atWord("into") {
		if err := s.into(into); err != nil {
			return err
		}
	}
	if s.acceptWord("from") {
		s.emit(" from ")
		if err := s.tableList(); err != nil {
			return err
		}
	}
	if s.acceptWord("where") {
		if err := s.condition(" where "); err != nil {
			return err
		}
	}
	if s.atWords("group", "by") {
		if err := s.groupBy(q); err != nil {
			return err
		}
	}
	if s.acceptWord("having") {
		if err := s.condition(" having "); err != nil {
			return err
		}
	}
	return s.windowClause(q)
}

// selectList parses a select list, which may be empty, and adds it to the skeleton.
func (s *skeleton) selectList(q *queryParts) error {
	if t := s.tok(); t.Kind == lexer.KindEnd || t.IsSymbol(")") || isSetOp(t) || t.Kind == lexer.KindKeyword &&
		(startsTrailingClause(t.Text) || s.atAnyWord("from", "where", "group", "having", "window", "into")) {
		if q.distinct {
			return s.syntaxError()
		}
		q.NoItems = true
		s.emit("null")
		return nil
	}
	items, err := s.selectItems()
	if err != nil {
		return err
	}
	s.list(items)
	return nil
}

// list adds a placeholder for a parsed select list to the skeleton.
func (s *skeleton) list(items []ast.SelectItem) {
	s.placeholder('i', len(s.Items))
	s.Items = append(s.Items, items)
}

// selectItems parses the output expressions of SELECT or RETURNING, with their aliases.
func (p *parser) selectItems() ([]ast.SelectItem, error) {
	var items []ast.SelectItem
	for {
		item := ast.SelectItem{Pos: p.pos()}
		if p.acceptSymbol("*") {
			item.Expr = &ast.ColumnRef{Pos: item.Pos, Star: true}
		} else {
			var err error
			if item.Expr, err = p.expr(); err != nil {
				return nil, err
			}
			if p.acceptWord("as") {
				label, err := p.label()
				if err != nil {
					return nil, err
				}
				item.Alias = label.Name
			} else if t := p.tok(); t.IsBareLabel() {
				item.Alias = t.Text
				p.i++
			}
		}
		items = appendDoubling(items, item)
		if !p.acceptSymbol(",") {
			return items, nil
		}
	}
}

// groupBy parses GROUP BY and adds it to the skeleton.
func (s *skeleton) groupBy(q *queryParts) error {
	s.emit(" group by ")
	s.i += 2
	if s.acceptWord("distinct") {
		q.GroupDistinct = true
	} else {
		s.acceptWord("all")
	}
	for {
		e, err := s.groupingElement()
		if err != nil {
			return err
		}
		s.expression(e)
		if !s.acceptSymbol(",") {
			return nil
		}
		s.emit(",")
	}
}

// groupingElement parses an element of GROUP BY.
func (p *parser) groupingElement() (ast.Expr, error) {
	if err := p.enter(1); err != nil {
		return nil, err
	}
	defer func() { p.depth-- }()
	g := &ast.GroupingSet{Pos: p.pos()}
	var err error
	switch {
	case p.atSymbol("(") && p.peek(1).IsSymbol(")"):
		p.i += 2
		return g, nil
	case p.atAnyWord("rollup", "cube") && p.peek(1).IsSymbol("("):
		g.Kind = ast.Cube
		if p.advance().Text == "rollup" {
			g.Kind = ast.Rollup
		}
		p.i++
		if g.Args, err = p.exprList(); err != nil {
			return nil, err
		}
		return g, p.expectSymbol(")")
	case p.atWords("grouping", "sets"):
		p.i += 2
		g.Kind = ast.Sets
		if err := p.expectSymbol("("); err != nil {
			return nil, err
		}
		for {
			e, err := p.groupingElement()
			if err != nil {
				return nil, err
			}
			g.Args = append(g.Args, e)
			if !p.acceptSymbol(",") {
				return g, p.expectSymbol(")")
			}
		}
	}
	return p.expr()
}

// windowClause parses WINDOW.
func (s *skeleton) windowClause(q *queryParts) error {
	if !s.acceptWord("window") {
		return nil
	}
	for {
		name, err := s.colID()
		if err != nil {
			return err
		}
		if err := s.expectWord("as"); err != nil {
			return err
		}
		w, err := s.window()
		if err != nil {
			return err
		}
		w.Pos, w.Name = name.Pos, name.Name
		q.Windows = append(q.Windows, w)
		if !s.acceptSymbol(",") {
			return nil
		}
	}
}
