package plpgsql

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// variables holds the values of a frame. It implements routine.Variables for the SQL text that is being executed.
type variables struct {
	slots []slot
	scope *scope
	// used is the memory of the values, and reserved is the amount that is charged to the session.
	used, reserved int64
}

type slot struct {
	declared routine.Type
	value    routine.Value // for a record variable, its type has the fields of the current row
	bytes    int64
	// buffer, if not nil, holds the elements of value, and no other value refers to them.
	buffer *datum.ArrayBuffer
}

// slotBytes is the approximate size of a slot without its datum.
const slotBytes = 64

// Lookup implements routine.Variables.
func (v *variables) Lookup(name []string) (slot, used int, ok bool) {
	return v.scope.lookup(name, func(slot int) bool { return isRow(v.slots[slot].value.Type) })
}

// Value implements routine.Variables.
func (v *variables) Value(slot int) routine.Value {
	v.slots[slot].buffer = nil // the caller may retain the value
	return v.slots[slot].value
}

// Borrow implements routine.Lender.
func (v *variables) Borrow(slot int) routine.Value { return v.slots[slot].value }

// Collation implements routine.Collator.
func (v *variables) Collation(slot int) *expr.Collation { return v.slots[slot].declared.Collation }

// reservationStep is the granularity of reservations. A call whose variables stay below it reserves nothing.
const reservationStep = 4 << 10

// store sets a variable to a value that has its type. If the memory is not available, the variable is unchanged.
func (f *frame) store(slot int, value routine.Value) error {
	v, s := &f.vars, &f.vars.slots[slot]
	bytes := value.Datum.MemoryBytes()
	used := v.used + bytes - s.bytes
	if err := f.reserve(used); err != nil {
		return err
	}
	s.value, s.bytes, s.buffer, v.used = value, bytes, nil, used
	return nil
}

// reserve adjusts the reservation to variables of the given total size. It can fail only if the reservation grows.
func (f *frame) reserve(used int64) error {
	v := &f.vars
	if need := used / reservationStep * reservationStep; need > v.reserved || need < v.reserved-reservationStep {
		if err := f.host.Reserve(f.ctx, need-v.reserved); err != nil {
			return err
		}
		v.reserved = need
	}
	return nil
}

// temporary is the memory of values that no variable holds.
type temporary struct {
	f     *frame
	bytes int64
}

func (t *temporary) add(bytes int64) error {
	err := t.f.host.Reserve(t.f.ctx, bytes)
	if err == nil {
		t.bytes += bytes
	}
	return err
}

func (t *temporary) release() {
	if t.bytes > 0 {
		_ = t.add(-t.bytes) // releasing cannot fail
	}
}

func (f *frame) setFound(found bool) {
	f.vars.slots[f.prog.found].value = routine.Value{Datum: datum.NewBool(found), Type: typeOf(datum.Bool)}
}

// usingValues holds the values of EXECUTE ... USING, which the statement refers to as $1, $2 and so on.
type usingValues []routine.Value

// Lookup implements routine.Variables.
func (u usingValues) Lookup(name []string) (slot, used int, ok bool) {
	digits, isParameter := strings.CutPrefix(name[0], "$")
	n, err := strconv.Atoi(digits)
	return n - 1, 1, isParameter && err == nil && n >= 1 && n <= len(u)
}

// Value implements routine.Variables.
func (u usingValues) Value(slot int) routine.Value { return u[slot] }

func typeOf(t datum.Type) (typ routine.Type) {
	typ.Type = t
	return typ
}

func isRow(t routine.Type) bool { return t.Fields != nil || t.Type.Kind() == datum.KindRecord }

func textValue(text string) routine.Value { return routine.ValueOf(datum.NewText(text), datum.Text) }
