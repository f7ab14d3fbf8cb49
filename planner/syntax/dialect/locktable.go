package dialect

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// lockTable parses LOCK TABLE.
func (p *parser) lockTable() (ast.Statement, error) {
	l := &ast.LockTable{Pos: at(p.advance()), Mode: lockmode.AccessExclusive}
	p.acceptWord("table")
	for {
		table, err := p.relation()
		if err != nil {
			return nil, err
		}
		if l.Tables = append(l.Tables, *table); !p.acceptSymbol(",") {
			break
		}
	}
	if p.acceptWord("in") {
		if !p.lockMode(l) || !p.acceptWord("mode") {
			return nil, p.syntaxError()
		}
	}
	l.NoWait = p.acceptWord("nowait")
	return l, nil
}

// lockMode parses a lock mode. If the name of one mode is a prefix of another, the longer name wins.
func (p *parser) lockMode(l *ast.LockTable) bool {
	for mode := lockmode.AccessExclusive; ; mode-- {
		if words := strings.Fields(mode.String()); p.acceptWords(append(words, "mode")...) {
			p.i--
			l.Mode = mode
			return true
		}
		if mode == lockmode.AccessShare {
			return false
		}
	}
}
