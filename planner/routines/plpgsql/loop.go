package plpgsql

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// loop is the part that all loops have in common.
type loop struct {
	label string
	body  []statement
}

// loopBody parses the statements after LOOP, through END LOOP. The loop's own variable, if any, is visible in them.
func (p *parser) loopBody(label string, own *variable) (l loop, slot int) {
	outer := p.scope
	p.scope = outer.nested(label, true)
	if own != nil {
		slot = p.declare(own)
	}
	l = loop{label, p.statements("end")}
	p.expect("end", "loop")
	p.endLabel(label)
	p.scope = outer
	return l, slot
}

// repeat runs the body as long as next, which prepares an iteration, returns true.
func (l *loop) repeat(f *frame, next func() (bool, error)) (*jump, error) {
	for {
		if more, err := next(); err != nil || !more {
			return nil, err
		}
		switch j, err := f.executeAll(l.body); {
		case err != nil:
			return nil, err
		case j == nil:
		case j.label != "" && j.label != l.label:
			return j, nil
		case !j.resumes:
			return nil, nil
		}
	}
}

// iterate is like repeat, but sets FOUND afterwards to whether the body ran.
func (l *loop) iterate(f *frame, next func() (bool, error)) (*jump, error) {
	found := false
	j, err := l.repeat(f, func() (bool, error) {
		more, err := next()
		found = found || more
		return more, err
	})
	if err == nil {
		f.setFound(found)
	}
	return j, err
}

// whileLoop is WHILE, or LOOP if it has no condition.
type whileLoop struct {
	loop
	condition *sqlText
}

func (p *parser) whileLoop(label string, condition *sqlText) *whileLoop {
	l, _ := p.loopBody(label, nil)
	return &whileLoop{l, condition}
}

func (l *whileLoop) execute(f *frame) (*jump, error) {
	return l.repeat(f, func() (bool, error) { return f.isTrueOrAbsent(l.condition) })
}

// forLoop parses any FOR loop, after the keyword.
func (p *parser) forLoop(label string) (string, operation) {
	var names [][]string
	for more := true; more; more = p.accept(",") {
		names = append(names, p.dottedName())
	}
	p.expect("in")
	single := len(names) == 1 && len(names[0]) == 1
	start := p.i
	if slot, ok := p.tryVariable(); ok && p.prog.variables[slot].isCursor {
		if !single {
			p.reject(pgerror.SyntaxError, "cursor FOR loop must have only one target variable")
		}
		return "FOR over cursor", p.cursorLoop(label, names[0][0], slot)
	}
	p.i = start
	p.skipTo("expression", "loop", "..")
	isRange := p.at("..")
	if p.err == nil {
		p.i = start
	}
	if isRange {
		if !single {
			p.reject(pgerror.SyntaxError, "integer FOR loop must have only one target variable")
		}
		return "FOR with integer loop variable", p.integerLoop(label, names[0][0])
	}
	if p.at("reverse") {
		p.reject(pgerror.SyntaxError, "cannot specify REVERSE in query FOR loop")
	}
	if _, _, ok := p.lookup(names[0]); !ok {
		p.reject(pgerror.SyntaxError, "loop variable of loop over rows must be a record variable or list of scalar variables")
	}
	l := &queryLoop{}
	for _, name := range names {
		l.targets = append(l.targets, p.resolveTarget(name))
	}
	l.query = p.query("loop")
	l.query.iterated = true
	l.query.text.Loop = !l.query.dynamic
	p.expect("loop")
	l.loop, _ = p.loopBody(label, nil)
	if l.query.dynamic {
		return "FOR over EXECUTE statement", l
	}
	return "FOR over SELECT rows", l
}

// integerLoop is FOR i IN [REVERSE] first .. last [BY step].
type integerLoop struct {
	loop
	slot              int
	first, last, step *sqlText
	reverse           bool
}

func (p *parser) integerLoop(label, name string) *integerLoop {
	l := &integerLoop{reverse: p.accept("reverse")}
	l.first = p.expression("..")
	p.expect("..")
	l.last = p.expression("loop", "by")
	if p.accept("by") {
		l.step = p.expression("loop")
	}
	p.expect("loop")
	l.loop, l.slot = p.loopBody(label, &variable{name: name})
	return l
}

func (l *integerLoop) execute(f *frame) (*jump, error) {
	values := [...]int64{2: 1}
	for i, s := range [...]*sqlText{l.first, l.last, l.step} {
		if s == nil {
			continue
		}
		d, err := f.evaluateAs(s, datum.Int4)
		if err != nil {
			return nil, err
		}
		if d.IsNull() {
			return nil, pgerror.New(pgerror.NullValueNotAllowed, "%s of FOR loop cannot be null", [...]string{"lower bound", "upper bound", "BY value"}[i])
		}
		values[i] = d.Int()
	}
	next, last, step := values[0], values[1], values[2]
	if step <= 0 {
		return nil, pgerror.New(pgerror.InvalidParameterValue, "BY value of FOR loop must be greater than zero")
	}
	if l.reverse {
		step = -step
	}
	f.vars.slots[l.slot].declared = typeOf(datum.Int4)
	return l.iterate(f, func() (bool, error) {
		if step > 0 && next > last || step < 0 && next < last {
			return false, nil
		}
		next += step
		return true, f.store(l.slot, routine.ValueOf(datum.NewInt(next-step), datum.Int4))
	})
}

// queryLoop is FOR targets IN query.
type queryLoop struct {
	loop
	targets []target
	query   query
}

func (l *queryLoop) execute(f *frame) (*jump, error) {
	r, err := f.openRows(&l.query)
	if err != nil {
		return nil, err
	}
	defer closeResult(r)
	return l.overRows(f, l.targets, func() (*routine.Result, error) { return r, nil })
}

// overRows runs the body for each row. source returns the result that has the next row. If there are no rows, the
// targets are set to NULL.
func (l *loop) overRows(f *frame, targets []target, source func() (*routine.Result, error)) (*jump, error) {
	first := true
	return l.iterate(f, func() (bool, error) {
		r, err := source()
		if err != nil {
			return false, err
		}
		row, ok, err := r.Next(f.ctx)
		if err == nil && (ok || first) {
			err = f.assignRow(targets, r, row)
		}
		first = false
		return ok, err
	})
}

// foreachLoop is FOREACH targets [SLICE n] IN ARRAY array.
type foreachLoop struct {
	loop
	targets []target
	slice   int
	array   *sqlText
}

func (p *parser) foreachLoop(label string) *foreachLoop {
	l := &foreachLoop{targets: p.targets()}
	if p.accept("slice") {
		var err error
		if l.slice, err = strconv.Atoi(p.tok().Text); err != nil || p.tok().Kind != lexer.KindInteger {
			p.syntaxError()
		}
		p.advance()
	}
	p.expect("in", "array")
	l.array = p.expression("loop")
	p.expect("loop")
	l.loop, _ = p.loopBody(label, nil)
	return l
}

func (l *foreachLoop) execute(f *frame) (*jump, error) {
	v, err := f.evaluate(l.array)
	if err == nil {
		err = l.check(f, v)
	}
	if err != nil {
		return nil, err
	}
	held := temporary{f: f}
	defer held.release()
	if err := held.add(v.Datum.MemoryBytes()); err != nil {
		return nil, err
	}
	a := v.Datum.Array()
	dims, size, rest := a.Dims[len(a.Dims)-l.slice:], 1, a.Elems
	for _, d := range dims {
		size *= int(d.Len)
	}
	return l.iterate(f, func() (bool, error) {
		if len(rest) == 0 {
			return false, nil
		}
		item := routine.ValueOf(rest[0], a.Elem)
		if l.slice > 0 {
			item = routine.ValueOf(datum.NewArrayDims(a.Elem, dims, slices.Clone(rest[:size])), v.Type.Type)
		}
		item = item.WithDomain(partDomain(v, l.slice > 0))
		rest = rest[size:]
		if len(l.targets) == 1 {
			return true, f.assign(l.targets[0], item)
		}
		columns, row := item.Datum.Record()
		if columns == nil && !item.Datum.IsNull() {
			return false, pgerror.New(pgerror.DatatypeMismatch, "cannot assign non-composite value to a row variable")
		}
		fields := routine.Result{Columns: columns}
		for i := range row {
			fields.Domains.Set(i, f.fieldDomain(item, i))
		}
		return true, f.assignRow(l.targets, &fields, row)
	})
}

// check fails if the loop cannot iterate over v.
func (l *foreachLoop) check(f *frame, v routine.Value) error {
	switch {
	case v.Datum.IsNull():
		return pgerror.New(pgerror.NullValueNotAllowed, "FOREACH expression must not be null")
	case v.Datum.Kind() != datum.KindArray:
		return pgerror.New(pgerror.DatatypeMismatch, "FOREACH expression must yield an array, not type %s", v.Type.Type.WithMod(-1))
	case l.slice > len(v.Datum.Array().Dims):
		return pgerror.New(pgerror.ArraySubscriptError, "slice dimension (%d) is out of the valid range 0..%d", l.slice, len(v.Datum.Array().Dims))
	case len(l.targets[0].path) > 0:
		return nil
	}
	switch isArray := f.vars.slots[l.targets[0].slot].declared.Type.IsArray(); {
	case l.slice > 0 && !isArray:
		return pgerror.New(pgerror.DatatypeMismatch, "FOREACH ... SLICE loop variable must be of an array type")
	case l.slice == 0 && isArray && len(l.targets) == 1:
		return pgerror.New(pgerror.DatatypeMismatch, "FOREACH loop variable must not be of an array type")
	}
	return nil
}
