package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// transaction parses a transaction control statement, such as BEGIN, COMMIT or SAVEPOINT.
func (p *parser) transaction() (ast.Statement, error) {
	t := p.advance()
	switch t.Text {
	case "start":
		if err := p.expectWord("transaction"); err != nil {
			return nil, err
		}
		modes, err := p.transactionModes(false)
		return &ast.Begin{Pos: at(t), Start: true, Modes: modes}, err
	case "begin":
		p.workOrTransaction()
		modes, err := p.transactionModes(false)
		return &ast.Begin{Pos: at(t), Modes: modes}, err
	case "savepoint":
		name, err := p.colID()
		return &ast.Savepoint{Pos: at(t), Name: name}, err
	case "release":
		p.optionalSavepoint()
		name, err := p.colID()
		return &ast.Release{Pos: at(t), Name: name}, err
	}
	if p.atWord("prepared") && (t.Text == "commit" || t.Text == "rollback") {
		p.i = len(p.toks) - 1
		return &ast.Unsupported{Pos: at(t), What: upper(t.Text) + " PREPARED"}, nil
	}
	p.workOrTransaction()
	if t.Text == "rollback" && p.acceptWord("to") {
		p.optionalSavepoint()
		name, err := p.colID()
		return &ast.RollbackTo{Pos: at(t), Name: name}, err
	}
	chain := false
	if p.acceptWord("and") {
		chain = !p.acceptWord("no")
		if err := p.expectWord("chain"); err != nil {
			return nil, err
		}
	}
	if t.Text == "commit" || t.Text == "end" {
		return &ast.Commit{Pos: at(t), Chain: chain}, nil
	}
	return &ast.Rollback{Pos: at(t), Chain: chain}, nil
}

func (p *parser) workOrTransaction() {
	if !p.acceptWord("work") {
		p.acceptWord("transaction")
	}
}

// optionalSavepoint skips the keyword SAVEPOINT, unless it is the savepoint's name.
func (p *parser) optionalSavepoint() {
	if p.atWord("savepoint") && p.peek(1).IsColID() {
		p.i++
	}
}

// transactionModes parses a list of transaction modes. The commas between them are optional.
func (p *parser) transactionModes(required bool) (ast.TransactionModes, error) {
	var m ast.TransactionModes
	yes, no := true, false
	for n := 0; ; n++ {
		comma := n > 0 && p.acceptSymbol(",")
		switch {
		case p.acceptWord("isolation"):
			level, err := p.isolation()
			if err != nil {
				return m, err
			}
			m.Isolation = level
		case p.acceptWord("read"):
			switch {
			case p.acceptWord("only"):
				m.ReadOnly = &yes
			case p.acceptWord("write"):
				m.ReadOnly = &no
			default:
				return m, p.syntaxError()
			}
		case p.acceptWord("deferrable"):
			m.Deferrable = &yes
		case p.acceptWord("not"):
			if err := p.expectWord("deferrable"); err != nil {
				return m, err
			}
			m.Deferrable = &no
		default:
			if comma || required && n == 0 {
				return m, p.syntaxError()
			}
			return m, nil
		}
	}
}

// isolation parses the isolation level, starting after ISOLATION.
func (p *parser) isolation() (ast.Isolation, error) {
	if err := p.expectWord("level"); err != nil {
		return 0, err
	}
	switch {
	case p.acceptWord("serializable"):
		return ast.Serializable, nil
	case p.acceptWord("repeatable"):
		return ast.RepeatableRead, p.expectWord("read")
	case p.acceptWord("read"):
		if p.acceptWord("uncommitted") {
			return ast.ReadUncommitted, nil
		}
		return ast.ReadCommitted, p.expectWord("committed")
	}
	return 0, p.syntaxError()
}
