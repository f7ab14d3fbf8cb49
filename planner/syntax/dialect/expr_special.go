package dialect

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

func parseInt32(s string) (int32, error) {
	n, err := strconv.ParseInt(s, 10, 32)
	return int32(n), err
}

func windowingError(position ast.Pos, message string) error {
	return pgerror.New(pgerror.WindowingError, "%s", message).At(position.Position())
}

// specialCall parses a function call that has special syntax, such as EXTRACT(field FROM x). t is the current
// token, a keyword followed by a parenthesis. ok is false if the keyword has no special syntax.
func (p *parser) specialCall(t *lexer.Token) (e ast.Expr, ok bool, err error) {
	read := p.specialSyntax(t.Text)
	if read == nil {
		switch t.Text {
		case "xmlconcat", "xmlelement", "xmlexists", "xmlforest", "xmlparse", "xmlpi", "xmlroot", "xmlserialize":
			return nil, true, p.unsupported(at(t), "XML")
		case "treat":
			return nil, true, p.unsupported(at(t), "TREAT")
		}
		return nil, false, nil
	}
	p.i += 2
	if e, err = read(t); err != nil {
		return nil, true, err
	}
	if err = p.expectSymbol(")"); err != nil {
		return nil, true, err
	}
	if c, ok := e.(*ast.Call); ok {
		c.Special = true // FILTER and OVER cannot follow
	}
	return e, true, nil
}

// specialSyntax returns the method that parses the arguments of the named function, or nil if the function has no
// special syntax.
func (p *parser) specialSyntax(name string) func(*lexer.Token) (ast.Expr, error) {
	switch name {
	case "cast":
		return p.castCall
	case "coalesce", "greatest", "least", "grouping":
		return p.listCall
	case "nullif":
		return p.nullIf
	case "extract":
		return p.extract
	case "normalize":
		return p.normalize
	case "position":
		return p.position
	case "substring":
		return p.substring
	case "overlay":
		return p.overlay
	case "trim":
		return p.trim
	}
	return nil
}

// castCall parses CAST(x AS type).
func (p *parser) castCall(t *lexer.Token) (ast.Expr, error) {
	x, err := p.expr()
	if err != nil {
		return nil, err
	}
	if err := p.expectWord("as"); err != nil {
		return nil, err
	}
	typ, err := p.typeName()
	return &ast.Cast{Pos: at(t), X: x, Type: typ}, err
}

// listCall parses COALESCE, GREATEST, LEAST and GROUPING.
func (p *parser) listCall(t *lexer.Token) (ast.Expr, error) {
	args, err := p.exprList()
	switch t.Text {
	case "coalesce":
		return &ast.Coalesce{Pos: at(t), Args: args}, err
	case "grouping":
		return &ast.Grouping{Pos: at(t), Args: args}, err
	}
	return &ast.MinMax{Pos: at(t), Least: t.Text == "least", Args: args}, err
}

// nullIf parses NULLIF(l, r).
func (p *parser) nullIf(t *lexer.Token) (ast.Expr, error) {
	l, err := p.expr()
	if err != nil {
		return nil, err
	}
	if err := p.expectSymbol(","); err != nil {
		return nil, err
	}
	r, err := p.expr()
	return &ast.NullIf{Pos: at(t), L: l, R: r}, err
}

// extract parses EXTRACT(field FROM x).
func (p *parser) extract(t *lexer.Token) (ast.Expr, error) {
	field := p.tok()
	switch {
	case field.Kind == lexer.KindIdent, field.Kind == lexer.KindString,
		p.atAnyWord("year", "month", "day", "hour", "minute", "second"):
		p.i++
	default:
		return nil, p.syntaxError()
	}
	if err := p.expectWord("from"); err != nil {
		return nil, err
	}
	x, err := p.expr()
	name := &ast.Literal{Pos: at(field), Kind: ast.String, Text: field.Text}
	return &ast.Call{Pos: at(t), Name: "extract", Args: []ast.Expr{name, x}}, err
}

// normalize parses NORMALIZE(x [, form]).
func (p *parser) normalize(t *lexer.Token) (ast.Expr, error) {
	x, err := p.expr()
	if err != nil {
		return nil, err
	}
	var form []ast.Expr
	if p.acceptSymbol(",") {
		if form = p.normalForm(); form == nil {
			return nil, p.syntaxError()
		}
	}
	return &ast.Call{Pos: at(t), Name: "normalize", Args: append([]ast.Expr{x}, form...)}, nil
}

// normalForm parses an optional Unicode normalization form, and returns it as a list of at most one argument.
func (p *parser) normalForm() []ast.Expr {
	if !p.atAnyWord("nfc", "nfd", "nfkc", "nfkd") {
		return nil
	}
	t := p.tok()
	p.i++
	return []ast.Expr{&ast.Literal{Pos: at(t), Kind: ast.String, Text: strings.ToUpper(t.Text)}}
}

// position parses POSITION(a IN b), which is position(b, a).
func (p *parser) position(t *lexer.Token) (ast.Expr, error) {
	a, err := p.basicExpr()
	if err != nil {
		return nil, err
	}
	if err := p.expectWord("in"); err != nil {
		return nil, err
	}
	b, err := p.basicExpr()
	return &ast.Call{Pos: at(t), Name: "position", Args: []ast.Expr{b, a}}, err
}

// substring parses SUBSTRING(x FROM a FOR b), its variants, and substring(x, a, b).
func (p *parser) substring(t *lexer.Token) (ast.Expr, error) {
	c := &ast.Call{Pos: at(t), Name: "substring"}
	x, err := p.firstArgOrPlainCall(c)
	if err != nil || x == nil {
		return c, err
	}
	var from, length ast.Expr
	switch {
	case p.acceptWord("similar"):
		if from, err = p.expr(); err != nil {
			return nil, err
		}
		if err = p.expectWord("escape"); err != nil {
			return nil, err
		}
		if length, err = p.expr(); err != nil {
			return nil, err
		}
	case p.atAnyWord("from", "for"):
		for p.atAnyWord("from", "for") {
			word := p.tok()
			target := &from
			if p.advance().Text == "for" {
				target = &length
			}
			if *target != nil {
				return nil, p.syntaxErrorAt(word)
			}
			if *target, err = p.expr(); err != nil {
				return nil, err
			}
		}
		if from == nil { // substring(x for n) starts at 1 and casts n to integer
			from = &ast.Literal{Pos: at(t), Kind: ast.Integer, Text: "1"}
			length = &ast.Cast{Pos: ast.Pos(length.Position()), X: length,
				Type: ast.TypeName{Pos: ast.Pos(length.Position()), Name: "int4"}}
		}
	}
	c.Args = append(c.Args, x)
	for _, e := range []ast.Expr{from, length} {
		if e != nil {
			c.Args = append(c.Args, e)
		}
	}
	return c, nil
}

// firstArgOrPlainCall parses and returns the first argument of a function that has both a special syntax and the
// ordinary call syntax. If the call uses the ordinary syntax, it instead parses all arguments into c and returns
// nil.
func (p *parser) firstArgOrPlainCall(c *ast.Call) (ast.Expr, error) {
	if p.atSymbol(")") {
		return nil, nil
	}
	// Do not backtrack after parsing an argument: the work would double with each nesting level.
	next := p.peek(1)
	if !p.tok().IsFunctionName() || !next.IsSymbol("=>") && !next.IsSymbol(":=") {
		x, err := p.expr()
		if err != nil {
			return nil, err
		}
		if !p.atSymbol(",") && !p.atSymbol(")") {
			return x, nil
		}
		c.Args = []ast.Expr{x}
		if !p.acceptSymbol(",") {
			return nil, nil
		}
	}
	for {
		if err := p.argument(c); err != nil {
			return nil, err
		}
		if !p.acceptSymbol(",") {
			return nil, nil
		}
	}
}

// overlay parses OVERLAY(x PLACING y FROM a FOR b).
func (p *parser) overlay(t *lexer.Token) (ast.Expr, error) {
	c := &ast.Call{Pos: at(t), Name: "overlay"}
	x, err := p.firstArgOrPlainCall(c)
	if err != nil || x == nil {
		return c, err
	}
	c.Args = append(c.Args, x)
	for _, w := range []string{"placing", "from", "for"} {
		if w == "for" && !p.atWord("for") {
			break
		}
		if err := p.expectWord(w); err != nil {
			return nil, err
		}
		e, err := p.expr()
		if err != nil {
			return nil, err
		}
		c.Args = append(c.Args, e)
	}
	return c, nil
}

// trim parses TRIM([BOTH|LEADING|TRAILING] [chars] FROM x) and its variants.
func (p *parser) trim(t *lexer.Token) (ast.Expr, error) {
	c := &ast.Call{Pos: at(t), Name: "btrim"}
	switch {
	case p.acceptWord("both"):
	case p.acceptWord("leading"):
		c.Name = "ltrim"
	case p.acceptWord("trailing"):
		c.Name = "rtrim"
	}
	var err error
	if p.acceptWord("from") {
		c.Args, err = p.exprList()
		return c, err
	}
	first, err := p.expr()
	if err != nil {
		return nil, err
	}
	if p.acceptWord("from") {
		if c.Args, err = p.exprList(); err != nil {
			return nil, err
		}
		c.Args = append(c.Args, first)
		return c, nil
	}
	c.Args = []ast.Expr{first}
	for p.acceptSymbol(",") {
		e, err := p.expr()
		if err != nil {
			return nil, err
		}
		c.Args = append(c.Args, e)
	}
	return c, nil
}
