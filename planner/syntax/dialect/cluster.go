package dialect

import (
	"strconv"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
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

// nodeName also accepts a string, because host names are rarely valid identifiers.
func (p *parser) nodeName() (ast.Ident, error) {
	if t := p.tok(); t.Kind == lexer.KindString {
		return ast.Ident{Pos: at(p.advance()), Name: t.Text}, nil
	}
	return p.colID()
}

// alterNode parses ALTER NODE.
func (p *parser) alterNode() (_ ast.Statement, err error) {
	a := &ast.AlterNode{Pos: p.pos()}
	p.i += 2
	if a.Name, err = p.nodeName(); err != nil {
		return nil, err
	}
	for _, a.Action = range []string{"drain", "resume", "decommission"} {
		if p.acceptSoftKeyword(a.Action) {
			return a, nil
		}
	}
	return nil, p.syntaxError()
}

// cancelJob parses CANCEL JOB.
func (p *parser) cancelJob() (_ ast.Statement, err error) {
	c := &ast.CancelJob{Pos: at(p.advance())}
	if !p.acceptSoftKeyword("job") {
		return nil, p.syntaxError()
	}
	if c.ID, err = strconv.ParseInt(p.src[p.tok().Start:p.tok().End], 10, 64); err != nil {
		return nil, p.syntaxError()
	}
	p.i++
	return c, nil
}
