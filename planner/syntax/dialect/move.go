package dialect

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// anyMove parses a statement that begins with MOVE.
func (p *parser) anyMove() (ast.Statement, error) {
	if p.atMoveOf("database") {
		return p.moveDatabase()
	}
	return p.move()
}

// atMoveOf reports whether the statement begins with MOVE <kind> <name> TO. To move a table that is named
// "database" or "schema" under an alias and without WHERE, a statement needs quotes or AS.
func (p *parser) atMoveOf(kind string) bool {
	return p.i+3 < len(p.toks) && p.toks[p.i+1].IsWord(kind) && !p.toks[p.i+2].IsSymbol("*") && p.toks[p.i+3].IsWord("to")
}

func (p *parser) moveDatabase() (_ ast.Statement, err error) {
	m := &ast.MoveDatabase{Pos: p.pos()}
	p.i += 2
	if m.Name, err = p.colID(); err != nil {
		return nil, err
	}
	switch p.i++; {
	case p.acceptWord("policy"):
		p.acceptSoftKeyword("unpin")
		return m, nil
	case p.atWord("partition"):
		return nil, pgerror.NotSupported("moving a database to an existing partition").
			WithHint("Use MOVE DATABASE ... TO NODE, which gives the database a partition of its own, or move the rows of its tables.")
	case !p.acceptSoftKeyword("node"):
		return nil, p.syntaxError()
	}
	node, err := p.nodeName()
	m.Node = &node
	p.acceptSoftKeyword("pin")
	return m, err
}

// move parses either ssmr's MOVE of rows or PostgreSQL's MOVE of a cursor. The statement moves rows if it has WHERE
// or TO outside of parentheses.
func (p *parser) move() (ast.Statement, error) {
	if !p.movesObjects() {
		return p.fetch()
	}
	if p.atMoveOf("database") {
		return nil, pgerror.NotSupported("MOVE DATABASE in EXPLAIN or PREPARE")
	}
	m := &ast.Move{Schema: p.atMoveOf("schema")}
	m.Pos = at(p.advance())
	m.Group = m.Schema && p.acceptWord("schema") || p.acceptWord("group")
	table, err := p.modifiedTable()
	if err != nil {
		return nil, err
	}
	m.Table = *table
	if p.acceptWord("where") {
		if m.Where, err = p.expr(); err != nil {
			return nil, err
		}
	}
	to := p.tok()
	if err := p.expectWord("to"); err != nil {
		return nil, err
	}
	if p.acceptWord("policy") {
		if p.acceptSoftKeyword("unpin") {
			m.Pin = ast.WithoutPin
		}
		return m, nil
	}
	if p.acceptSoftKeyword("node") {
		return p.moveToNode(m)
	}
	if err := p.expectWord("partition"); err != nil {
		return nil, err
	}
	if m.Where == nil && !m.Schema {
		// A forgotten WHERE clause must not move a whole table.
		what := "a whole table"
		if m.Group {
			what = "all groups"
		}
		return nil, pgerror.As(p.syntaxErrorAt(to)).WithHint("WHERE comes before TO PARTITION. MOVE of %s needs WHERE true.", what)
	}
	if m.Partition, err = p.expr(); err != nil {
		return nil, err
	}
	no := p.acceptWord("no")
	switch pin := p.acceptSoftKeyword("pin"); {
	case pin && no:
		m.Pin = ast.WithoutPin
	case pin:
		m.Pin = ast.WithPin
	case no:
		return nil, p.syntaxError()
	}
	return m, nil
}

// moveToNode parses the rest of MOVE ... TO NODE.
func (p *parser) moveToNode(m *ast.Move) (ast.Statement, error) {
	if !m.Group {
		return nil, pgerror.NotSupported("moving rows of a table to a node").
			WithHint("Use TO PARTITION. Only MOVE GROUP, MOVE SCHEMA and MOVE DATABASE accept TO NODE.")
	}
	node, err := p.nodeName()
	m.Node = &node
	p.acceptSoftKeyword("pin")
	return m, err
}

func (p *parser) movesObjects() bool {
	for i := p.i; i < len(p.toks); i++ {
		t := &p.toks[i]
		if t.IsWord("where") || t.IsWord("to") {
			return true
		}
		if t.IsSymbol("(") && t.Match > 0 {
			i = int(t.Match)
		}
	}
	return false
}
