package expr

import "github.com/ssmr/ssmr/internal/datum"

// Small values are allocated without calling Env.Reserve. However, any number of them can be pending at once,
// waiting for other operands to be evaluated. Examples are the elements of a list, and one operand at each level of
// a deep expression. Their total size is therefore accounted for while they are pending.

// pendingMemory tracks the total size of the pending small values, and how much of it has been reserved.
type waiting struct{ bytes, reserved int64 }

// shallowDepth is the expression depth up to which so few values can be pending that they need no accounting.
const shallow = 4

// addPending accounts for v, the value of x, until releasePending is called.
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

// releasePending releases the values that have become pending since Env.pending had the value before.
func (e *Env) resume(before waiting) {
	if e.waiting.reserved > before.reserved {
		_ = e.Reserve(before.reserved - e.waiting.reserved) // releasing memory cannot fail
	}
	e.waiting = before
}

// unreservedSize returns the memory of v, the value of x, if it was allocated without a reservation. Otherwise it
// returns 0.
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

// evalAfter evaluates x while accounting for v, the pending value of the earlier operand first.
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

// push evaluates the expressions in list and pushes their values onto the stack as pending values.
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

// pop truncates the stack to base and releases the pending values added since before.
func (e *Env) pop(base int, before waiting) {
	clear(e.stack[base:])
	e.stack = e.stack[:base]
	e.resume(before)
}

// AppendValues evaluates the expressions in list and appends the results to values. Small values are accounted for
// only until it returns. A caller that retains them must reserve UnreservedBytes itself.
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

// UnreservedBytes returns the total memory of the values of list that were allocated without calling Env.Reserve.
func SmallBytes(list []Expr, values []datum.Datum) (sum int64) {
	for i, x := range list {
		sum += smallBytes(x, &values[i])
	}
	return sum
}
