package dialect

import (
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// primary parses an operand without operators (gram.y: c_expr).
func (p *parser) primary() (ast.Expr, error) {
	t := p.tok()
	switch t.Kind {
	case lexer.KindInteger:
		p.i++
		return &ast.Literal{Pos: at(t), Kind: ast.Integer, Text: t.Text}, nil
	case lexer.KindNumeric:
		p.i++
		return &ast.Literal{Pos: at(t), Kind: ast.Numeric, Text: t.Text}, nil
	case lexer.KindString:
		p.i++
		return &ast.Literal{Pos: at(t), Kind: ast.String, Text: t.Text}, nil
	case lexer.KindBits:
		p.i++
		return &ast.Literal{Pos: at(t), Kind: ast.Bits, Text: t.Text}, nil
	case lexer.KindHex:
		p.i++
		return &ast.Literal{Pos: at(t), Kind: ast.HexBits, Text: t.Text}, nil
	case lexer.KindParam:
		return p.param()
	case lexer.KindIdent:
		return p.name()
	case lexer.KindKeyword:
		return p.keywordPrimary(t)
	case lexer.KindSymbol:
		if t.Text == "(" {
			return p.parenthesis()
		}
	}
	return nil, p.syntaxError()
}

// param parses $n.
func (p *parser) param() (ast.Expr, error) {
	t := p.advance()
	n, err := strconv.Atoi(t.Text)
	if err != nil || n < 1 || n > MaxParams {
		return nil, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%s", t.Text).At(int(t.Char))
	}
	return p.indirection(&ast.Param{Pos: at(t), Number: n})
}

// parenthesis parses a query, an expression or a row in parentheses.
func (p *parser) parenthesis() (ast.Expr, error) {
	t := p.tok()
	if p.atQuery(p.i) {
		query, err := p.subquery()
		if err != nil {
			return nil, err
		}
		return p.indirection(&ast.Subquery{Pos: at(t), Query: query})
	}
	p.i++
	e, err := p.expr()
	if err != nil {
		return nil, err
	}
	if p.acceptSymbol(")") {
		return p.indirection(e)
	}
	args := []ast.Expr{e}
	for p.acceptSymbol(",") {
		if e, err = p.expr(); err != nil {
			return nil, err
		}
		args = append(args, e)
	}
	if len(args) == 1 {
		return nil, p.syntaxError()
	}
	return &ast.Row{Pos: at(t), Args: args}, p.expectSymbol(")")
}

// indirection parses the subscripts and field selections that follow x.
func (p *parser) indirection(x ast.Expr) (ast.Expr, error) {
	for n := 0; ; n++ {
		t := p.tok()
		if n > lexer.MaxDepth {
			return nil, lexer.TooDeepError(int(t.Char))
		}
		switch {
		case p.acceptSymbol("."):
			if p.acceptSymbol("*") {
				x = &ast.Field{Pos: at(t), X: x}
				continue
			}
			name, err := p.label()
			if err != nil {
				return nil, err
			}
			x = &ast.Field{Pos: at(t), X: x, Name: name.Name}
		case p.atSymbol("["):
			s := &ast.Subscript{Pos: at(t), X: x}
			for p.acceptSymbol("[") {
				i, err := p.index()
				if err != nil {
					return nil, err
				}
				if s.Indexes = append(s.Indexes, i); len(s.Indexes) > lexer.MaxDepth {
					return nil, lexer.TooDeepError(int(t.Char))
				}
			}
			x = s
		default:
			return x, nil
		}
	}
}

// index parses a subscript or slice, starting after its opening bracket.
func (p *parser) index() (i ast.Index, err error) {
	if !p.atSymbol(":") {
		if i.At, err = p.expr(); err != nil {
			return i, err
		}
	}
	if p.acceptSymbol(":") {
		i.Slice = true
		i.Lower, i.At = i.At, nil
		if !p.atSymbol("]") {
			if i.Upper, err = p.expr(); err != nil {
				return i, err
			}
		}
	}
	return i, p.expectSymbol("]")
}

// name parses an expression that starts with an ordinary name: a column reference, a function call, or a typed
// literal (type 'string').
func (p *parser) name() (ast.Expr, error) {
	first := p.tok()
	p.i++
	var buf [4]string
	parts := append(buf[:0], first.Text)
	for p.atSymbol(".") && p.peek(1).IsLabel() && len(parts) < 4 {
		parts = append(parts, p.peek(1).Text)
		p.i += 2
	}
	switch next := p.tok(); {
	case next.IsSymbol("("):
		if len(parts) == 1 && !first.IsFunctionName() || len(parts) > 1 && !first.IsColID() {
			return nil, p.syntaxErrorAt(next)
		}
		return p.call(first, parts)
	case next.Kind == lexer.KindString && len(parts) <= 3 && (len(parts) > 1 && first.IsColID() || len(parts) == 1 && first.IsFunctionName()):
		p.i++
		typ := ast.TypeName{Pos: at(first), Name: parts[len(parts)-1]}
		switch len(parts) {
		case 2:
			typ.Schema = parts[0]
		case 3:
			typ.Catalog, typ.Schema = parts[0], parts[1]
		}
		return typedLiteral(typ, next), nil
	}
	if !first.IsColID() {
		return nil, p.syntaxError()
	}
	ref := &ast.ColumnRef{Pos: at(first), Parts: append([]string(nil), parts...)}
	if p.atSymbol(".") && p.peek(1).IsSymbol("*") {
		p.i += 2
		ref.Star = true
		if p.atSymbol(".") || p.atSymbol("[") {
			return nil, p.errorf(ref.Pos, "improper use of \"*\"")
		}
		return ref, nil
	}
	return p.indirection(ref)
}

// typedLiteral returns the cast that type 'text' stands for.
func typedLiteral(typ ast.TypeName, text *lexer.Token) ast.Expr {
	return &ast.Cast{Pos: typ.Pos, X: &ast.Literal{Pos: at(text), Kind: ast.String, Text: text.Text}, Type: typ}
}

// typeConstant tries to parse type 'string' if the type name is a keyword. It returns false, and consumes nothing,
// if the tokens are not a typed literal.
func (p *parser) typeConstant() (ast.Expr, bool, error) {
	start := p.i
	typ, err := p.simpleType(true)
	if e := pgerror.As(err); e != nil && e.Code != pgerror.SyntaxError {
		return nil, true, err
	}
	if err != nil || p.tok().Kind != lexer.KindString {
		p.i = start
		return nil, false, nil
	}
	text := p.advance()
	if typ.Name == "interval" && typ.Mods == nil {
		if err := p.intervalFields(&typ); err != nil {
			return nil, true, err
		}
	}
	return typedLiteral(typ, text), true, nil
}

// keywordPrimary parses an operand that starts with a keyword.
func (p *parser) keywordPrimary(t *lexer.Token) (ast.Expr, error) {
	if isTypeWord(t.Text) {
		if e, ok, err := p.typeConstant(); ok {
			return e, err
		}
	}
	paren := p.peek(1).IsSymbol("(")
	switch t.Text {
	case "null":
		p.i++
		return &ast.Literal{Pos: at(t), Kind: ast.Null}, nil
	case "true", "false":
		p.i++
		return &ast.Literal{Pos: at(t), Kind: ast.Bool, Text: t.Text}, nil
	case "case":
		return p.caseExpr()
	case "array":
		return p.arrayExpr()
	case "row":
		if paren {
			return p.rowExpr()
		}
	case "exists":
		if paren && p.atQuery(p.i+1) {
			p.i++
			query, err := p.subquery()
			return &ast.Exists{Pos: at(t), Query: query}, err
		}
	case "collation":
		if p.peek(1).IsWord("for") {
			return nil, p.unsupported(at(t), "COLLATION FOR")
		}
	case "unique":
		return nil, p.unsupported(at(t), "UNIQUE (query)")
	case "current_date", "current_role", "current_user", "session_user", "user", "current_catalog":
		p.i++
		return &ast.Value{Pos: at(t), Name: t.Text, Precision: -1}, nil
	case "current_schema":
		if !paren {
			p.i++
			return &ast.Value{Pos: at(t), Name: t.Text, Precision: -1}, nil
		}
	case "current_time", "current_timestamp", "localtime", "localtimestamp":
		return p.timeValue()
	}
	if paren {
		if e, ok, err := p.specialCall(t); ok {
			return e, err
		}
	}
	if t.IsReserved() {
		return nil, p.syntaxError()
	}
	return p.name()
}

// timeValue parses current_time, current_timestamp, localtime or localtimestamp, with an optional precision.
func (p *parser) timeValue() (ast.Expr, error) {
	t := p.advance()
	v := &ast.Value{Pos: at(t), Name: t.Text, Precision: -1}
	if !p.acceptSymbol("(") {
		return v, nil
	}
	n, err := p.integer()
	if err != nil {
		return nil, err
	}
	v.Precision = int(n)
	return v, p.expectSymbol(")")
}

// caseExpr parses CASE.
func (p *parser) caseExpr() (ast.Expr, error) {
	e := &ast.Case{Pos: at(p.advance())}
	var err error
	if !p.atWord("when") {
		if e.Operand, err = p.expr(); err != nil {
			return nil, err
		}
	}
	for p.atWord("when") {
		w := ast.When{Pos: at(p.advance())}
		if w.Cond, err = p.expr(); err != nil {
			return nil, err
		}
		if err = p.expectWord("then"); err != nil {
			return nil, err
		}
		if w.Result, err = p.expr(); err != nil {
			return nil, err
		}
		e.Whens = append(e.Whens, w)
	}
	if e.Whens == nil {
		return nil, p.syntaxError()
	}
	if p.acceptWord("else") {
		if e.Else, err = p.expr(); err != nil {
			return nil, err
		}
	}
	return e, p.expectWord("end")
}

// arrayExpr parses ARRAY[...] or ARRAY(query).
func (p *parser) arrayExpr() (ast.Expr, error) {
	t := p.advance()
	if p.atSymbol("(") && p.atQuery(p.i) {
		query, err := p.subquery()
		return &ast.ArraySubquery{Pos: at(t), Query: query}, err
	}
	if !p.atSymbol("[") {
		return nil, p.syntaxError()
	}
	return p.arrayElements(t)
}

// arrayElements parses the [...] of an ARRAY constructor. If the first element is in brackets, every element must
// be a bracketed subarray.
func (p *parser) arrayElements(t *lexer.Token) (ast.Expr, error) {
	if err := p.enter(1); err != nil {
		return nil, err
	}
	defer func() { p.depth-- }()
	a := &ast.Array{Pos: at(t)}
	if err := p.expectSymbol("["); err != nil {
		return nil, err
	}
	if p.acceptSymbol("]") {
		return a, nil
	}
	nested := p.atSymbol("[")
	for {
		var e ast.Expr
		var err error
		if nested {
			e, err = p.arrayElements(p.tok())
		} else {
			e, err = p.expr()
		}
		if err != nil {
			return nil, err
		}
		a.Elems = appendDoubling(a.Elems, e)
		if !p.acceptSymbol(",") {
			return a, p.expectSymbol("]")
		}
	}
}

// rowExpr parses ROW(...).
func (p *parser) rowExpr() (ast.Expr, error) {
	r := &ast.Row{Pos: at(p.advance()), Explicit: true}
	p.i++
	if p.acceptSymbol(")") {
		return r, nil
	}
	var err error
	if r.Args, err = p.exprList(); err != nil {
		return nil, err
	}
	if err = p.expectSymbol(")"); err != nil {
		return nil, err
	}
	return r, nil
}
