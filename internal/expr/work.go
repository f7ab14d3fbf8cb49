package expr

import (
	"math/bits"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/turns"
)

// Work is counted in units of about a byte that is read, compared or made. What a
// function spends depends on expressions and values alone, so that all replicas fail
// alike where LimitWork bounds it.
const (
	// callWork is what a call costs that has nothing much to do.
	callWork = 32
	// lookWork is how much is done between two looks at Env.Interrupt: a fraction of
	// a millisecond.
	lookWork = 64 << 10
	// manyNodes is from where on the nodes of an expression count as work.
	manyNodes = 64
	// smallValue is the size up to which a value is made without asking Env.Reserve.
	smallValue = 64 << 10
)

// LimitWork bounds what the evaluations to come may cost together, in units of
// about a byte that is read or made; 0 ends the bound. Beyond it they fail with
// 54000. A command, which nobody can cancel once it is logged, needs such a bound.
func (e *Env) LimitWork(units int64) {
	for i := range e.sets {
		e.dropSet(&e.sets[i])
	}
	e.limited, e.work, e.untilLook, e.looked, e.turn, e.sets = units > 0, units, 0, false, turns.Turn{}, nil
}

// Spend counts work that is about to be done. It fails where LimitWork does not allow
// it, or with Interrupt's error; from then on it fails again and again, so that who
// cannot return at once may go on to where he can.
func (e *Env) Spend(units int64) error {
	if e.untilLook -= units; e.untilLook >= 0 {
		return nil
	}
	return e.look()
}

// spendOn counts the work of a node with any number of arguments, which may be such that spend nothing themselves.
func (e *Env) spendOn(x *extent) error {
	if x.nodes < manyNodes {
		return nil
	}
	return e.Spend(int64(x.nodes))
}

// Yield says that evaluation pauses: others need not wait for the end of its turn.
func (e *Env) Yield() { e.Turns.Yield(&e.turn) }

// look asks whether evaluation may go on, and for how long.
func (e *Env) look() error {
	e.work += e.untilLook // what was spent beyond the last look's allowance
	e.untilLook = 0
	if e.limited && e.work < 0 {
		return pgerror.New(pgerror.ProgramLimitExceeded, "statement computes too much for one command").
			WithHint("Let it change fewer rows at a time.")
	}
	if e.Interrupt != nil {
		if err := e.Interrupt.Err(); err != nil {
			return err
		}
	}
	if e.looked { // most evaluations end before their second look, and need no clock
		if err := e.Turns.Next(&e.turn); err != nil {
			return err
		}
	}
	e.looked = true
	e.untilLook = lookWork
	if e.limited {
		e.untilLook = min(lookWork, e.work)
		e.work -= e.untilLook
	}
	return nil
}

// interrupted is Interrupt's error.
func (e *Env) interrupted() error {
	if e.Interrupt == nil {
		return nil
	}
	return e.Interrupt.Err()
}

// Stopper is Interrupt, for who has the Env as a datum.Meter and waits.
func (e *Env) Stopper() turns.Stopper { return e.Interrupt }

// looker is a datum.Meter that only asks Interrupt: for work that is done once for a value, by whoever comes first.
type looker Env

func (l *looker) Spend(int64) error { return (*Env)(l).interrupted() }

// reserve asks for the memory of a value before it is made.
func (e *Env) reserve(bytes int64) error {
	if bytes <= smallValue || e.Reserve == nil {
		return nil
	}
	return e.Reserve(bytes)
}

// Copies is called before so many copies are made of values of so many bytes. It spends the work, and asks for the memory.
func (e *Env) Copies(n, bytes int64) error {
	if bytes <= smallValue {
		return nil
	}
	if err := e.Spend(n * bytes); err != nil {
		return err
	}
	return e.reserve(n * bytes)
}

// weight is about the size of a value, and for a long number about the time of a
// multiplication.
func weight(d *datum.Datum) int64 {
	switch d.Kind() {
	case datum.KindText, datum.KindJSON, datum.KindJSONB, datum.KindEnum, datum.KindCIText:
		return int64(len(d.Text()))
	case datum.KindBytes:
		return int64(len(d.ByteString()))
	case datum.KindArray:
		return int64(len(d.Array().Elems)) * 16
	case datum.KindRecord:
		return d.MemoryBytes()
	case datum.KindNumeric:
		if n, _, ok := d.SmallNumeric(); ok {
			return int64(bits.Len64(uint64(max(n, -n))) / 8)
		}
		n := int64(d.Numeric().Coeff.BitLen() / 8)
		return n + n*n/512
	}
	return 0
}
