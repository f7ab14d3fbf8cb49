package dialect

import (
	"strconv"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// cursor parses DECLARE, FETCH and CLOSE.
func (p *parser) cursor() (ast.Statement, error) {
	switch {
	case p.atWord("declare"):
		return p.declare()
	case p.atWord("fetch"):
		return p.fetch()
	}
	c := &ast.CloseCursor{Pos: at(p.advance())}
	if p.acceptWord("all") {
		c.All = true
		return c, nil
	}
	name, err := p.colID()
	c.Name = name.Name
	return c, err
}

// declare parses DECLARE.
func (p *parser) declare() (ast.Statement, error) {
	d := &ast.DeclareCursor{Pos: at(p.advance())}
	name, err := p.colID()
	if err != nil {
		return nil, err
	}
	d.Name = name.Name
	for !p.atWord("cursor") {
		switch {
		case p.acceptWords("no", "scroll"):
			d.NoScroll = true
		case p.acceptWord("scroll"):
			d.Scroll = true
		case p.acceptWord("binary"):
			d.Binary = true
		case p.acceptWord("insensitive"):
			d.Insensitive = true
		case p.acceptWord("asensitive"):
		default:
			return nil, p.syntaxError()
		}
	}
	p.i++
	if p.acceptWords("with", "hold") {
		d.Hold = true
	} else {
		p.acceptWords("without", "hold")
	}
	if err := p.expectWord("for"); err != nil {
		return nil, err
	}
	if !p.atSelect() {
		return nil, p.syntaxError()
	}
	start := p.i
	if d.Query, err = p.selectStatement(); err != nil {
		return nil, err
	}
	d.Text, d.Offset = p.textSince(start), int(p.toks[start].Char)-1
	return d, nil
}

// fetch parses FETCH, or MOVE of a cursor.
func (p *parser) fetch() (ast.Statement, error) {
	f := &ast.Fetch{Pos: p.pos(), Move: p.atWord("move"), Count: 1}
	p.i++
	if err := p.fetchDirection(f); err != nil {
		return nil, err
	}
	if !p.acceptWord("from") {
		p.acceptWord("in")
	}
	name, err := p.colID()
	f.Cursor = name.Name
	return f, err
}

// fetchDirection parses an optional direction and count.
func (p *parser) fetchDirection(f *ast.Fetch) error {
	// The last word of the statement is the cursor name, even if it is a keyword.
	if p.peek(1).Kind == lexer.KindEnd {
		return nil
	}
	switch {
	case p.acceptWord("next"):
	case p.acceptWord("prior"):
		f.Direction = ast.Backward
	case p.acceptWord("first"):
		f.Direction = ast.Absolute
	case p.acceptWord("last"):
		f.Direction, f.Count = ast.Absolute, -1
	case p.acceptWord("absolute"):
		f.Direction = ast.Absolute
		return p.fetchNumber(f)
	case p.acceptWord("relative"):
		f.Direction = ast.Relative
		return p.fetchNumber(f)
	case p.acceptWord("all"):
		f.All = true
	case p.acceptWord("forward"):
		return p.fetchForward(f)
	case p.acceptWord("backward"):
		f.Direction = ast.Backward
		return p.fetchForward(f)
	default:
		if t := p.tok(); t.Kind == lexer.KindInteger || t.IsSymbol("-") || t.IsSymbol("+") {
			return p.fetchNumber(f)
		}
	}
	return nil
}

// fetchForward parses the optional count of FORWARD and BACKWARD.
func (p *parser) fetchForward(f *ast.Fetch) error {
	if p.acceptWord("all") {
		f.All = true
		return nil
	}
	if t := p.tok(); t.Kind == lexer.KindInteger || t.IsSymbol("-") || t.IsSymbol("+") {
		return p.fetchNumber(f)
	}
	return nil
}

func (p *parser) fetchNumber(f *ast.Fetch) error {
	t := p.tok()
	e, err := p.signedNumber()
	if err != nil {
		return err
	}
	n, err := strconv.ParseInt(e.(*ast.Literal).Text, 10, 32)
	if err != nil {
		return p.syntaxErrorAt(t)
	}
	f.Count = n
	return nil
}
