package dialect

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// copy parses COPY.
func (p *parser) copy() (ast.Statement, error) {
	c := &ast.Copy{Pos: at(p.advance())}
	for i := range p.toks {
		if t := &p.toks[i]; t.Kind == lexer.KindParam {
			return nil, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%s", t.Text).At(int(t.Char))
		}
	}
	if p.atWord("binary") {
		c.Options = append(c.Options, ast.CopyOption{Pos: at(p.advance()), Name: "format", Given: true, Text: "binary"})
	}
	if err := p.copyTarget(c); err != nil {
		return nil, err
	}
	if err := p.copyEndpoint(c); err != nil {
		return nil, err
	}
	if p.acceptWord("using") || p.atWord("delimiters") {
		if !p.atWord("delimiters") {
			return nil, p.syntaxError()
		}
		if err := p.copyString(c, "delimiter"); err != nil {
			return nil, err
		}
	}
	with := p.acceptWord("with")
	if err := p.copyOptions(c); err != nil {
		return nil, err
	}
	if with && len(c.Options) == 0 && p.tok().Kind != lexer.KindEnd {
		return nil, p.syntaxError()
	}
	if t := p.tok(); p.acceptWord("where") {
		var err error
		if c.Where, err = p.expr(); err != nil {
			return nil, err
		}
		if !c.From {
			return nil, p.errorf(at(t), "WHERE clause not allowed with COPY TO")
		}
	}
	return c, nil
}

// copyTarget parses the table or query of a COPY, followed by FROM or TO.
func (p *parser) copyTarget(c *ast.Copy) (err error) {
	if p.acceptSymbol("(") {
		if !p.atQueryStatement() && !p.atSymbol("(") {
			return p.syntaxError()
		}
		if c.Query, err = p.queryStatement(); err != nil {
			return err
		}
		if err := p.expectSymbol(")"); err != nil {
			return err
		}
		return p.expectWord("to")
	}
	if c.Table, err = p.qualifiedName(); err != nil {
		return err
	}
	if p.atSymbol("(") {
		if c.Columns, err = p.colIDs(); err != nil {
			return err
		}
	}
	if c.From = p.acceptWord("from"); c.From {
		return nil
	}
	return p.expectWord("to")
}

// copyEndpoint parses the source or destination of the data. As in PostgreSQL, STDIN and STDOUT are
// interchangeable.
func (p *parser) copyEndpoint(c *ast.Copy) error {
	t := p.tok()
	what := "COPY TO a file"
	if c.From {
		what = "COPY FROM a file"
	}
	switch {
	case p.acceptWord("stdin"), p.acceptWord("stdout"):
		return nil
	case p.acceptWord("program"):
		what = "COPY with a program"
		if p.tok().Kind != lexer.KindString {
			return p.syntaxError()
		}
	case t.Kind != lexer.KindString:
		return p.syntaxError()
	}
	return pgerror.NotSupported("%s", what).At(int(t.Char)).
		WithHint("Anyone can COPY to stdout or from stdin. psql's \\copy command also works for anyone.")
}

// copyOptions parses the options of COPY, in either the parenthesized or the old syntax.
func (p *parser) copyOptions(c *ast.Copy) error {
	if !p.acceptSymbol("(") {
		for p.tok().Kind != lexer.KindEnd && !p.atWord("where") {
			if err := p.oldCopyOption(c); err != nil {
				return err
			}
		}
		return nil
	}
	for {
		name, err := p.label()
		if err != nil {
			return err
		}
		o := ast.CopyOption{Pos: name.Pos, Name: name.Name}
		if !p.atSymbol(",") && !p.atSymbol(")") {
			if err := p.copyValue(&o); err != nil {
				return err
			}
		}
		c.Options = append(c.Options, o)
		if !p.acceptSymbol(",") {
			return p.expectSymbol(")")
		}
	}
}

// copyValue parses the value of an option.
func (p *parser) copyValue(o *ast.CopyOption) (err error) {
	o.Given = true
	t := p.tok()
	switch {
	case p.acceptSymbol("*"):
		o.All = true
	case t.IsSymbol("("):
		o.Columns, err = p.colIDs()
	case t.IsLabel(), t.Kind == lexer.KindString, t.Kind == lexer.KindInteger, t.Kind == lexer.KindNumeric:
		o.Text = t.Text
		p.i++
	default:
		return p.syntaxError()
	}
	return err
}

// oldCopyOption parses an option in the syntax used before PostgreSQL 9.0.
func (p *parser) oldCopyOption(c *ast.Copy) (err error) {
	t := p.tok()
	o := ast.CopyOption{Pos: at(t), Name: t.Text}
	switch {
	case p.acceptWord("binary"), p.acceptWord("csv"):
		o.Name, o.Given, o.Text = "format", true, t.Text
	case p.acceptWord("header"), p.acceptWord("freeze"):
	case p.atAnyWord("delimiter", "null", "quote", "escape", "encoding"):
		return p.copyString(c, t.Text)
	case p.acceptWord("force"):
		switch {
		case p.acceptWord("quote"):
			o.Name = "force_quote"
		case p.acceptWords("not", "null"):
			o.Name = "force_not_null"
		case p.acceptWord("null"):
			o.Name = "force_null"
		default:
			return p.syntaxError()
		}
		o.Given = true
		if o.Name == "force_quote" && p.acceptSymbol("*") {
			o.All = true
			break
		}
		for {
			name, err := p.colID()
			if err != nil {
				return err
			}
			if o.Columns = append(o.Columns, name); !p.acceptSymbol(",") {
				break
			}
		}
	default:
		return p.syntaxError()
	}
	c.Options = append(c.Options, o)
	return nil
}

// copyString parses an old-style option with a string value, such as DELIMITER [AS] ','.
func (p *parser) copyString(c *ast.Copy, name string) (err error) {
	o := ast.CopyOption{Pos: at(p.advance()), Name: name, Given: true}
	p.acceptWord("as")
	o.Text, err = p.stringLiteral()
	c.Options = append(c.Options, o)
	return err
}
