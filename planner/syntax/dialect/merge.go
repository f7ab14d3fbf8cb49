package dialect

import "github.com/ssmr/ssmr/planner/syntax/ast"

// mergeStatement parses MERGE. Its source is passed to Vitess as the USING clause of a DELETE.
func (p *parser) mergeStatement(with *ast.With) (ast.Statement, error) {
	m := &ast.Merge{Pos: at(p.advance()), With: with}
	s := newSkeleton(p)
	s.emit("delete from `t0` using `t0`,")
	if err := p.expectWord("into"); err != nil {
		return nil, err
	}
	if err := s.target(&m.Table); err != nil {
		return nil, err
	}
	if err := p.expectWord("using"); err != nil {
		return nil, err
	}
	if _, err := s.tableRef(); err != nil {
		return nil, err
	}
	if err := p.expectWord("on"); err != nil {
		return nil, err
	}
	var err error
	if m.On, err = p.expr(); err != nil {
		return nil, err
	}
	for {
		c, err := p.mergeClause()
		if err != nil {
			return nil, err
		}
		if m.Clauses = append(m.Clauses, c); !p.atWord("when") {
			break
		}
	}
	var source ast.Delete
	if err := s.clientError(s.BuildDelete(&source)); err != nil {
		return nil, err
	}
	m.Source = source.Using[0]
	return m, nil
}

// mergeClause parses WHEN [NOT] MATCHED ... THEN ...
func (p *parser) mergeClause() (c ast.MergeClause, err error) {
	c.Pos = p.pos()
	if err := p.expectWord("when"); err != nil {
		return c, err
	}
	c.New = p.acceptWord("not")
	if err := p.expectWord("matched"); err != nil {
		return c, err
	}
	if p.acceptWord("and") {
		if c.And, err = p.expr(); err != nil {
			return c, err
		}
	}
	if err := p.expectWord("then"); err != nil {
		return c, err
	}
	switch {
	case p.acceptWords("do", "nothing"):
	case c.New && p.atWord("insert"):
		c.Insert, err = p.mergeInsert()
	case !c.New && p.acceptWords("update", "set"):
		c.Set, err = p.assignments()
	case !c.New && p.acceptWord("delete"):
		c.Delete = true
	default:
		err = p.syntaxError()
	}
	return c, err
}

// mergeInsert parses INSERT [(columns)] [OVERRIDING ...] VALUES (...) or DEFAULT VALUES.
func (p *parser) mergeInsert() (in *ast.Insert, err error) {
	in = &ast.Insert{Pos: at(p.advance())}
	if p.acceptWords("default", "values") {
		return in, nil
	}
	if p.atSymbol("(") {
		if in.Columns, err = p.colIDs(); err != nil {
			return nil, err
		}
	}
	if in.Overriding, err = p.overriding(); err != nil {
		return nil, err
	}
	in.Source = &ast.Select{Pos: p.pos()}
	if err := p.expectWord("values"); err != nil {
		return nil, err
	}
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	var row []ast.Expr
	for {
		x, err := p.exprOrDefault()
		if err != nil {
			return nil, err
		}
		if row = append(row, x); !p.acceptSymbol(",") {
			break
		}
	}
	in.Source.Values = [][]ast.Expr{row}
	return in, p.expectSymbol(")")
}
