package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Small values are allocated without calling Env.Reserve. However, any number of them can be pending at once,
// waiting for other operands to be evaluated. Examples are the elements of a list, and one operand at each level of
// a deep expression. Their total size is therefore accounted for while they are pending.

// pendingMemory tracks the total size of the pending small values, and how much of it has been reserved.
type pendingMemory struct{ bytes, reserved int64 }

// shallowDepth is the expression depth up to which so few values can be pending that they need no accounting.
const shallowDepth = 4

// addPending accounts for v, the value of x, until releasePending is called.
func (e *Env) addPending(x Expr, v *datum.Datum) error {
	w := &e.pending
	if w.bytes += unreservedSize(x, v); w.bytes-w.reserved <= sqlfn.SmallValue || e.Reserve == nil {
		return nil
	}
	err := e.Reserve(w.bytes - w.reserved)
	if err == nil {
		w.reserved = w.bytes
	}
	return err
}

// releasePending restores e.pending to before, a copy that the caller saved earlier. It releases the memory that has
// been reserved for pending values since then.
func (e *Env) releasePending(before pendingMemory) {
	if e.pending.reserved > before.reserved {
		_ = e.Reserve(before.reserved - e.pending.reserved) // releasing memory cannot fail
	}
	e.pending = before
}

// unreservedSize returns the memory of v, the value of x, if it was allocated without a reservation. Otherwise it
// returns 0.
func unreservedSize(x Expr, v *datum.Datum) int64 {
	switch x.(type) {
	case *Column, *Param, *Const:
		return 0
	}
	if sqlfn.Weight(v) > sqlfn.SmallValue && v.Kind() != datum.KindNumeric {
		return 0
	}
	if size := v.MemoryBytes(); size <= sqlfn.SmallValue+datum.SlotBytes {
		return size
	}
	return 0
}

// evalAfter evaluates the operand x while the value of an earlier operand is pending. The parameter first is that
// earlier operand, and v is its value. The memory of v is accounted for until evalAfter returns.
func (e *Env) evalAfter(first Expr, v *datum.Datum, x Expr) (datum.Datum, error) {
	if x.extent().depth <= shallowDepth {
		return x.Eval(e)
	}
	defer e.releasePending(e.pending)
	if err := e.addPending(first, v); err != nil {
		return datum.Null, err
	}
	return x.Eval(e)
}

// push evaluates the expressions in list and pushes their values onto the stack as pending values.
func (e *Env) push(list []Expr) error {
	for _, x := range list {
		v, err := x.Eval(e)
		if err == nil {
			err = e.addPending(x, &v)
		}
		if err != nil {
			return err
		}
		e.stack = append(e.stack, v)
	}
	return nil
}

// pop truncates the stack to length base and calls releasePending(before).
func (e *Env) pop(base int, before pendingMemory) {
	clear(e.stack[base:])
	e.stack = e.stack[:base]
	e.releasePending(before)
}

// AppendValues evaluates the expressions in list and appends the results to values. Small values are accounted for
// only until it returns. A caller that retains them must reserve UnreservedBytes itself.
func (e *Env) AppendValues(values []datum.Datum, list []Expr) ([]datum.Datum, error) {
	defer e.releasePending(e.pending)
	for i, x := range list {
		values = append(values, datum.Null)
		v := &values[len(values)-1]
		err := EvalTo(v, x, e)
		if err == nil && i < len(list)-1 {
			if err = e.addPending(x, v); err == nil {
				err = e.InterruptedAt(i)
			}
		}
		if err != nil {
			return values, err
		}
	}
	return values, nil
}

// UnreservedBytes returns the total memory of those values that were allocated without calling Env.Reserve.
// values[i] is the result of evaluating list[i].
func UnreservedBytes(list []Expr, values []datum.Datum) (sum int64) {
	for i, x := range list {
		sum += unreservedSize(x, &values[i])
	}
	return sum
}
