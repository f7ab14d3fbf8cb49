package dialect

import (
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
)

// alterCluster parses ALTER CLUSTER.
func (p *parser) alterCluster() (_ ast.Statement, err error) {
	a := &ast.AlterCluster{Pos: p.pos()}
	p.i += 2
	if p.atWord("finalize") {
		if p.i++; !p.acceptSoftKeyword("upgrade") {
			return nil, p.syntaxError()
		}
		return &ast.FinalizeUpgrade{Pos: a.Pos}, nil
	}
	a.Reset, a.Options, err = p.setOrReset()
	return a, err
}

// alterNode parses ALTER NODE. The name may be a string, because host names are rarely valid identifiers.
func (p *parser) alterNode() (_ ast.Statement, err error) {
	a := &ast.AlterNode{Pos: p.pos()}
	p.i += 2
	if t := p.tok(); t.Kind == lexer.KindString {
		a.Name = ast.Ident{Pos: at(p.advance()), Name: t.Text}
	} else if a.Name, err = p.colID(); err != nil {
		return nil, err
	}
	for _, a.Action = range []string{"drain", "resume", "decommission"} {
		if p.acceptSoftKeyword(a.Action) {
			return a, nil
		}
	}
	return nil, p.syntaxError()
}
