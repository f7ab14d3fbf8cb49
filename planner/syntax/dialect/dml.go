package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// insertStatement parses INSERT.
func (p *parser) insertStatement(with *ast.With) (ast.Statement, error) {
	in := &ast.Insert{Pos: at(p.advance()), With: with}
	s := newSkeleton(p)
	s.emit("insert into `t0` ")
	if err := p.expectWord("into"); err != nil {
		return nil, err
	}
	in.Table.Pos = p.pos()
	var err error
	if in.Table.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	if p.acceptWord("as") {
		alias, err := p.colID()
		if err != nil {
			return nil, err
		}
		in.Table.Alias = alias.Name
	}
	if err := s.insertSource(in); err != nil {
		return nil, err
	}
	if p.atWord("on") {
		if in.OnConflict, err = p.onConflict(); err != nil {
			return nil, err
		}
	}
	if in.Returning, err = p.returning(); err != nil {
		return nil, err
	}
	return in, s.clientError(s.BuildInsert(in))
}

// insertSource parses the column list and the source rows of an INSERT and adds them to the skeleton.
func (s *skeleton) insertSource(in *ast.Insert) error {
	if s.atWords("default", "values") {
		s.emit("values ()")
		s.i += 2
		return nil
	}
	if s.atSymbol("(") && !s.atQuery(s.i) {
		if err := s.insertColumns(); err != nil {
			return err
		}
	}
	var err error
	if in.Overriding, err = s.overriding(); err != nil {
		return err
	}
	if !s.atSelect() {
		return s.syntaxError()
	}
	_, err = s.query(queryParts{}, true)
	return err
}

// overriding parses an optional OVERRIDING clause.
func (p *parser) overriding() (o ast.Overriding, err error) {
	if !p.acceptWord("overriding") {
		return ast.NotOverriding, nil
	}
	switch {
	case p.acceptWord("system"):
		o = ast.OverridingSystem
	case p.acceptWord("user"):
		o = ast.OverridingUser
	default:
		return o, p.syntaxError()
	}
	return o, p.expectWord("value")
}

// insertColumns parses the column list of an INSERT and adds it to the skeleton.
func (s *skeleton) insertColumns() error {
	s.i++
	s.emit("(")
	for {
		name, part, err := s.targetPart()
		if err != nil {
			return err
		}
		s.namePlaceholder('c', len(s.Columns))
		s.Columns = append(s.Columns, name)
		if part != nil {
			s.ColumnSubscripts = append(s.ColumnSubscripts, make([][]ast.Index, len(s.Columns)-len(s.ColumnSubscripts))...)
			s.ColumnSubscripts[len(s.ColumnSubscripts)-1] = part
		}
		if !s.acceptSymbol(",") {
			break
		}
		s.emit(",")
	}
	s.emit(") ")
	return s.expectSymbol(")")
}

// targetColumn parses the name of a column that is assigned as a whole.
func (p *parser) targetColumn() (ast.Ident, error) {
	name, err := p.colID()
	if err == nil && (p.atSymbol(".") || p.atSymbol("[")) {
		return name, p.unsupported(p.pos(), "assignment to a part of a column")
	}
	return name, err
}

// targetPart parses an assignment target: a column name, optionally followed by subscripts, slices and field names.
func (p *parser) targetPart() (name ast.Ident, part []ast.Index, err error) {
	name, err = p.colID()
	for err == nil && (p.atSymbol("[") || p.atSymbol(".")) {
		var i ast.Index
		if p.acceptSymbol(".") {
			err = readInto(&i.Field, p.label)
		} else {
			p.i++
			i, err = p.index()
		}
		if len(part) == lexer.MaxDepth {
			err = lexer.TooDeepError(int(p.pos()))
		}
		part = append(part, i)
	}
	return name, part, err
}

// onConflict parses ON CONFLICT.
func (p *parser) onConflict() (*ast.OnConflict, error) {
	c := &ast.OnConflict{Pos: p.pos()}
	if err := p.expectWord("on", "conflict"); err != nil {
		return nil, err
	}
	switch {
	case p.acceptWords("on", "constraint"):
		name, err := p.colID()
		if err != nil {
			return nil, err
		}
		c.Constraint = name.Name
	case p.atSymbol("("):
		if err := p.conflictTarget(c); err != nil {
			return nil, err
		}
	}
	if err := p.expectWord("do"); err != nil {
		return nil, err
	}
	if p.acceptWord("nothing") {
		return c, nil
	}
	if err := p.expectWord("update", "set"); err != nil {
		return nil, err
	}
	if c.Target == nil && c.Constraint == "" {
		return nil, p.errorf(c.Pos, "ON CONFLICT DO UPDATE requires inference specification or constraint name")
	}
	c.Update = true
	var err error
	if c.Set, err = p.assignments(); err != nil {
		return nil, err
	}
	if p.acceptWord("where") {
		c.UpdateWhere, err = p.expr()
	}
	return c, err
}

// conflictTarget parses (column, ...) [WHERE ...].
func (p *parser) conflictTarget(c *ast.OnConflict) error {
	p.i++
	for {
		k, err := p.indexKey()
		if err != nil {
			return err
		}
		c.Target = append(c.Target, k)
		if !p.acceptSymbol(",") {
			break
		}
	}
	if err := p.expectSymbol(")"); err != nil {
		return err
	}
	if p.acceptWord("where") {
		var err error
		c.Where, err = p.expr()
		return err
	}
	return nil
}

// returning parses an optional RETURNING.
func (p *parser) returning() ([]ast.SelectItem, error) {
	if !p.acceptWord("returning") {
		return nil, nil
	}
	return p.selectItems()
}

// assignments parses the assignment list after SET in an UPDATE.
func (p *parser) assignments() ([]ast.Assignment, error) {
	var list []ast.Assignment
	for {
		a, err := p.assignment()
		if err != nil {
			return nil, err
		}
		list = append(list, a)
		if !p.acceptSymbol(",") {
			return list, nil
		}
	}
}

func (p *parser) assignment() (a ast.Assignment, err error) {
	a.Pos = p.pos()
	if p.acceptSymbol("(") {
		a.Multi = true
		for {
			name, err := p.targetColumn()
			if err != nil {
				return a, err
			}
			a.Columns = append(a.Columns, name)
			if !p.acceptSymbol(",") {
				break
			}
		}
		if err := p.expectSymbol(")"); err != nil {
			return a, err
		}
		if err := p.expectSymbol("="); err != nil {
			return a, err
		}
		a.Value, err = p.multiValue()
		return a, err
	}
	name, part, err := p.targetPart()
	if err != nil {
		return a, err
	}
	a.Columns, a.Part = []ast.Ident{name}, part
	if err := p.expectSymbol("="); err != nil {
		return a, err
	}
	a.Value, err = p.exprOrDefault()
	return a, err
}

// multiValue parses the right-hand side of (a, b) = ..., which is either a subquery or a row that may contain
// DEFAULT.
func (p *parser) multiValue() (ast.Expr, error) {
	start := p.tok()
	if p.atQuery(p.i) {
		query, err := p.subquery()
		return &ast.Subquery{Pos: at(start), Query: query}, err
	}
	r := &ast.Row{Pos: at(start), Explicit: p.acceptWord("row")}
	if !p.acceptSymbol("(") {
		if !r.Explicit {
			if _, err := p.expr(); err != nil {
				return nil, err
			}
			return nil, p.multiValueError(start)
		}
		return nil, p.syntaxError()
	}
	for !p.atSymbol(")") {
		e, err := p.exprOrDefault()
		if err != nil {
			return nil, err
		}
		r.Args = append(r.Args, e)
		if !p.acceptSymbol(",") {
			break
		}
		if p.atSymbol(")") {
			return nil, p.syntaxError()
		}
	}
	if err := p.expectSymbol(")"); err != nil {
		return nil, err
	}
	if len(r.Args) < 2 && !r.Explicit {
		return nil, p.multiValueError(start)
	}
	return r, nil
}

func (p *parser) multiValueError(t *lexer.Token) error {
	return p.unsupported(at(t), "a multiple-column UPDATE item whose source is neither a sub-SELECT nor a ROW() expression")
}

// updateStatement parses UPDATE.
func (p *parser) updateStatement(with *ast.With) (ast.Statement, error) {
	up := &ast.Update{Pos: at(p.advance()), With: with}
	s := newSkeleton(p)
	s.emit("update `t0`")
	if err := s.target(&up.Table); err != nil {
		return nil, err
	}
	if err := p.expectWord("set"); err != nil {
		return nil, err
	}
	var err error
	if s.Assignments, err = p.assignments(); err != nil {
		return nil, err
	}
	if p.acceptWord("from") {
		s.emit(",")
		if err := s.tableList(); err != nil {
			return nil, err
		}
	}
	s.emit(" set ")
	for n := range s.Assignments {
		if n > 0 {
			s.emit(",")
		}
		s.namePlaceholder('a', n)
		s.emit("=")
		s.placeholder('a', n)
	}
	if err := s.where(); err != nil {
		return nil, err
	}
	if up.Returning, err = p.returning(); err != nil {
		return nil, err
	}
	return up, s.clientError(s.BuildUpdate(up))
}

// target parses the target table of an UPDATE, DELETE or MERGE and records it as table 0 of the skeleton.
func (s *skeleton) target(into *ast.Table) error {
	t, err := s.modifiedTable()
	if err != nil {
		return err
	}
	*into = *t
	s.Tables = append(s.Tables, t)
	return nil
}

// modifiedTable parses [ONLY] name [*] [[AS] alias]. The word SET is not treated as an alias unless it follows AS.
func (p *parser) modifiedTable() (*ast.Table, error) {
	t, err := p.relation()
	if err != nil {
		return nil, err
	}
	as := p.acceptWord("as")
	if as || p.tok().IsColID() && !p.atWord("set") {
		alias, err := p.colID()
		if err != nil {
			return nil, err
		}
		t.Alias = alias.Name
	}
	return t, nil
}

// where parses the optional WHERE clause of an UPDATE or DELETE and adds it to the skeleton.
func (s *skeleton) where() error {
	if !s.acceptWord("where") {
		return nil
	}
	if at := s.pos(); s.acceptWords("current", "of") {
		cursor, err := s.colID()
		s.emit(" where ")
		s.expression(&ast.CurrentOf{Pos: at, Cursor: cursor.Name})
		return err
	}
	return s.condition(" where ")
}

// deleteStatement parses DELETE.
func (p *parser) deleteStatement(with *ast.With) (ast.Statement, error) {
	del := &ast.Delete{Pos: at(p.advance()), With: with}
	s := newSkeleton(p)
	s.emit("delete from `t0`")
	if err := p.expectWord("from"); err != nil {
		return nil, err
	}
	if err := s.target(&del.Table); err != nil {
		return nil, err
	}
	if p.acceptWord("using") {
		s.emit(" using `t0`,")
		if err := s.tableList(); err != nil {
			return nil, err
		}
	}
	if err := s.where(); err != nil {
		return nil, err
	}
	var err error
	if del.Returning, err = p.returning(); err != nil {
		return nil, err
	}
	return del, s.clientError(s.BuildDelete(del))
}
