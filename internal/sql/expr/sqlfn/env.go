package sqlfn

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Env is the environment in which a function runs. The zero value has no session and no limits. An Env is not safe
// for concurrent use.
type Env struct {
	// Format holds the session settings that affect text forms, dates and times. nil means UTC and PostgreSQL's
	// defaults.
	Format *datum.Format
	// Rand is the source for random() and gen_random_uuid(). The zero value uses seed 0.
	Rand Rand
	// Session provides the values of session functions such as now() and current_user. It is nil on partitions.
	// expr.ParameterizeSession replaces those calls with parameters before an expression is pushed down.
	Session *Session

	// Interrupt cancels evaluation. Its Err method is polled at intervals of less than a millisecond of work, even
	// within a single function, and evaluation fails with the error that it returns. Err must be cheap, and it must
	// keep failing once it has failed. A context.Context can be used. If Interrupt is nil, evaluation cannot be
	// cancelled.
	Interrupt timeslice.Stopper
	// Reserve is called with the size in bytes before a value or temporary copy of more than 64 KiB is allocated. If
	// it returns an error, evaluation fails with that error. Evaluation never releases these reservations. The
	// values become garbage together with the row that they were computed for, so the code that supplies Reserve
	// should reset its count of reserved bytes for each row.
	//
	// Smaller values are reserved in bulk, and are released by a call with a negative size. If Reserve is nil, the
	// only limit is MaxValueBytes per value.
	Reserve func(bytes int64) error
	// TimeSlices makes a long evaluation run in time slices, so that it shares the processors with other
	// evaluations. If TimeSlices is nil, evaluation never waits for a slice. It is nil while a partition applies a
	// command from the Raft log.
	TimeSlices *timeslice.Scheduler

	limited        bool                // true if LimitWork is in effect
	work           int64               // remaining work budget, in addition to workUntilCheck
	workUntilCheck int64               // work allowed before the next call of checkLimits
	checkedOnce    bool                // true if checkLimits has passed since LimitWork
	timeSlice      timeslice.TimeSlice // current time slice from TimeSlices
}

// Context returns Interrupt if it is a context.Context, and context.Background() otherwise.
func (e *Env) Context() context.Context {
	if ctx, ok := e.Interrupt.(context.Context); ok {
		return ctx
	}
	return context.Background()
}

// Clone is like datum.Datum.Clone, but reserves the memory first. It charges no work, but it can be interrupted.
func (e *Env) Clone(v datum.Datum) (datum.Datum, error) {
	if err := e.ReserveValue(v.MemoryBytes()); err != nil {
		return datum.Null, err
	}
	return v.Clone((*interruptMeter)(e))
}
