package plpgsql

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/semantics/checked"
)

// assignment is target := value.
type assignment struct {
	target target
	value  *sqlText
	suffix routine.Statement // a copy of value, for Host.EvaluateSuffix
}

func newAssignment(t target, value *sqlText) *assignment {
	return &assignment{target: t, value: value, suffix: value.Statement}
}

func (p *parser) assignment() *assignment {
	start := p.i
	t := p.target()
	for p.at("[", ".") {
		if p.accept(".") {
			t.path = append(t.path, selector{field: p.name()})
		} else {
			t.path = append(t.path, p.subscripts())
		}
		if len(t.path) > maxNesting {
			p.fail(errTooDeep())
		}
	}
	p.expectOneOf(":=", "=")
	value := p.expression(";")
	value.context = quotedContext("PL/pgSQL assignment", p.textSince(start))
	return newAssignment(t, value)
}

func (p *parser) subscripts() (s selector) {
	for p.accept("[") {
		var x subscript
		if !p.at(":") {
			x.upper = p.expression("]", ":")
		}
		if x.hasColon = p.accept(":"); x.hasColon {
			x.lower, x.upper, s.isSlice = x.upper, nil, true
			if !p.at("]") {
				x.upper = p.expression("]")
			}
		}
		p.expect("]")
		s.subscripts = append(s.subscripts, x)
	}
	return s
}

// target parses a variable or one of its fields, as the destination of a value.
func (p *parser) target() target { return p.resolveTarget(p.dottedName()) }

func (p *parser) resolveTarget(name []string) target {
	slot, used, ok := p.lookup(name)
	switch {
	case !ok:
		p.reject(pgerror.SyntaxError, "%q is not a known variable", strings.Join(name, "."))
	case p.prog.variables[slot].constant:
		p.fail(errConstant(p.prog.variables[slot]))
	}
	return fieldTarget(slot, name[used:])
}

func fieldTarget(slot int, fields []string) target {
	t := target{slot: slot}
	for _, field := range fields {
		t.path = append(t.path, selector{field: field})
	}
	return t
}

func errConstant(v *variable) error {
	return pgerror.New(errorInAssignment, "variable %q is declared CONSTANT", v.name)
}

func (p *parser) targets() (list []target) {
	for more := true; more; more = p.accept(",") {
		list = append(list, p.target())
	}
	return list
}

func (a *assignment) execute(f *frame) (*jump, error) {
	if len(a.target.path) == 0 && f.vars.slots[a.target.slot].bufferedDims() == 1 {
		return nil, a.assignArray(f)
	}
	v, err := f.evaluate(a.value)
	if err != nil {
		return nil, err
	}
	if err = f.assign(a.target, v); isFieldError(err) {
		err = withContext(err, a.value.context)
	}
	return nil, err
}

func (f *frame) assign(t target, v routine.Value) (err error) {
	if len(t.path) > 0 {
		if s := t.path[0]; len(s.subscripts) > 0 && !s.isSlice && len(s.subscripts) == f.vars.slots[t.slot].bufferedDims() {
			return f.assignElement(t, v)
		}
		if v, err = f.replacePart(f.prog.variables[t.slot].name, f.vars.Value(t.slot), t.path, v); err != nil {
			return err
		}
	}
	return f.assignVariable(t.slot, v)
}

func (f *frame) assignVariable(slot int, v routine.Value) error {
	v, err := f.convert(v, f.vars.slots[slot].declared)
	if err != nil {
		return err
	}
	if decl := f.prog.variables[slot]; decl.notNull && v.Datum.IsNull() {
		return pgerror.New(pgerror.NullValueNotAllowed, "null value cannot be assigned to variable %q declared NOT NULL", decl.name)
	}
	return f.store(slot, v)
}

// isRowTarget reports whether targets is a single row variable, which receives all columns of a row.
func (f *frame) isRowTarget(targets []target) bool {
	return len(targets) == 1 && len(targets[0].path) == 0 && isRow(f.vars.slots[targets[0].slot].declared)
}

// assignRow assigns a row to a row variable, or its columns to a list of targets. A nil row stands for NULLs. Surplus
// columns are ignored, and surplus targets are set to NULL.
func (f *frame) assignRow(targets []target, r *routine.Result, row []datum.Datum) error {
	if err := f.checkColumnCount(targets, r); err != nil {
		return err
	}
	if f.isRowTarget(targets) {
		v, err := rowValue(r, row)
		if err != nil {
			return err
		}
		return f.assignVariable(targets[0].slot, v)
	}
	for i, t := range targets {
		if err := f.assign(t, column(r, row, i)); err != nil {
			return err
		}
	}
	return nil
}

// checkColumnCount applies checkTargetCount to the assignment of a result's row.
func (f *frame) checkColumnCount(targets []target, r *routine.Result) error {
	if r.Columns == nil {
		return nil
	}
	if !f.isRowTarget(targets) {
		return checkTargetCount(f.host, len(targets), len(r.Columns.Types))
	}
	if fields := f.vars.slots[targets[0].slot].declared.Fields; fields != nil {
		return checkTargetCount(f.host, len(fields.Types), len(r.Columns.Types))
	}
	return nil
}

// rowValue copies a row into a row value. A nil row stands for NULLs.
func rowValue(r *routine.Result, row []datum.Datum) (routine.Value, error) {
	fields := make([]datum.Datum, len(r.Columns.Types))
	copy(fields, row)
	d, err := datum.NewRecord(r.Columns, fields)
	return routine.ValueOf(d, datum.Record).WithDomain(r.Domains.Record()), err
}

// column returns a column of a row, or NULL if the row is too short.
func column(r *routine.Result, row []datum.Datum, i int) routine.Value {
	if i >= len(row) {
		return routine.Value{Type: typeOf(datum.Unknown)}
	}
	return routine.ValueOf(row[i], r.Columns.Types[i]).WithDomain(r.Domains.At(i))
}

// convert converts a value for assignment to a variable of the given type.
func (f *frame) convert(v routine.Value, to routine.Type) (routine.Value, error) {
	columns, _ := v.Datum.Record()
	switch anyRow := to.Fields == nil && to.Type.Is(datum.Record); {
	case anyRow && columns != nil:
		v.Type.Fields = columns
		return v, nil
	case anyRow && !v.Datum.IsNull():
		return v, pgerror.New(pgerror.DatatypeMismatch, "cannot assign non-composite value to a record variable")
	case anyRow && v.Type.Fields != nil:
		return v, nil
	case v.Datum.IsNull() && to.Domain == 0:
		return routine.Value{Type: to}, nil
	case columns == nil && to.Domain == 0 && (v.Type.Type == to.Type || v.Type.Type.WithMod(-1) == to.Type && !to.Type.Is(datum.Char)),
		columns != nil && columns == to.Fields && f.prog.kind == triggerFunction && columns == f.result.typ.Fields && v.Type.TypeRef == to.TypeRef:
		return routine.Value{Datum: v.Datum, Type: to}, nil
	}
	d, err := f.host.Assign(f.ctx, v, to)
	if fields, _ := d.Record(); fields != nil {
		to.Fields = fields
	}
	return routine.Value{Datum: d, Type: to}, err
}

// replacePart returns a copy of whole in which v replaces the part that path selects. name is for error messages.
func (f *frame) replacePart(name string, whole routine.Value, path []selector, v routine.Value) (routine.Value, error) {
	switch {
	case len(path) == 0:
		return f.convert(v, whole.Type)
	case path[0].subscripts != nil:
		return f.replaceElements(name, whole, path, v)
	}
	whole.Type = f.withFields(whole.Type)
	field, columns := path[0].field, whole.Type.Fields
	switch {
	case !isRow(whole.Type):
		return v, pgerror.New(pgerror.SyntaxError, "%q is not a known variable", name+"."+field)
	case columns == nil:
		return v, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "record %q is not assigned yet", name).
			WithDetail("The tuple structure of a not-yet-assigned record is indeterminate.")
	}
	i := slices.Index(columns.Names, field)
	if i < 0 {
		return v, pgerror.New(pgerror.UndefinedColumn, "record %q has no field %q", name, field)
	}
	if whole.Type.FieldDomains.At(i).Fields != nil { // a nested record accepts any row
		whole.Type.FieldDomains = whole.Type.FieldDomains.Flat()
	}
	_, old := whole.Datum.Record()
	fields := make([]datum.Datum, len(columns.Names))
	copy(fields, old)
	v, err := f.replaceWithin(field, routine.ValueOf(fields[i], columns.Types[i]).WithDomain(f.fieldDomain(whole, i)), path[1:], v)
	if err != nil {
		return v, err
	}
	fields[i] = v.Datum
	whole.Datum, err = datum.NewRecord(columns, fields)
	whole.Type.Domain = 0
	return whole, err
}

// replaceWithin is replacePart for a field or an element, which must still satisfy its domain afterwards.
func (f *frame) replaceWithin(name string, part routine.Value, path []selector, v routine.Value) (routine.Value, error) {
	v, err := f.replacePart(name, part, path, v)
	if err != nil || len(path) == 0 || part.Type.Domain == 0 {
		return v, err
	}
	return f.convert(v, part.Type)
}

// fieldDomain returns the domain of a field of a row whose Type.Fields is set.
func (f *frame) fieldDomain(row routine.Value, i int) checked.Domain {
	if !row.Type.Type.IsComposite() {
		return row.Type.FieldDomains.At(i)
	}
	return checked.OfColumn(f.host.FieldDomain(row.Type.Type, row.Type.Fields.Names[i]))
}

// partDomain returns the domain of an element or a slice of an array.
func partDomain(array routine.Value, isSlice bool) checked.Domain {
	switch {
	case !array.Type.DomainArray:
		return checked.Domain{}
	case isSlice:
		return array.Domain()
	}
	return array.Domain().Element()
}

// replaceElements is replacePart for a path that starts with subscripts.
func (f *frame) replaceElements(name string, whole routine.Value, path []selector, v routine.Value) (routine.Value, error) {
	part, indexes, err := f.newElements(name, whole, path, v)
	if err != nil {
		return v, err
	}
	return f.withElements(whole, part, indexes, path[0].isSlice)
}

// newElements evaluates the subscripts at the start of path, and returns the new value of the part that they select.
func (f *frame) newElements(name string, whole routine.Value, path []selector, v routine.Value) (*expr.Const, []expr.Expr, error) {
	t, isSlice := whole.Type.Type, path[0].isSlice
	isArray := t.IsArray()
	partType, ok := expr.AssignableElement(t)
	switch {
	case !ok:
		return nil, nil, pgerror.New(pgerror.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", t.WithMod(-1))
	case isArray && isSlice:
		partType = t
	}
	indexes, err := f.indexes(path[0], isArray)
	if err != nil {
		return nil, nil, err
	}
	old, part := expr.NewConst(whole.Datum, t), routine.Value{Type: typeOf(partType)}
	if len(path) > 1 && isArray && !isSlice {
		d, err := f.compute(expr.NewSubscript(old, slices.Clone(indexes)...))
		if err != nil {
			return nil, nil, err
		}
		part = routine.ValueOf(d, partType)
	}
	v, err = f.replaceWithin(name, part.WithDomain(partDomain(whole, isSlice)), path[1:], v)
	return expr.NewConst(v.Datum, partType), indexes, err
}

// withElements returns a copy of whole that contains the results of newElements.
func (f *frame) withElements(whole routine.Value, part expr.Expr, indexes []expr.Expr, isSlice bool) (routine.Value, error) {
	t, build := whole.Type.Type, expr.NewElementAssignment
	if isSlice {
		build = expr.NewSliceAssignment
	}
	d, err := f.compute(build(expr.NewConst(whole.Datum, t), part, indexes))
	return routine.ValueOf(d, t).WithDomain(partDomain(whole, true)), err
}

// indexes evaluates subscripts. For a slice it returns pairs of bounds, in which an omitted bound is nil.
func (f *frame) indexes(s selector, ofArray bool) (list []expr.Expr, err error) {
	for _, x := range s.subscripts {
		bounds := []*sqlText{x.upper}
		if x.hasColon {
			bounds = []*sqlText{x.lower, x.upper}
		} else if s.isSlice {
			list = append(list, expr.NewConst(datum.NewInt(1), datum.Int4))
		}
		for _, bound := range bounds {
			if bound == nil {
				list = append(list, nil)
				continue
			}
			v, err := f.evaluate(bound)
			if err == nil && ofArray {
				v, err = f.convert(v, typeOf(datum.Int4))
			}
			if err != nil {
				return nil, err
			}
			list = append(list, expr.NewConst(v.Datum, v.Type.Type))
		}
	}
	return list, nil
}

// compute evaluates a built-in expression over constants. It takes the results of the expression's constructor.
func (f *frame) compute(e expr.Expr, err error) (datum.Datum, error) {
	if err != nil {
		return datum.Datum{}, err
	}
	held := temporary{f: f}
	defer held.release()
	var env expr.Env
	env.Interrupt, env.Reserve = f.ctx, held.add
	return e.Eval(&env)
}
