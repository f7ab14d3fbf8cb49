package dialect

import (
	"strings"

	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// explain parses EXPLAIN.
func (p *parser) explain() (ast.Statement, error) {
	e := &ast.Explain{Pos: at(p.advance())}
	if p.atSymbol("(") && !p.atQuery(p.i) {
		if err := p.explainOptions(e); err != nil {
			return nil, err
		}
	} else {
		e.Analyze = p.acceptWord("analyze") || p.acceptWord("analyse")
		e.Verbose = p.acceptWord("verbose")
	}
	var err error
	switch {
	case p.atQueryStatement():
		e.Statement, err = p.statement()
	case p.atWord("move") && p.movesObjects():
		e.Statement, err = p.move()
	case p.atWord("alter") && p.atPolicy():
		start := p.i
		e.Statement, err = p.alterPolicy()
		if _, placement := e.Statement.(*ast.AlterPlacementPolicy); err == nil && !placement {
			p.i = start
			return nil, p.syntaxError()
		}
	case p.atWord("execute"):
		e.Statement, err = p.prepared()
	case p.atWord("declare"):
		e.Statement, err = p.cursor()
		if c, ok := e.Statement.(*ast.DeclareCursor); ok {
			e.Statement = c.Query
		}
	case p.atWord("refresh"):
		if e.Statement, err = p.statement(); err == nil {
			e.Statement = &ast.Unsupported{Pos: e.Pos, What: "EXPLAIN of REFRESH MATERIALIZED VIEW"}
		}
	case p.atWord("create"):
		e.Statement, err = p.create()
		switch e.Statement.(type) {
		case *ast.CreateTableAs, *ast.Unsupported:
		default:
			if err == nil {
				return nil, p.syntaxError()
			}
		}
	default:
		return nil, p.syntaxError()
	}
	if s, ok := e.Statement.(*ast.CreateTableAs); ok {
		e.Statement = s.Query
		if s.Execute != nil {
			e.Statement = s.Execute
		}
		if e.Analyze {
			e.Statement = &ast.Unsupported{Pos: s.Pos, What: "EXPLAIN ANALYZE of CREATE TABLE AS"}
		}
	}
	return e, err
}

// explainOptions parses EXPLAIN (name [value], ...).
func (p *parser) explainOptions(e *ast.Explain) error {
	p.i++
	for {
		name, err := p.label()
		if err != nil {
			return err
		}
		o := ast.Option{Pos: name.Pos, Name: name.Name}
		if !p.atSymbol(",") && !p.atSymbol(")") {
			if o.Value, err = p.settingValue(); err != nil {
				return err
			}
		}
		switch o.Name {
		case "analyze", "analyse", "verbose":
			on, ok := booleanOption(o.Value)
			if !ok {
				return p.errorf(o.Pos, "%s requires a Boolean value", o.Name)
			}
			if o.Name == "verbose" {
				e.Verbose = on
			} else {
				e.Analyze = on
			}
		default:
			e.Options = append(e.Options, o)
		}
		if !p.acceptSymbol(",") {
			return p.expectSymbol(")")
		}
	}
}

// booleanOption interprets an option value as a Boolean, like PostgreSQL's defGetBoolean. A missing value means
// true.
func booleanOption(e ast.Expr) (on, ok bool) {
	if e == nil {
		return true, true
	}
	l, isLiteral := e.(*ast.Literal)
	if !isLiteral {
		return false, false
	}
	switch strings.ToLower(l.Text) {
	case "true", "on", "1":
		return true, true
	case "false", "off", "0":
		return false, true
	}
	return false, false
}
