package plpgsql

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// conditional is IF or CASE.
type conditional struct {
	operand     *sqlText // only for CASE x WHEN ...
	operandSlot int
	branches    []branch
	exhaustive  bool // it is an error if no branch is taken
}

type branch struct {
	condition *sqlText // nil for ELSE
	body      []statement
}

func (p *parser) ifStatement() *conditional {
	c := &conditional{}
	for more := true; more; more = p.accept("elsif", "elseif") {
		condition := p.expression("then")
		p.expect("then")
		c.branches = append(c.branches, branch{condition, p.statements("elsif", "elseif", "else", "end")})
	}
	p.elseBranch(c, "if")
	return c
}

func (p *parser) caseStatement() *conditional {
	c, outer := &conditional{exhaustive: true}, p.scope
	operand := fmt.Sprintf("__Case__Variable_%d__", len(p.prog.variables))
	if !p.at("when") {
		c.operand = p.expression("when")
		p.scope = outer.nested("", false)
		c.operandSlot = p.declare(&variable{name: operand})
	}
	p.expect("when")
	for more := true; more; more = p.accept("when") {
		condition := p.expression("then")
		if c.operand != nil {
			condition.SQL, condition.isSimple = `"`+operand+`" IN (`+condition.SQL+")", true
		}
		p.expect("then")
		c.branches = append(c.branches, branch{condition, p.statements("when", "else", "end")})
	}
	p.elseBranch(c, "case")
	p.scope = outer
	return c
}

// elseBranch parses the optional ELSE, and then END with the given keyword.
func (p *parser) elseBranch(c *conditional, keyword string) {
	if p.accept("else") {
		c.branches = append(c.branches, branch{body: p.statements("end")})
	}
	p.expect("end", keyword)
}

func (c *conditional) execute(f *frame) (*jump, error) {
	if c.operand != nil {
		v, err := f.evaluate(c.operand)
		if err == nil {
			err = f.store(c.operandSlot, v)
		}
		if err != nil {
			return nil, err
		}
	}
	for _, b := range c.branches {
		taken, err := f.isTrueOrAbsent(b.condition)
		if err != nil {
			return nil, err
		}
		if taken {
			return f.executeAll(b.body)
		}
	}
	if c.exhaustive {
		return nil, pgerror.New(caseNotFound, "case not found").WithHint("CASE statement is missing ELSE part.")
	}
	return nil, nil
}

func (f *frame) isTrueOrAbsent(condition *sqlText) (bool, error) {
	if condition == nil {
		return true, nil
	}
	return f.isTrue(condition)
}

// exit is EXIT or CONTINUE.
type exit struct {
	jump
	condition *sqlText
}

func (p *parser) exit(resumes bool) *exit {
	e := &exit{jump: jump{resumes: resumes}}
	if p.atName() {
		e.label = p.name()
	}
	s := p.scope
	for s.parent != nil && (e.label == "" && !s.isLoop || e.label != "" && s.label != e.label) {
		s = s.parent
	}
	switch missing := s.parent == nil; {
	case missing && e.label != "":
		p.reject(pgerror.SyntaxError, "there is no label %q attached to any block or loop enclosing this statement", e.label)
	case missing && resumes:
		p.reject(pgerror.SyntaxError, "CONTINUE cannot be used outside a loop")
	case missing:
		p.reject(pgerror.SyntaxError, "EXIT cannot be used outside a loop, unless it has a label")
	case resumes && !s.isLoop:
		p.reject(pgerror.SyntaxError, "block label %q cannot be used in CONTINUE", e.label)
	}
	if p.accept("when") {
		e.condition = p.expression(";")
	}
	return e
}

func (e *exit) execute(f *frame) (*jump, error) {
	if taken, err := f.isTrueOrAbsent(e.condition); !taken {
		return nil, err
	}
	return &e.jump, nil
}

// transactionEnd is COMMIT or ROLLBACK.
type transactionEnd struct{ commit, chain bool }

func (p *parser) transactionEnd(commit bool) transactionEnd {
	t := transactionEnd{commit: commit}
	if p.accept("and") {
		t.chain = !p.accept("no")
		p.expect("chain")
	}
	return t
}

func (t transactionEnd) execute(f *frame) (*jump, error) {
	return nil, f.host.EndTransaction(f.ctx, t.commit, t.chain)
}
