package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// call parses a function call, starting at its opening parenthesis.
func (p *parser) call(first *lexer.Token, parts []string) (ast.Expr, error) {
	c := &ast.Call{Pos: at(first), Name: parts[len(parts)-1]}
	switch len(parts) {
	case 1:
	case 2:
		c.Schema = parts[0]
	case 3:
		c.Catalog, c.Schema = parts[0], parts[1]
	default:
		return nil, p.tooManyNames(at(first), parts...)
	}
	p.i++
	if err := p.arguments(c); err != nil {
		return nil, err
	}
	if t := p.tok(); t.Kind == lexer.KindString && t.Start > 0 {
		return p.typedLiteralWithModifiers(c, t)
	}
	return c, p.callClauses(c)
}

// typedLiteralWithModifiers handles type(n) 'string' for a type whose name is not a keyword. The type(n) part has
// already been parsed as the call c.
func (p *parser) typedLiteralWithModifiers(c *ast.Call, text *lexer.Token) (ast.Expr, error) {
	typ := ast.TypeName{Pos: c.Pos, Catalog: c.Catalog, Schema: c.Schema, Name: c.Name}
	for _, arg := range c.Args {
		l, ok := arg.(*ast.Literal)
		if !ok || l.Kind != ast.Integer || c.Distinct || c.OrderBy != nil || c.ArgNames != nil || c.Variadic {
			return nil, p.syntaxErrorAt(text)
		}
		n, err := parseInt32(l.Text)
		if err != nil {
			return nil, p.syntaxErrorAt(text)
		}
		typ.Mods = append(typ.Mods, n)
	}
	if typ.Mods == nil {
		return nil, p.syntaxErrorAt(text)
	}
	p.i++
	return typedLiteral(typ, text), nil
}

// arguments parses a call's arguments and the closing parenthesis.
func (p *parser) arguments(c *ast.Call) error {
	switch {
	case p.acceptSymbol(")"):
		return nil
	case p.atSymbol("*") && p.peek(1).IsSymbol(")"):
		p.i += 2
		c.Star = true
		return nil
	case p.acceptWord("distinct"):
		c.Distinct = true
	default:
		p.acceptWord("all")
	}
	for {
		if c.Variadic {
			return p.syntaxError() // only the last argument can be VARIADIC
		}
		c.Variadic = p.acceptWord("variadic")
		if err := p.argument(c); err != nil {
			return err
		}
		if !p.acceptSymbol(",") {
			break
		}
	}
	if p.atWords("order", "by") {
		var err error
		if c.OrderBy, err = p.orderBy(); err != nil {
			return err
		}
	}
	return p.expectSymbol(")")
}

// argument parses one argument, which may have a name.
func (p *parser) argument(c *ast.Call) error {
	name := ""
	if next := p.peek(1); p.tok().IsFunctionName() && (next.IsSymbol("=>") || next.IsSymbol(":=")) {
		name = p.tok().Text
		p.i += 2
	}
	e, err := p.expr()
	if err != nil {
		return err
	}
	if name != "" && c.ArgNames == nil {
		c.ArgNames = make([]string, len(c.Args), len(c.Args)+1)
	}
	if c.ArgNames != nil {
		c.ArgNames = append(c.ArgNames, name)
	}
	c.Args = append(c.Args, e)
	return nil
}

// callClauses parses the optional WITHIN GROUP, FILTER and OVER clauses of a function call.
func (p *parser) callClauses(c *ast.Call) error {
	if p.atWords("within", "group") {
		p.i += 2
		if c.OrderBy != nil {
			return p.errorf(c.Pos, "cannot use multiple ORDER BY clauses with WITHIN GROUP")
		}
		if c.Distinct {
			return p.errorf(c.Pos, "cannot use DISTINCT with WITHIN GROUP")
		}
		if c.Variadic {
			return p.errorf(c.Pos, "cannot use VARIADIC with WITHIN GROUP")
		}
		if err := p.expectSymbol("("); err != nil {
			return err
		}
		if !p.atWords("order", "by") {
			return p.syntaxError()
		}
		var err error
		if c.OrderBy, err = p.orderBy(); err != nil {
			return err
		}
		c.WithinGroup = true
		if err := p.expectSymbol(")"); err != nil {
			return err
		}
	}
	if p.atWord("filter") && p.peek(1).IsSymbol("(") {
		p.i += 2
		if err := p.expectWord("where"); err != nil {
			return err
		}
		var err error
		if c.Filter, err = p.expr(); err != nil {
			return err
		}
		if err := p.expectSymbol(")"); err != nil {
			return err
		}
	}
	if !p.acceptWord("over") {
		return nil
	}
	if p.atSymbol("(") {
		w, err := p.window()
		c.Over = &w
		return err
	}
	name, err := p.colID()
	c.Over = &ast.Window{Pos: name.Pos, Name: name.Name}
	return err
}

// window parses a window's definition in parentheses.
func (p *parser) window() (ast.Window, error) {
	w := ast.Window{Pos: p.pos()}
	if err := p.expectSymbol("("); err != nil {
		return w, err
	}
	if t := p.tok(); t.IsColID() && !p.atAnyWord("partition", "range", "rows", "groups") {
		w.Base = t.Text
		p.i++
	}
	var err error
	if p.acceptWords("partition", "by") {
		if w.PartitionBy, err = p.exprList(); err != nil {
			return w, err
		}
	}
	if p.atWords("order", "by") {
		if w.OrderBy, err = p.orderBy(); err != nil {
			return w, err
		}
	}
	if err := p.frame(&w); err != nil {
		return w, err
	}
	return w, p.expectSymbol(")")
}

// frame parses an optional frame of a window.
func (p *parser) frame(w *ast.Window) error {
	switch {
	case p.acceptWord("range"):
		w.Frame = ast.RangeFrame
	case p.acceptWord("rows"):
		w.Frame = ast.RowsFrame
	case p.acceptWord("groups"):
		w.Frame = ast.GroupsFrame
	default:
		return nil
	}
	between := p.acceptWord("between")
	start := p.pos()
	var err error
	if w.Start, err = p.frameBound(); err != nil {
		return err
	}
	w.End = ast.Bound{Kind: ast.CurrentRow}
	if between {
		if err := p.expectWord("and"); err != nil {
			return err
		}
		if w.End, err = p.frameBound(); err != nil {
			return err
		}
	}
	if err := p.checkFrame(w, start); err != nil {
		return err
	}
	if !p.acceptWord("exclude") {
		return nil
	}
	switch {
	case p.acceptWords("current", "row"):
		w.Exclude = ast.ExcludeCurrentRow
	case p.acceptWord("group"):
		w.Exclude = ast.ExcludeGroup
	case p.acceptWord("ties"):
		w.Exclude = ast.ExcludeTies
	case p.acceptWords("no", "others"):
	default:
		return p.syntaxError()
	}
	return nil
}

// checkFrame rejects the combinations of frame bounds that PostgreSQL's gram.y rejects.
func (p *parser) checkFrame(w *ast.Window, start ast.Pos) error {
	code := func(message string) error {
		return windowingError(start, message)
	}
	switch {
	case w.Start.Kind == ast.UnboundedFollowing:
		return code("frame start cannot be UNBOUNDED FOLLOWING")
	case w.End.Kind == ast.UnboundedPreceding:
		return code("frame end cannot be UNBOUNDED PRECEDING")
	case w.Start.Kind == ast.CurrentRow && w.End.Kind == ast.Preceding:
		return code("frame starting from current row cannot have preceding rows")
	case w.Start.Kind == ast.Following && w.End.Kind == ast.Preceding:
		return code("frame starting from following row cannot have preceding rows")
	case w.Start.Kind == ast.Following && w.End.Kind == ast.CurrentRow:
		return code("frame starting from following row cannot end with current row")
	}
	return nil
}

// frameBound parses the start or the end of a window frame.
func (p *parser) frameBound() (ast.Bound, error) {
	switch {
	case p.acceptWords("unbounded", "preceding"):
		return ast.Bound{Kind: ast.UnboundedPreceding}, nil
	case p.acceptWords("unbounded", "following"):
		return ast.Bound{Kind: ast.UnboundedFollowing}, nil
	case p.acceptWords("current", "row"):
		return ast.Bound{Kind: ast.CurrentRow}, nil
	}
	e, err := p.expr()
	if err != nil {
		return ast.Bound{}, err
	}
	switch {
	case p.acceptWord("preceding"):
		return ast.Bound{Kind: ast.Preceding, Offset: e}, nil
	case p.acceptWord("following"):
		return ast.Bound{Kind: ast.Following, Offset: e}, nil
	}
	return ast.Bound{}, p.syntaxError()
}

// orderBy parses ORDER BY.
func (p *parser) orderBy() ([]ast.SortItem, error) {
	p.i += 2
	var items []ast.SortItem
	for {
		item := ast.SortItem{Pos: p.pos()}
		var err error
		if item.Expr, err = p.expr(); err != nil {
			return nil, err
		}
		switch {
		case p.acceptWord("asc"):
		case p.acceptWord("desc"):
			item.Desc = true
		case p.acceptWord("using"):
			if t := p.tok(); t.Kind != lexer.KindOp && t.Kind != lexer.KindSymbol && !t.IsWord("operator") ||
				t.Kind == lexer.KindSymbol && !lexer.IsOperatorChar(t.Text[0]) {
				return nil, p.syntaxError()
			}
			if item.Using, err = p.operatorName(); err != nil {
				return nil, err
			}
		}
		if p.acceptWord("nulls") {
			switch {
			case p.acceptWord("first"):
				item.Nulls = ast.NullsFirst
			case p.acceptWord("last"):
				item.Nulls = ast.NullsLast
			default:
				return nil, p.syntaxError()
			}
		}
		items = append(items, item)
		if !p.acceptSymbol(",") {
			return items, nil
		}
	}
}
