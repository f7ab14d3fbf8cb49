package expr

import "github.com/ssmr/ssmr/internal/datum"

// A small value is made without asking Env.Reserve. But any number of them can wait at once for those that they are
// combined with: the elements of a list, or an operand on each level of a deep expression. They count as long as they wait.

// waiting is the size of the small values that wait, and how much of it was asked for.
type waiting struct{ bytes, reserved int64 }

// shallow is the depth of an expression in which only some values can wait.
const shallow = 4

// wait counts the value of an expression until resume.
func (e *Env) wait(x Expr, v *datum.Datum) error {
	w := &e.waiting
	if w.bytes += smallBytes(x, v); w.bytes-w.reserved <= smallValue || e.Reserve == nil {
		return nil
	}
	err := e.Reserve(w.bytes - w.reserved)
	if err == nil {
		w.reserved = w.bytes
	}
	return err
}

// resume gives back what has begun to wait since Env.waiting was as before.
func (e *Env) resume(before waiting) {
	if e.waiting.reserved > before.reserved {
		_ = e.Reserve(before.reserved - e.waiting.reserved) // what is given back is not refused
	}
	e.waiting = before
}

// smallBytes is the memory of an expression's value that was made without asking.
func smallBytes(x Expr, v *datum.Datum) int64 {
	switch x.(type) {
	case *Column, *Param, *Const:
		return 0
	}
	if weight(v) > smallValue && v.Kind() != datum.KindNumeric {
		return 0
	}
	if size := v.MemoryBytes(); size <= smallValue+datum.SlotBytes {
		return size
	}
	return 0
}

// evalAfter evaluates an expression while the value of the one before it waits.
func (e *Env) evalAfter(first Expr, v *datum.Datum, x Expr) (datum.Datum, error) {
	if x.extent().depth <= shallow {
		return x.Eval(e)
	}
	defer e.resume(e.waiting)
	if err := e.wait(first, v); err != nil {
		return datum.Null, err
	}
	return x.Eval(e)
}

// push evaluates a list onto the stack, where its values wait.
func (e *Env) push(list []Expr) error {
	for _, x := range list {
		v, err := x.Eval(e)
		if err == nil {
			err = e.wait(x, &v)
		}
		if err != nil {
			return err
		}
		e.stack = append(e.stack, v)
	}
	return nil
}

// pop takes the stack, and what waits, back to what they were.
func (e *Env) pop(base int, before waiting) {
	clear(e.stack[base:])
	e.stack = e.stack[:base]
	e.resume(before)
}

// AppendValues evaluates a list, and appends its values. The small ones count until it returns: who keeps them asks
// SmallBytes.
func (e *Env) AppendValues(values []datum.Datum, list []Expr) ([]datum.Datum, error) {
	defer e.resume(e.waiting)
	for i, x := range list {
		values = append(values, datum.Null)
		v := &values[len(values)-1]
		err := EvalTo(v, x, e)
		if err == nil && i < len(list)-1 {
			if err = e.wait(x, v); err == nil {
				err = e.interruptedAt(i)
			}
		}
		if err != nil {
			return values, err
		}
	}
	return values, nil
}

// SmallBytes is the memory of those values of a list that were made without asking Env.Reserve.
func SmallBytes(list []Expr, values []datum.Datum) (sum int64) {
	for i, x := range list {
		sum += smallBytes(x, &values[i])
	}
	return sum
}
