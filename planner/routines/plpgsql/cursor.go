package plpgsql

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

const maxCursorArgs = 100

// boundCursor is the query in the declaration of a cursor variable.
type boundCursor struct {
	args   []int // slots
	query  query
	scroll bool
}

// cursorValue returns the value of a cursor variable, which is the name of one of the session's cursors.
func cursorValue(name string) routine.Value {
	return routine.ValueOf(datum.NewText(name), datum.RefCursor)
}

// scrollOption parses an optional [NO] SCROLL.
func (p *parser) scrollOption() (scroll bool) {
	if p.accept("no") {
		p.expect("scroll")
		return false
	}
	return p.accept("scroll")
}

// cursorQuery parses the query of a cursor, up to the semicolon.
func (p *parser) cursorQuery() query {
	q := p.query(";")
	q.cursor, q.iterated, q.text.Cursor = true, true, !q.dynamic
	return q
}

func (p *parser) cursorDeclaration(v *variable) {
	v.typ, v.isCursor, v.bound = typeOf(datum.RefCursor), true, &boundCursor{scroll: p.scrollOption()}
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
	v.bound.query = p.cursorQuery()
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
	slot    int
	args    []assignment
	query   query
	options routine.Cursor
}

func (p *parser) open() *openCursor {
	slot := p.cursorVariable()
	if p.prog.variables[slot].bound != nil {
		return p.openBound(slot)
	}
	options := routine.Cursor{Scroll: p.scrollOption()}
	p.expect("for")
	return &openCursor{slot: slot, query: p.cursorQuery(), options: options}
}

// openBound parses the arguments of a bound cursor.
func (p *parser) openBound(slot int) *openCursor {
	v := p.prog.variables[slot]
	o, params := &openCursor{slot: slot, query: v.bound.query, options: routine.Cursor{Scroll: v.bound.scroll}}, v.bound.args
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
		o.args = append(o.args, *newAssignment(target{slot: params[at]}, p.expression(")", ",")))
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
	_, err := o.open(f)
	return nil, err
}

// open opens the cursor and returns its name.
func (o *openCursor) open(f *frame) (string, error) {
	for i := range o.args {
		if err := f.resolveType(o.args[i].target.slot); err != nil {
			return "", err
		}
		if _, err := o.args[i].execute(f); err != nil {
			return "", err
		}
	}
	rows, err := f.openRows(&o.query)
	if err != nil {
		return "", err
	}
	options := o.options
	if name := f.vars.Value(o.slot).Datum; !name.IsNull() {
		options.Name = name.Text()
	}
	name, err := f.host.OpenCursor(f.ctx, options, rows)
	if err != nil {
		return "", err
	}
	return name, f.store(o.slot, cursorValue(name))
}

// cursorName returns the value of a cursor variable.
func (f *frame) cursorName(slot int) (string, error) {
	name := f.vars.Value(slot).Datum
	if name.IsNull() {
		return "", pgerror.New(pgerror.NullValueNotAllowed, "cursor variable %q is null", f.prog.variables[slot].name)
	}
	return name.Text(), nil
}

// fetch is FETCH or MOVE.
type fetch struct {
	ast.Fetch
	count   *sqlText // replaces Count if it is not nil
	slot    int
	targets []target
}

// movesRows reports whether the MOVE at the current token is the SQL statement that relocates rows. Only that one has
// TO or WHERE outside parentheses.
func (p *parser) movesRows() bool {
	for n, depth := 1, 0; p.peek(n).Kind != lexer.KindEnd && !p.is(n, ";"); n++ {
		switch {
		case p.is(n, "("):
			depth++
		case p.is(n, ")"):
			depth--
		case depth == 0 && p.is(n, "to", "where"):
			return true
		}
	}
	return false
}

func (p *parser) fetch(move bool) *fetch {
	s := &fetch{Fetch: ast.Fetch{Move: move, Count: 1}}
	start := p.i
	_, startsWithCursor := p.tryVariable()
	if p.i = start; !startsWithCursor && !p.accept("from", "in") {
		if several := p.direction(s); several && !move {
			p.reject(pgerror.FeatureNotSupported, "FETCH statement cannot return multiple rows")
		}
		if !p.accept("from", "in") {
			p.errorNear("expected FROM or IN")
		}
	}
	if s.slot = p.cursorVariable(); !move {
		p.expect("into")
		s.targets = p.targets()
	}
	return s
}

// direction parses the direction of FETCH or MOVE, and reports whether it can cover several rows.
func (p *parser) direction(s *fetch) (several bool) {
	switch {
	case p.accept("next"):
	case p.accept("prior"):
		s.Direction = ast.Backward
	case p.accept("first"):
		s.Direction = ast.Absolute
	case p.accept("last"):
		s.Direction, s.Count = ast.Absolute, -1
	case p.accept("absolute"):
		s.Direction, s.count = ast.Absolute, p.expression("from", "in")
	case p.accept("relative"):
		s.Direction, s.count = ast.Relative, p.expression("from", "in")
	default:
		if !p.accept("forward") && p.accept("backward") {
			s.Direction = ast.Backward
		}
		if s.All = p.accept("all"); !s.All && !p.at("from", "in") {
			s.count = p.expression("from", "in")
		}
		return s.All || s.count != nil
	}
	return false
}

func (s *fetch) execute(f *frame) (_ *jump, err error) {
	request := s.Fetch
	if request.Cursor, err = f.cursorName(s.slot); err != nil {
		return nil, err
	}
	if s.count != nil {
		n, err := f.evaluateAs(s.count, datum.Int4)
		if err != nil {
			return nil, err
		}
		if n.IsNull() {
			return nil, pgerror.New(pgerror.NullValueNotAllowed, "relative or absolute cursor position is null")
		}
		request.Count = n.Int()
	}
	r, err := f.host.Fetch(f.ctx, &request)
	if err != nil {
		return nil, err
	}
	f.rowCount = r.RowCount
	f.setFound(r.RowCount > 0)
	row, _, err := r.Next(f.ctx)
	if err != nil {
		return nil, err
	}
	return nil, f.assignRow(s.targets, r, row)
}

// closeCursor is CLOSE, with the slot of the cursor variable.
type closeCursor int

func (slot closeCursor) execute(f *frame) (*jump, error) {
	name, err := f.cursorName(int(slot))
	if err != nil {
		return nil, err
	}
	return nil, f.host.CloseCursor(name)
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
	l.open.options.Pinned = true
	p.expect("loop")
	l.loop, l.record = p.loopBody(label, &variable{name: name})
	return l
}

func (l *cursorLoop) execute(f *frame) (j *jump, err error) {
	name, err := l.open.open(f)
	if err == nil {
		f.vars.slots[l.record].declared = typeOf(datum.Record)
		next := &ast.Fetch{Cursor: name, Count: 1}
		j, err = l.overRows(f, []target{{slot: l.record}}, func() (*routine.Result, error) { return f.host.Fetch(f.ctx, next) })
	}
	if name != "" {
		err = cmp.Or(err, f.host.CloseCursor(name))
	}
	return j, err
}
