package dialect

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// atCreateTrigger reports whether the statement is CREATE [OR REPLACE] [CONSTRAINT] TRIGGER.
func (p *parser) atCreateTrigger() bool {
	n := 1
	if p.peek(n).IsWord("or") && p.peek(n+1).IsWord("replace") {
		n += 2
	}
	if p.peek(n).IsWord("constraint") {
		n++
	}
	return p.peek(n).IsWord("trigger")
}

// createTrigger parses CREATE TRIGGER.
func (p *parser) createTrigger() (_ ast.Statement, err error) {
	c := &ast.CreateTrigger{Pos: at(p.advance())}
	c.Replace, c.Constraint = p.acceptWords("or", "replace"), p.acceptWord("constraint")
	p.advance()
	if c.Name, err = p.colID(); err != nil {
		return nil, err
	}
	switch {
	case p.acceptWord("after"):
		c.Timing = "AFTER"
	case !c.Constraint && p.acceptWord("before"):
		c.Timing = "BEFORE"
	case !c.Constraint && p.acceptWords("instead", "of"):
		c.Timing = "INSTEAD OF"
	default:
		return nil, p.syntaxError()
	}
	if err := p.triggerEvents(c); err != nil {
		return nil, err
	}
	if c.Table, err = p.onTable(); err != nil {
		return nil, err
	}
	options := p.plainTriggerOptions
	if c.Constraint {
		options = p.constraintTriggerOptions
	}
	if err := options(c); err != nil {
		return nil, err
	}
	if p.acceptWord("when") {
		if c.When, err = p.condition(); err != nil {
			return nil, err
		}
	}
	if err := p.triggerFunction(c); err != nil {
		return nil, err
	}
	if c.Replace && c.Constraint {
		return nil, pgerror.NotSupported("CREATE OR REPLACE CONSTRAINT TRIGGER")
	}
	return c, nil
}

// triggerEvents parses event [OR ...].
func (p *parser) triggerEvents(c *ast.CreateTrigger) (err error) {
	for more := true; more; more = p.acceptWord("or") {
		if !p.atAnyWord("insert", "update", "delete", "truncate") {
			return p.syntaxError()
		}
		t := p.advance()
		event := upper(t.Text)
		if slices.Contains(c.Events, event) {
			return pgerror.New(pgerror.SyntaxError, "duplicate trigger events specified at or near \"%s\"", event).At(at(t).Position())
		}
		if c.Events = append(c.Events, event); event == "UPDATE" && p.acceptWord("of") {
			if c.Columns, err = listOf(p, p.colID); err != nil {
				return err
			}
		}
	}
	return nil
}

// plainTriggerOptions parses [REFERENCING ...] [FOR [EACH] {ROW | STATEMENT}].
func (p *parser) plainTriggerOptions(c *ast.CreateTrigger) (err error) {
	for more := p.acceptWord("referencing"); more; more = p.atAnyWord("old", "new") {
		var t ast.TriggerTransition
		if t.New = p.acceptWord("new"); !t.New && !p.acceptWord("old") {
			return p.syntaxError()
		}
		if t.Row = p.acceptWord("row"); !t.Row && !p.acceptWord("table") {
			return p.syntaxError()
		}
		p.acceptWord("as")
		if t.Name, err = p.colID(); err != nil {
			return err
		}
		c.Transitions = append(c.Transitions, t)
	}
	if !p.acceptWord("for") {
		return nil
	}
	p.acceptWord("each")
	if c.Row = p.acceptWord("row"); c.Row {
		return nil
	}
	return p.expectWord("statement")
}

// constraintTriggerOptions parses [FROM table] [deferrability] FOR EACH ROW.
func (p *parser) constraintTriggerOptions(c *ast.CreateTrigger) error {
	if p.acceptWord("from") {
		if err := readInto(&c.From, p.qualifiedName); err != nil {
			return err
		}
	}
	var mode ast.Constraint
	for immediate := false; ; {
		start := p.pos()
		immediate = immediate || p.atWords("not", "deferrable")
		if !p.deferrable(&mode) {
			break
		}
		if immediate && mode.Deferred {
			return p.errorf(start, "constraint declared INITIALLY DEFERRED must be DEFERRABLE")
		}
	}
	c.Deferrable, c.Deferred, c.Row = mode.Deferrable, mode.Deferred, true
	return p.expectWord("for", "each", "row")
}

// triggerFunction parses EXECUTE {FUNCTION | PROCEDURE} name (argument, ...).
func (p *parser) triggerFunction(c *ast.CreateTrigger) (err error) {
	if err := p.expectWord("execute"); err != nil {
		return err
	}
	if !p.acceptWord("function") && !p.acceptWord("procedure") {
		return p.syntaxError()
	}
	if c.Function, err = p.qualifiedName(); err != nil {
		return err
	}
	if err := p.expectSymbol("("); err != nil {
		return err
	}
	if !p.atSymbol(")") {
		if c.Args, err = listOf(p, p.triggerArgument); err != nil {
			return err
		}
	}
	return p.expectSymbol(")")
}

// triggerArgument parses a string, a number or a name. The function receives each of them as a string.
func (p *parser) triggerArgument() (string, error) {
	if t := p.tok(); t.IsLabel() || t.Kind == lexer.KindInteger || t.Kind == lexer.KindNumeric {
		return p.advance().Text, nil
	}
	return p.stringLiteral()
}

// alterTrigger parses ALTER TRIGGER.
func (p *parser) alterTrigger() (_ ast.Statement, err error) {
	r := &ast.RenameTrigger{Pos: p.pos()}
	p.i += 2
	if r.Name, err = p.colID(); err != nil {
		return nil, err
	}
	if r.Table, err = p.onTable(); err != nil {
		return nil, err
	}
	if p.atAnyWord("depends", "no") {
		return p.unsupportedAlter(r.Pos, "TRIGGER")
	}
	if err := p.expectWord("rename", "to"); err != nil {
		return nil, err
	}
	r.To, err = p.colID()
	return r, err
}

// dropTrigger parses DROP TRIGGER.
func (p *parser) dropTrigger() (_ ast.Statement, err error) {
	d := &ast.DropTrigger{Pos: p.pos()}
	p.i += 2
	d.IfExists = p.ifExists()
	if d.Name, err = p.colID(); err != nil {
		return nil, err
	}
	d.Table, err = p.onTable()
	p.dropBehavior()
	return d, err
}

// atSetTriggers reports whether an ENABLE or DISABLE TRIGGER action comes next.
func (p *parser) atSetTriggers() bool {
	return p.atWords("disable", "trigger") || p.atWords("enable", "trigger") || p.atWords("enable", "replica", "trigger") || p.atWords("enable", "always", "trigger")
}

// setTriggers parses the action that atSetTriggers has found.
func (p *parser) setTriggers() (ast.AlterAction, error) {
	t := p.advance()
	a := &ast.SetTriggers{Pos: at(t), Disable: t.IsWord("disable")}
	if !p.atWord("trigger") {
		a.Role = p.advance().Text
	}
	p.advance()
	if a.Role == "" && p.atAnyWord("all", "user") {
		a.User = p.advance().IsWord("user")
		return a, nil
	}
	name, err := p.colID()
	a.Name = name.Name
	return a, err
}
