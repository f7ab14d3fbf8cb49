package plpgsql

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// block is [DECLARE ...] BEGIN ... [EXCEPTION ...] END.
type block struct {
	label    string
	line     int   // of BEGIN
	declared []int // slots
	body     []statement
	handlers []handler
	sqlState int // the slot of SQLSTATE, if there are handlers; SQLERRM follows it
}

// handler is a WHEN clause of an exception block.
type handler struct {
	codes []string // an empty code stands for OTHERS
	body  []statement
}

func (p *parser) block(label string) *block {
	b := &block{label: label}
	outer := p.scope
	p.scope = outer.nested(label, false)
	for p.accept("declare") {
		for !p.atEnd() && !p.at("declare", "begin") {
			p.declaration(b)
			p.expect(";")
		}
	}
	b.line = p.line()
	p.expect("begin")
	b.body = p.statements("exception", "end")
	if p.accept("exception") {
		p.scope = p.scope.nested("", false)
		b.sqlState = p.declare(&variable{name: "sqlstate", typ: typeOf(datum.Text), constant: true})
		p.declare(&variable{name: "sqlerrm", typ: typeOf(datum.Text), constant: true})
		p.expect("when")
		for more := true; more; more = p.accept("when") {
			b.handlers = append(b.handlers, p.handler())
		}
	}
	p.expect("end")
	p.endLabel(label)
	p.scope = outer
	return b
}

func (p *parser) declaration(b *block) {
	if p.at("<<") {
		p.reject(pgerror.SyntaxError, "block label must be placed before DECLARE, not after")
	}
	v := &variable{line: p.line(), name: p.newName()}
	switch {
	case p.accept("alias"):
		p.expect("for")
		slot, ok := p.tryVariable()
		if !ok {
			p.reject(pgerror.UndefinedObject, "variable %q does not exist", strings.Join(p.dottedName(), "."))
		}
		p.scope = p.scope.with(v.name, slot)
		return
	case p.at("cursor", "scroll", "no"):
		p.cursorDeclaration(v)
	default:
		v.constant = p.accept("constant")
		p.dataType(v, ";", "collate", "not", ":=", "=", "default")
		if p.accept("collate") {
			start := p.i
			p.skipTo("statement", ";", "not", ":=", "=", "default")
			if p.i == start {
				p.syntaxError()
			}
			v.collation = p.textSince(start)
		}
		if v.notNull = p.accept("not"); v.notNull {
			p.expect("null")
		}
		if p.accept(":=", "=", "default") {
			v.initial = p.expression(";")
		} else if v.notNull {
			p.reject(pgerror.NullValueNotAllowed, "variable %q must have a default value, since it's declared NOT NULL", v.name)
		}
	}
	b.declared = append(b.declared, p.declare(v))
}

// newName consumes the name in a declaration.
func (p *parser) newName() string {
	if _, duplicate := p.scope.local(p.tok().Text); duplicate && p.tok().IsLabel() {
		p.errorNear("duplicate declaration")
	}
	if !p.tok().IsLabel() {
		p.syntaxError()
	}
	name := p.name()
	if _, _, hides := p.scope.lookup([]string{name}, nil); hides {
		p.prog.shadowing = append(p.prog.shadowing, name)
	}
	return name
}

// dataType parses the type of v, up to one of the terminators.
func (p *parser) dataType(v *variable, terminators ...string) {
	start := p.i
	if slot, ok := p.tryVariable(); ok && p.at("%") && p.is(1, "type") {
		p.expect("%", "type")
		v.typeOf, v.isCursor = &slot, p.prog.variables[slot].isCursor
		return
	}
	p.i = start
	if p.at("pg_catalog") && p.is(1, ".") && p.is(2, "record", "refcursor") {
		p.expect("pg_catalog", ".")
	}
	switch alone := p.is(1, terminators...); {
	case alone && p.accept("record"):
		v.typ = typeOf(datum.Record)
	case alone && p.accept("refcursor"):
		v.typ, v.isCursor = typeOf(datum.RefCursor), true
	default:
		if p.skipTo("statement", terminators...); p.i == start {
			p.errorNear("missing data type declaration")
		}
		v.typeName = p.textSince(start)
	}
}

func (p *parser) handler() (h handler) {
	for more := true; more; more = p.accept("or") {
		switch {
		case p.accept("others"):
			h.codes = append(h.codes, "")
		case p.accept("sqlstate"):
			h.codes = append(h.codes, p.sqlState())
		default:
			h.codes = append(h.codes, p.condition(p.name())...)
		}
	}
	p.expect("then")
	h.body = p.statements("when", "end")
	return h
}

func (b *block) execute(f *frame) (j *jump, err error) {
	for _, slot := range b.declared {
		f.place = place{line: f.prog.variables[slot].line, text: "during statement block local variable initialization"}
		if err := f.initialize(slot); err != nil {
			return nil, err
		}
	}
	if len(b.handlers) == 0 {
		j, err = f.executeAll(b.body)
	} else {
		j, err = b.executeProtected(f)
	}
	if j != nil && b.label != "" && *j == (jump{label: b.label}) {
		j = nil
	}
	return j, err
}

// executeProtected runs the body in a subtransaction. An error undoes its effects on the database, but not its
// assignments.
func (b *block) executeProtected(f *frame) (*jump, error) {
	var j *jump
	var failure error
	f.place = place{line: b.line, text: "during statement block entry"}
	caught, err := f.host.Protect(f.ctx, func() error {
		j, failure = f.executeAll(b.body)
		if failure = f.annotate(failure); failure == nil {
			f.place = place{line: b.line, text: "during statement block exit"}
		}
		return failure
	})
	if err != nil || caught == nil {
		return j, err
	}
	i := slices.IndexFunc(b.handlers, func(h handler) bool { return h.catches(caught.Code) })
	switch {
	case i < 0 && failure != nil:
		return nil, failure
	case i < 0:
		return nil, caught
	}
	outer := f.handling
	f.handling, f.annotated = caught, false
	defer func() { f.handling = outer }()
	for n, text := range [...]string{caught.Code, caught.Message} {
		f.vars.slots[b.sqlState+n].declared = typeOf(datum.Text)
		if err := f.store(b.sqlState+n, textValue(text)); err != nil {
			return nil, err
		}
	}
	return f.executeAll(b.handlers[i].body)
}

func (h *handler) catches(code string) bool {
	return slices.ContainsFunc(h.codes, func(c string) bool {
		if c == "" {
			return code != pgerror.QueryCanceled && code != assertFailure
		}
		return c == code || strings.HasSuffix(c, "000") && strings.HasPrefix(code, c[:2])
	})
}

// initialize gives a declared variable its type and its default value.
func (f *frame) initialize(slot int) error {
	if err := f.resolveType(slot); err != nil {
		return err
	}
	v, null := f.prog.variables[slot], routine.Value{Type: f.vars.slots[slot].declared}
	switch {
	case v.bound != nil:
		return f.store(slot, cursorValue(v.name))
	case v.initial != nil:
		value, err := f.evaluate(v.initial)
		if err != nil {
			return err
		}
		return f.assignVariable(slot, value)
	case null.Type.Domain != 0: // the domain may reject NULL
		return f.assignVariable(slot, routine.Value{Type: typeOf(null.Type.Type)})
	}
	return f.store(slot, null)
}

// resolveType finds the type of a declared variable, once in each call.
func (f *frame) resolveType(slot int) (err error) {
	v, s := f.prog.variables[slot], &f.vars.slots[slot]
	switch {
	case s.declared.Type.OID != 0:
	case v.typeOf != nil:
		s.declared, err = v.withCollation(f.ctx, f.vars.slots[*v.typeOf].declared, f.host.ResolveType)
	default:
		s.declared, err = v.resolveType(f.ctx, f.host.ResolveType)
	}
	return err
}
