package dialect

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
)

// move parses either ssmr's MOVE of rows or PostgreSQL's MOVE of a cursor. The statement moves rows if it has WHERE
// or TO outside of parentheses.
func (p *parser) move() (ast.Statement, error) {
	if !p.movesObjects() {
		return p.fetch()
	}
	m := &ast.Move{Pos: at(p.advance())}
	m.Group = p.acceptWord("group")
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
	if err := p.expectWord("partition"); err != nil {
		return nil, err
	}
	if m.Where == nil {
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
