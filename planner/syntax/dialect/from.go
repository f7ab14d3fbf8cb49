package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// tableList parses a FROM list and adds its items to the skeleton.
func (s *skeleton) tableList() error {
	for {
		if _, err := s.tableRef(); err != nil {
			return err
		}
		if !s.acceptSymbol(",") {
			return nil
		}
		s.emit(",")
	}
}

func (s *skeleton) table(t ast.TableExpr) {
	s.namePlaceholder('t', len(s.Tables))
	s.Tables = append(s.Tables, t)
}

// tableRef parses a table or a chain of joins, adds it to the skeleton, and reports whether it was a join.
//
// Every join is written as LEFT JOIN ... ON :jN, and Vitess derives the nesting from the positions of the ON
// clauses. A join without a condition gets its ON directly after its right side. A join with a condition gets its
// ON at the position of that condition.
func (s *skeleton) tableRef() (joined bool, err error) {
	if err := s.enter(1); err != nil {
		return false, err
	}
	outer := s.depth
	defer func() { s.depth = outer - 1 }()
	if joined, err = s.tableFactor(); err != nil {
		return false, err
	}
	var open []ast.Join // joins whose condition has not been parsed yet
	for {
		if s.atAnyWord("on", "using") && len(open) > 0 {
			j := open[len(open)-1]
			open = open[:len(open)-1]
			if err := s.joinCondition(&j); err != nil {
				return false, err
			}
			continue
		}
		j, ok, err := s.joinOperator()
		if err != nil {
			return false, err
		}
		if !ok {
			break
		}
		if err := s.enter(1); err != nil {
			return false, err
		}
		joined = true
		s.emit(" left join ")
		if _, err := s.tableFactor(); err != nil {
			return false, err
		}
		if j.Kind == ast.CrossJoin || j.Natural {
			s.join(j)
		} else {
			open = append(open, j)
		}
	}
	if len(open) > 0 {
		return false, s.syntaxError()
	}
	return joined, nil
}

func (s *skeleton) join(j ast.Join) {
	s.emit(" on ")
	s.placeholder('j', len(s.Joins))
	s.Joins = append(s.Joins, j)
}

// joinCondition parses ON or USING.
func (s *skeleton) joinCondition(j *ast.Join) (err error) {
	if s.acceptWord("on") {
		if j.On, err = s.expr(); err != nil {
			return err
		}
		s.join(*j)
		return nil
	}
	s.i++
	if j.Using, err = s.colIDs(); err != nil {
		return err
	}
	if s.acceptWord("as") {
		alias, err := s.colID()
		if err != nil {
			return err
		}
		j.UsingAlias = alias.Name
	}
	s.join(*j)
	return nil
}

// joinOperator parses the keywords between two joined tables, such as LEFT OUTER JOIN, if they come next.
func (s *skeleton) joinOperator() (j ast.Join, ok bool, err error) {
	j.Pos = s.pos()
	if !s.atAnyWord("natural", "cross", "join", "inner", "left", "right", "full") {
		return j, false, nil
	}
	j.Natural = s.acceptWord("natural")
	switch {
	case !j.Natural && s.acceptWord("cross"):
		j.Kind = ast.CrossJoin
	case s.acceptWord("inner"):
	case s.acceptWord("left"):
		j.Kind = ast.LeftJoin
		s.acceptWord("outer")
	case s.acceptWord("right"):
		j.Kind = ast.RightJoin
		s.acceptWord("outer")
	case s.acceptWord("full"):
		j.Kind = ast.FullJoin
		s.acceptWord("outer")
	}
	return j, true, s.expectWord("join")
}

// tableFactor parses one FROM item, without the joins that follow it, and adds it to the skeleton. It reports
// whether the item was a parenthesized join without an alias.
func (s *skeleton) tableFactor() (joined bool, err error) {
	position := s.pos()
	lateral := s.acceptWord("lateral")
	switch {
	case s.atQuery(s.i):
		return false, s.derivedTable(position, lateral)
	case s.atSymbol("(") && !lateral:
		named, err := s.joinInParentheses()
		return !named, err
	case s.atWord("rows") && s.peek(1).IsWord("from") && s.peek(2).IsSymbol("("):
		return false, s.rowsFrom(position, lateral)
	case s.atWord("xmltable"):
		return false, s.unsupported(position, "XMLTABLE")
	case s.atFunction(), s.atValueFunction(), s.atWord("cast"):
		return false, s.tableFunction(position, lateral)
	case lateral:
		return false, s.syntaxError()
	}
	t, err := s.relation()
	if err != nil {
		return false, err
	}
	if t.Alias, t.Columns, err = s.alias(); err != nil {
		return false, err
	}
	if s.atWord("tablesample") {
		return false, s.unsupported(s.pos(), "TABLESAMPLE")
	}
	s.table(t)
	return false, nil
}

// relation parses [ONLY] name [*].
func (p *parser) relation() (*ast.Table, error) {
	t := &ast.Table{Pos: p.pos()}
	var err error
	if p.acceptWord("only") {
		t.Only = true
		paren := p.acceptSymbol("(")
		if t.Name, err = p.qualifiedName(); err != nil {
			return nil, err
		}
		if paren {
			return t, p.expectSymbol(")")
		}
		return t, nil
	}
	t.Name, err = p.qualifiedName()
	p.acceptSymbol("*")
	return t, err
}

// alias parses an optional [AS] name [(columns)].
func (p *parser) alias() (string, []ast.Ident, error) {
	as := p.acceptWord("as")
	if t := p.tok(); !t.IsColID() {
		if as {
			return "", nil, p.syntaxError()
		}
		return "", nil, nil
	}
	name := p.advance().Text
	if !p.atSymbol("(") {
		return name, nil, nil
	}
	columns, err := p.colIDs()
	return name, columns, err
}

// derivedTable parses (query) [AS name] and adds it to the skeleton. The alias is optional, as in PostgreSQL 16.
func (s *skeleton) derivedTable(position ast.Pos, lateral bool) error {
	d := &ast.DerivedTable{Pos: position, Lateral: lateral}
	s.emit("(")
	s.i++
	if _, err := s.query(queryParts{}, false); err != nil {
		return err
	}
	if err := s.expectSymbol(")"); err != nil {
		return err
	}
	s.emit(") as ")
	var err error
	if d.Alias, d.Columns, err = s.alias(); err != nil {
		return err
	}
	s.table(d)
	return nil
}

// joinInParentheses parses (a JOIN b ...) [AS name], adds it to the skeleton, and reports whether it has an alias.
func (s *skeleton) joinInParentheses() (named bool, err error) {
	s.emit("(")
	s.i++
	joined, err := s.tableRef()
	if err != nil {
		return false, err
	}
	if !joined { // a single table in parentheses is invalid
		return false, s.syntaxError()
	}
	last := len(s.Joins) - 1 // the outermost join is added last
	if err := s.expectSymbol(")"); err != nil {
		return false, err
	}
	s.emit(")")
	alias, columns, err := s.alias()
	if alias != "" {
		s.Joins[last].Alias, s.Joins[last].Columns = alias, columns
	}
	return alias != "", err
}

// atFunction reports whether a function call comes next.
func (p *parser) atFunction() bool {
	if !p.tok().IsFunctionName() && !p.tok().IsColID() {
		return false
	}
	n := 1
	for p.peek(n).IsSymbol(".") && p.peek(n+1).IsLabel() {
		n += 2
	}
	return p.peek(n).IsSymbol("(")
}

// atValueFunction reports whether the next token is a function that is written without parentheses, such as
// current_user.
func (p *parser) atValueFunction() bool {
	return p.atAnyWord("current_date", "current_role", "current_user", "session_user", "user", "current_catalog",
		"current_schema", "current_time", "current_timestamp", "localtime", "localtimestamp")
}

// tableFunction parses a function call in FROM and adds it to the skeleton.
func (s *skeleton) tableFunction(position ast.Pos, lateral bool) error {
	call, err := s.functionInFrom()
	if err != nil {
		return err
	}
	return s.functionAlias(&ast.TableFunc{Pos: position, Lateral: lateral, Call: call})
}

// functionInFrom parses a call without OVER.
func (p *parser) functionInFrom() (ast.Expr, error) {
	call, err := p.primary()
	if c, ok := call.(*ast.Call); err == nil && ok && c.Over != nil {
		err = p.errorf(c.Pos, "window functions are not allowed in functions in FROM")
	}
	return call, err
}

// rowsFrom parses ROWS FROM (function [AS (column type, ...)], ...) and adds it to the skeleton.
func (s *skeleton) rowsFrom(position ast.Pos, lateral bool) error {
	f := &ast.TableFunc{Pos: position, Lateral: lateral}
	s.i += 3
	for {
		one := ast.TableFunc{Pos: s.pos()}
		if !s.atFunction() && !s.atValueFunction() {
			return s.syntaxError()
		}
		var err error
		if one.Call, err = s.functionInFrom(); err != nil {
			return err
		}
		if s.acceptWord("as") {
			if !s.atSymbol("(") {
				return s.syntaxError()
			}
			if one.ColumnDefs, err = s.columnDefList(); err != nil {
				return err
			}
		}
		f.RowsFrom = append(f.RowsFrom, one)
		if !s.acceptSymbol(",") {
			break
		}
	}
	if err := s.expectSymbol(")"); err != nil {
		return err
	}
	return s.functionAlias(f)
}

// functionAlias parses the optional WITH ORDINALITY and alias after a function in FROM, and adds the function to
// the skeleton.
func (s *skeleton) functionAlias(f *ast.TableFunc) (err error) {
	if s.atWord("with") && s.peek(1).IsWord("ordinality") {
		s.i += 2
		f.Ordinality = true
	}
	as := s.acceptWord("as")
	if as && s.atSymbol("(") {
		f.ColumnDefs, err = s.columnDefList()
		if err != nil {
			return err
		}
		s.table(f)
		return nil
	}
	if t := s.tok(); t.IsColID() {
		f.Alias = t.Text
		s.i++
		switch {
		case !s.atSymbol("("):
		case s.peek(2).IsSymbol(",") || s.peek(2).IsSymbol(")"):
			f.Columns, err = s.colIDs()
		default:
			f.ColumnDefs, err = s.columnDefList()
		}
		if err != nil {
			return err
		}
	} else if as {
		return s.syntaxError()
	}
	s.table(f)
	return nil
}

// columnDefList parses (name type, ...).
func (p *parser) columnDefList() ([]ast.ColumnDef, error) {
	p.i++
	var defs []ast.ColumnDef
	for {
		def, err := p.typedColumn()
		if err != nil {
			return nil, err
		}
		defs = append(defs, def)
		if !p.acceptSymbol(",") {
			return defs, p.expectSymbol(")")
		}
	}
}

// typedColumn parses name type [COLLATE collation].
func (p *parser) typedColumn() (def ast.ColumnDef, err error) {
	name, err := p.colID()
	if err != nil {
		return def, err
	}
	def.Pos, def.Name = name.Pos, name.Name
	if def.Type, err = p.typeName(); err == nil && p.acceptWord("collate") {
		err = readInto(&def.Collation, p.qualifiedName)
	}
	return def, err
}
