package plpgsql

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/routine"
)

const (
	maxCursors    = 1000 // that are open in one call
	maxCursorArgs = 100
)

// boundCursor is the query in the declaration of a cursor variable.
type boundCursor struct {
	args  []int // slots
	query query
}

// cursorSet holds the open cursors of a call. A cursor variable holds the name of one of them.
type cursorSet struct {
	byName map[string]cursor
	opened int // the number of cursors that were ever opened
}

type cursor struct {
	rows   *routine.Result
	number int
}

// closeSince closes the cursors that were opened after s.opened had the given value.
func (s *cursorSet) closeSince(opened int) {
	for name, c := range s.byName {
		if c.number > opened {
			s.close(name)
		}
	}
}

func (s *cursorSet) closeAll() { s.closeSince(0) }

func (s *cursorSet) close(name string) {
	closeResult(s.byName[name].rows)
	delete(s.byName, name)
}

// scrollOption parses an optional [NO] SCROLL. It has no effect, because FETCH rejects other directions than NEXT.
func (p *parser) scrollOption() {
	if p.accept("no") || p.at("scroll") {
		p.expect("scroll")
	}
}

func (p *parser) cursorDeclaration(v *variable) {
	v.typ, v.isCursor, v.bound = typeOf(datum.Text), true, &boundCursor{}
	p.scrollOption()
	p.expect("cursor")
	outer := p.scope
	p.scope = outer.nested(v.name, false)
	if p.accept("(") {
		for more := true; more; more = p.accept(",") {
			arg := &variable{line: p.line(), name: p.newName()}
			p.dataType(arg, ")", ",")
			v.bound.args = append(v.bound.args, p.declare(arg))
		}
		if len(v.bound.args) > maxCursorArgs {
			p.reject(pgerror.TooManyArguments, "cursors cannot have more than %d arguments", maxCursorArgs)
		}
		p.expect(")")
	}
	p.expectOneOf("for", "is")
	v.bound.query.text = p.sqlStatement(";")
	p.scope = outer
}

func (p *parser) cursorVariable() int {
	slot, ok := p.tryVariable()
	if !ok {
		p.reject(pgerror.SyntaxError, "%q is not a known variable", p.name())
	} else if v := p.prog.variables[slot]; !v.isCursor {
		p.reject(pgerror.DatatypeMismatch, "variable %q must be of type cursor or refcursor", v.name)
	}
	return slot
}

// openCursor is OPEN.
type openCursor struct {
	slot  int
	args  []assignment
	query query
}

func (p *parser) open() *openCursor {
	slot := p.cursorVariable()
	if p.prog.variables[slot].bound != nil {
		return p.openBound(slot)
	}
	p.scrollOption()
	p.expect("for")
	return &openCursor{slot: slot, query: p.query(";")}
}

// openBound parses the arguments of a bound cursor.
func (p *parser) openBound(slot int) *openCursor {
	v := p.prog.variables[slot]
	o, params := &openCursor{slot: slot, query: v.bound.query}, v.bound.args
	switch given := p.accept("("); {
	case given && len(params) == 0:
		p.reject(pgerror.SyntaxError, "cursor %q has no arguments", v.name)
	case !given && len(params) > 0:
		p.reject(pgerror.SyntaxError, "cursor %q has arguments", v.name)
	}
	given := map[int]bool{}
	for i := 0; i < len(params) && p.err == nil; i++ {
		at := i
		if p.is(1, ":=") {
			name := p.name()
			p.advance()
			if at = slices.IndexFunc(params, func(s int) bool { return p.prog.variables[s].name == name }); at < 0 {
				p.reject(pgerror.SyntaxError, "cursor %q has no argument named %q", v.name, name)
				break
			}
		}
		if given[at] {
			p.reject(pgerror.SyntaxError, "value for parameter %q of cursor %q specified more than once", p.prog.variables[params[at]].name, v.name)
		}
		given[at] = true
		o.args = append(o.args, assignment{target{slot: params[at]}, p.expression(")", ",")})
		switch last := i == len(params)-1; {
		case last && p.at(","):
			p.reject(pgerror.SyntaxError, "too many arguments for cursor %q", v.name)
		case !last && p.at(")"):
			p.reject(pgerror.SyntaxError, "not enough arguments for cursor %q", v.name)
		}
		p.advance()
	}
	return o
}

func (o *openCursor) execute(f *frame) (*jump, error) {
	s, current := &f.cursors, f.vars.Value(o.slot).Datum
	name := "<unnamed portal " + strconv.Itoa(s.opened+1) + ">"
	if !current.IsNull() {
		name = current.Text()
	}
	if _, inUse := s.byName[name]; inUse {
		return nil, pgerror.New(pgerror.DuplicateCursor, "cursor %q already in use", name)
	}
	if len(s.byName) >= maxCursors {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "a PL/pgSQL call can have at most %d open cursors", maxCursors)
	}
	for i := range o.args {
		if err := f.resolveType(o.args[i].target.slot); err != nil {
			return nil, err
		}
		if _, err := o.args[i].execute(f); err != nil {
			return nil, err
		}
	}
	r, err := f.openRows(&o.query)
	if err != nil {
		return nil, err
	}
	if s.opened++; s.byName == nil {
		s.byName = map[string]cursor{}
	}
	s.byName[name] = cursor{r, s.opened}
	return nil, f.store(o.slot, textValue(name))
}

// cursorRows returns the remaining rows of the cursor that a variable names.
func (f *frame) cursorRows(slot int) (*routine.Result, error) {
	name := f.vars.Value(slot).Datum
	if name.IsNull() {
		return nil, pgerror.New(pgerror.NullValueNotAllowed, "cursor variable %q is null", f.prog.variables[slot].name)
	}
	c, ok := f.cursors.byName[name.Text()]
	if !ok {
		return nil, pgerror.New(pgerror.InvalidCursorName, "cursor %q does not exist", name.Text())
	}
	return c.rows, nil
}

// fetch is FETCH, or MOVE if it has no targets.
type fetch struct {
	slot    int
	targets []target
}

func (p *parser) fetch(hasTargets bool) *fetch {
	if p.accept("next", "forward") && !p.at("from", "in") || !p.accept("from", "in") && !p.is(1, "into", ";", ".") {
		p.fail(pgerror.NotSupported("moving a PL/pgSQL cursor other than to the next row"))
	}
	s := &fetch{slot: p.cursorVariable()}
	if hasTargets {
		p.expect("into")
		s.targets = p.targets()
	}
	return s
}

func (s *fetch) execute(f *frame) (*jump, error) {
	r, err := f.cursorRows(s.slot)
	if err != nil {
		return nil, err
	}
	row, ok, err := r.Next(f.ctx)
	if err != nil {
		return nil, err
	}
	if f.rowCount = 0; ok {
		f.rowCount = 1
	}
	f.setFound(ok)
	return nil, f.assignRow(s.targets, r.Columns, row)
}

// closeCursor is CLOSE, with the slot of the cursor variable.
type closeCursor int

func (slot closeCursor) execute(f *frame) (*jump, error) {
	if _, err := f.cursorRows(int(slot)); err != nil {
		return nil, err
	}
	name := f.vars.Value(int(slot)).Datum
	f.cursors.close(name.Text())
	return nil, nil
}

// cursorLoop is FOR record IN cursor.
type cursorLoop struct {
	loop
	open   *openCursor
	record int
}

func (p *parser) cursorLoop(label, name string, slot int) *cursorLoop {
	if p.prog.variables[slot].bound == nil {
		p.reject(pgerror.SyntaxError, "cursor FOR loop must use a bound cursor variable")
		return nil
	}
	l := &cursorLoop{open: p.openBound(slot)}
	p.expect("loop")
	l.loop, l.record = p.loopBody(label, &variable{name: name})
	return l
}

func (l *cursorLoop) execute(f *frame) (*jump, error) {
	if _, err := l.open.execute(f); err != nil {
		return nil, err
	}
	f.vars.slots[l.record].declared = typeOf(datum.Record)
	j, err := l.overRows(f, []target{{slot: l.record}}, func() (*routine.Result, error) { return f.cursorRows(l.open.slot) })
	if err == nil {
		_, err = closeCursor(l.open.slot).execute(f)
	}
	return j, err
}
