package sqlfn

import (
	"math/bits"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Work is measured in units of about one byte read, compared or produced. The work that a function charges depends
// only on the expression and the values, so all replicas hit a LimitWork budget at the same point.
const (
	// CallWork is the fixed work charged for a function call.
	CallWork = 32
	// WorkPerCheck is the work between two polls of Env.Interrupt. It takes a fraction of a millisecond.
	WorkPerCheck = 64 << 10
	// SmallValue is the size in bytes up to which a value is allocated without calling Env.Reserve.
	SmallValue = 64 << 10
)

// LimitWork sets a budget for the total work of all later evaluations, in units of about one byte read or produced.
// A budget of 0 removes the limit. Evaluations that exceed the budget fail with 54000. Commands need a budget
// because they cannot be cancelled once they are in the Raft log.
func (e *Env) LimitWork(units int64) {
	e.limited, e.work, e.workUntilCheck, e.checkedOnce, e.timeSlice = units > 0, units, 0, false, timeslice.TimeSlice{}
}

// WorkIsLimited reports whether a LimitWork budget is in effect.
func (e *Env) WorkIsLimited() bool { return e.limited }

// RemainingWork returns the unspent part of the LimitWork budget.
func (e *Env) RemainingWork() int64 { return e.work + e.workUntilCheck }

// Charge is like Spend, but does not check the limits. The next call of Spend does.
func (e *Env) Charge(units int64) { e.workUntilCheck -= units }

// Spend charges work that is about to be done. It fails if the LimitWork budget is exceeded or Interrupt returns an
// error. After a failure, all later calls fail as well, so a caller that cannot return the error immediately may
// ignore it and let a later call report it.
func (e *Env) Spend(units int64) error {
	if e.workUntilCheck -= units; e.workUntilCheck >= 0 {
		return nil
	}
	return e.checkLimits()
}

// Yield ends the current time slice. Call it when evaluation pauses, so that other evaluations do not have to wait.
func (e *Env) Yield() { e.TimeSlices.Yield(&e.timeSlice) }

// checkLimits checks the work budget, polls Interrupt and waits for a time slice if necessary. It then sets the
// amount of work allowed before the next check.
func (e *Env) checkLimits() error {
	e.work += e.workUntilCheck // deduct the work that exceeded the previous allowance
	e.workUntilCheck = 0
	if e.limited && e.work < 0 {
		return pgerror.New(pgerror.ProgramLimitExceeded, "statement exceeds the computation limit for a single command").
			WithHint("Modify fewer rows per statement.")
	}
	if e.Interrupt != nil {
		if err := e.Interrupt.Err(); err != nil {
			return err
		}
	}
	if e.checkedOnce { // most evaluations end before a second check and never read the clock
		if err := e.TimeSlices.Next(&e.timeSlice); err != nil {
			return err
		}
	}
	e.checkedOnce = true
	e.workUntilCheck = WorkPerCheck
	if e.limited {
		e.workUntilCheck = min(WorkPerCheck, e.work)
		e.work -= e.workUntilCheck
	}
	return nil
}

// Interrupted returns Interrupt's error, or nil if Interrupt is nil.
func (e *Env) Interrupted() error {
	if e.Interrupt == nil {
		return nil
	}
	return e.Interrupt.Err()
}

// Stopper returns Interrupt. It lets code that has the Env only as a datum.WorkMeter be interrupted while it waits.
func (e *Env) Stopper() timeslice.Stopper { return e.Interrupt }

// interruptMeter is a datum.WorkMeter that polls Interrupt but charges no work. It is used to compute results that
// are cached inside a value, such as the value's size. Only the first evaluation that needs a cached result computes
// it. Charging for that would make the work of an evaluation depend on earlier evaluations.
type interruptMeter Env

func (l *interruptMeter) Spend(int64) error { return (*Env)(l).Interrupted() }

// CacheSize calls v.CacheSize. It charges no work, but it can be interrupted.
func (e *Env) CacheSize(v *datum.Datum) error { return v.CacheSize((*interruptMeter)(e)) }

// ReserveValue reserves the memory for a value before it is allocated. Small values need no reservation.
func (e *Env) ReserveValue(bytes int64) error {
	if bytes <= SmallValue || e.Reserve == nil {
		return nil
	}
	return e.Reserve(bytes)
}

// ChargeCopies charges the work and reserves the memory for n copies of a value whose size is given in bytes. It
// does nothing if that size is at most SmallValue. Call it before making the copies.
func (e *Env) ChargeCopies(n, bytes int64) error {
	if bytes <= SmallValue {
		return nil
	}
	if err := e.Spend(n * bytes); err != nil {
		return err
	}
	return e.ReserveValue(n * bytes)
}

// Weight returns the work charged for processing a value. This is roughly its size in bytes. For a large numeric it
// is roughly the cost of a multiplication.
func Weight(d *datum.Datum) int64 {
	switch d.Kind() {
	case datum.KindText, datum.KindJSON, datum.KindJSONB, datum.KindEnum, datum.KindCIText:
		return int64(len(d.Text()))
	case datum.KindBytes:
		return int64(len(d.ByteString()))
	case datum.KindArray:
		return int64(len(d.Array().Elems)) * 16
	case datum.KindRecord, datum.KindRange:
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
