package dialect

import "github.com/ssmr/ssmr/planner/syntax/ast"

// createStatistics parses CREATE STATISTICS.
func (p *parser) createStatistics() (ast.Statement, error) {
	c := &ast.CreateStatistics{Pos: p.pos()}
	p.i += 2
	var err error
	if c.IfNotExists, err = p.ifNotExists(); err != nil {
		return nil, err
	}
	if c.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	if p.atSymbol("(") {
		if c.Kinds, err = p.colIDs(); err != nil {
			return nil, err
		}
	}
	if err := p.expectWord("on"); err != nil {
		return nil, err
	}
	if c.Columns, err = listOf(p, p.statisticsColumn); err != nil {
		return nil, err
	}
	if err := p.expectWord("from"); err != nil {
		return nil, err
	}
	c.Table, err = p.qualifiedName()
	return c, err
}

func (p *parser) statisticsColumn() (ast.Ident, error) {
	if p.atSymbol("(") || p.peek(1).IsSymbol("(") || p.peek(1).IsSymbol(".") {
		return ast.Ident{}, p.unsupported(p.pos(), "CREATE STATISTICS on an expression")
	}
	return p.colID()
}

// alterStatistics parses ALTER STATISTICS.
func (p *parser) alterStatistics() (ast.Statement, error) {
	a := &ast.AlterStatistics{Pos: p.pos()}
	p.i += 2
	a.IfExists = p.ifExists()
	var err error
	if a.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	switch {
	case p.acceptWords("set", "statistics"):
		err = readInto(&a.Target, p.statisticsTarget)
	case a.IfExists:
		err = p.syntaxError()
	case p.acceptWords("rename", "to"):
		err = readInto(&a.Rename, p.colID)
	case p.acceptWords("set", "schema"):
		err = readInto(&a.Schema, p.colID)
	case p.acceptWords("owner", "to"):
		err = readInto(&a.Owner, p.roleName)
	default:
		err = p.syntaxError()
	}
	return a, err
}

func (p *parser) statisticsTarget() (int32, error) {
	negative := p.acceptSymbol("-")
	n, err := p.integer()
	if negative {
		n = -n
	}
	return n, err
}

// dropStatistics parses DROP STATISTICS.
func (p *parser) dropStatistics() (ast.Statement, error) {
	d := &ast.DropStatistics{Pos: p.pos()}
	p.i += 2
	var err error
	d.IfExists, d.Names, d.Cascade, err = parseDropList(p, p.qualifiedName)
	return d, err
}
