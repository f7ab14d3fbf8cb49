package plpgsql

import (
	"math"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// A long array is changed in place, so that a loop fills it in linear time. The first change copies it to a buffer, which
// the variable abandons when variables.Value returns the array. Unusual cases, including all errors about bounds and
// sizes, are left to the built-in functions.

// minBufferedLen is the length from which an array is changed in place.
const minBufferedLen = 16

// bufferedDims returns the number of dimensions of the variable if it is an array that can be changed in place, and 0
// otherwise. The constraints of a domain over an array need the whole new value.
func (s *slot) bufferedDims() int {
	a := s.value.Datum.Array()
	if a == nil || len(a.Elems) < minBufferedLen || s.declared.Domain != 0 && !s.declared.DomainArray {
		return 0
	}
	return len(a.Dims)
}

// assignArray executes an assignment to a variable whose bufferedDims is 1.
func (a *assignment) assignArray(f *frame) error {
	slot := a.target.slot
	f.enterExpression(a.value)
	v, isSuffix, err := f.host.EvaluateSuffix(f.ctx, &a.suffix, &f.vars, slot)
	if v, err = f.leaveExpression(a.value, v, err); err != nil {
		return err
	}
	switch suffix := v.Datum.Array(); {
	case !isSuffix:
		return f.assignVariable(slot, v)
	case suffix == nil || len(suffix.Elems) == 0:
		return nil
	case len(suffix.Dims) == 1:
		if done, err := f.putElements(slot, len(f.vars.slots[slot].value.Datum.Array().Elems), v); done || err != nil {
			return err
		}
	}
	t := v.Type.Type
	if v.Datum, err = f.compute(expr.NewFunction("array_cat", expr.NewConst(f.vars.Value(slot).Datum, t), expr.NewConst(v.Datum, t))); err != nil {
		return err
	}
	return f.assignVariable(slot, v)
}

// assignElement assigns to a target that starts with one subscript for each of the variable's bufferedDims.
func (f *frame) assignElement(t target, v routine.Value) error {
	whole := f.vars.Borrow(t.slot)
	element, indexes, err := f.newElements(f.prog.variables[t.slot].name, whole, t.path, v)
	if err != nil {
		return err
	}
	if at, ok := position(whole.Datum.Array().Dims, indexes); ok {
		list := routine.ValueOf(datum.NewArray(element.Typ, []datum.Datum{element.Value}), whole.Type.Type).WithDomain(partDomain(whole, true))
		if done, err := f.putElements(t.slot, at, list); done || err != nil {
			return err
		}
	}
	if v, err = f.withElements(f.vars.Value(t.slot), element, indexes, false); err != nil {
		return err
	}
	return f.assignVariable(t.slot, v)
}

// position converts constant subscripts to a zero-based position. It may be past the end if there is one dimension.
func position(dims []datum.Dim, indexes []expr.Expr) (at int, ok bool) {
	for i, d := range dims {
		index := &indexes[i].(*expr.Const).Value
		n := int(index.Int()) - int(d.Lower)
		if index.IsNull() || n < 0 || len(dims) > 1 && n >= int(d.Len) {
			return 0, false
		}
		at = at*int(d.Len) + n
	}
	return at, true
}

// putElements stores the elements of list in an array variable, from a zero-based position onward. The variable is
// unchanged unless done is true.
func (f *frame) putElements(slot, at int, list routine.Value) (done bool, err error) {
	s := &f.vars.slots[slot]
	if list, err = f.convert(list, s.declared); err != nil {
		return false, err
	}
	old, values, added := s.value.Datum.Array(), list.Datum.Array().Elems, list.Datum.MemoryBytes()
	length := max(len(old.Elems), at+len(values))
	if length > datum.MaxElements || int(old.Dims[0].Lower)+length > math.MaxInt32 ||
		s.bytes-int64(len(old.Elems))*datum.SlotBytes+added > sqlfn.MaxValueBytes {
		return false, nil
	}
	buffer := s.buffer
	if buffer.Cap() < length {
		held := temporary{f: f}
		defer held.release()
		env := &sqlfn.Env{Interrupt: f.ctx, Reserve: held.add}
		capacity := length
		if buffer != nil { // an array that is changed only once needs no spare capacity
			capacity = min(length+length/4, datum.MaxElements)
		}
		storage, err := env.AllocElements(capacity)
		if err == nil {
			buffer, err = datum.NewArrayBuffer(s.value.Datum, storage, env)
		}
		if err != nil {
			return false, err
		}
		held.release()
	} else if err := f.reserve(f.vars.used + added); err != nil { // store must not fail after the old value is overwritten
		return false, err
	}
	if err := f.store(slot, routine.Value{Datum: buffer.Put(at, values), Type: list.Type}); err != nil {
		return false, err
	}
	s.buffer = buffer
	return true, nil
}
