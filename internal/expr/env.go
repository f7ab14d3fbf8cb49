package expr

import (
	"context"
	"encoding/binary"
	"math"
	"time"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/timeslice"
)

// Env is the environment in which expressions are evaluated. It is not safe for concurrent use.
type Env struct {
	Row    []datum.Datum
	Params []datum.Datum
	// Format holds the session settings that affect text forms, dates and times. nil means UTC and PostgreSQL's
	// defaults.
	Format *datum.Format
	// Rand is the source for random() and gen_random_uuid(). The zero value uses seed 0.
	Rand Rand
	// Session provides the values of session functions such as now() and current_user. It is nil on partitions.
	// ParameterizeSession replaces those calls with parameters before an expression is pushed down.
	Session *Session

	// Interrupt cancels evaluation. Its Err method is polled at intervals of less than a millisecond of work, even
	// within a single function, and evaluation fails with the error that it returns. Err must be cheap, and it must
	// keep failing once it has failed. A context.Context can be used. If Interrupt is nil, evaluation cannot be
	// cancelled.
	Interrupt Interrupter
	// Reserve is called with the size in bytes before a value or temporary copy of more than 64 KiB is allocated.
	// If it returns an error, evaluation fails with that error. These reservations are never released. The values
	// become garbage together with the row that they were computed for, so the owner should reset its count for
	// each row.
	//
	// Smaller values are reserved in bulk, and are released by a call with a negative size. If Reserve is nil, the
	// only limit is MaxValueBytes per value.
	Reserve func(bytes int64) error
	// Cache accounts for memory that is retained across rows, until LimitWork is called or the Env is discarded. If
	// Cache is nil, that memory is not accounted for.
	Cache MemoryHold
	// Subquery evaluates a Subquery node. args holds the values of its arguments and is valid only during the call.
	// The function may use the Env, because Row and Params are restored afterwards. If Subquery is nil, evaluating
	// a subquery fails.
	Subquery func(e *Subquery, args []datum.Datum) (datum.Datum, error)
	// TimeSlices makes a long evaluation run in time slices, so that it shares the processors with others. If it is
	// nil, evaluation never waits. It is nil when a command is applied.
	TimeSlices *timeslice.Scheduler

	caseValue        datum.Datum   // operand value of the innermost CASE that has one
	stack            []datum.Datum // arguments of the calls being evaluated
	pending          pendingMemory
	limited          bool                // true if LimitWork is in effect
	work             int64               // remaining work budget, in addition to workUntilCheck
	workUntilCheck   int64               // work allowed before the next call of checkLimits
	checkedOnce      bool                // true if checkLimits has passed since LimitWork
	timeSlice        timeslice.TimeSlice // current time slice from TimeSlices
	sets             []arraySet          // cached sets of arrays; see setOf
	substringPattern string              // cached LIKE pattern; see isSubstringPattern
}

// MemoryHold accounts for memory, as a *memory.Reservation does. Add reserves bytes, or releases them if bytes is
// negative.
type MemoryHold interface {
	Add(ctx context.Context, bytes int64) error
}

// Context returns Interrupt if it is a context.Context, and context.Background() otherwise.
func (e *Env) Context() context.Context {
	if ctx, ok := e.Interrupt.(context.Context); ok {
		return ctx
	}
	return context.Background()
}

// Session provides the values and callbacks that session functions need. Times are microseconds since 2000-01-01
// 00:00 UTC, as for datum.NewTimestampTZ.
type Session struct {
	TransactionTime int64        // now(), current_date and related functions
	StatementTime   int64        // statement_timestamp()
	Clock           func() int64 // clock_timestamp(); if nil, StatementTime is used
	User            string       // current_user
	SessionUser     string       // session_user; if empty, User is used
	Database        string
	Schemas         []string // current_schemas; the first is current_schema
	Version         string   // version()
	PID             int32    // pg_backend_pid()
	// Setting implements current_setting. It returns the value of a run-time parameter, and whether the parameter
	// exists.
	Setting func(name string) (string, bool)
	// SetSetting implements set_config. If it is nil, the call is rejected.
	SetSetting func(name, value string, local bool) (string, error)
	// Sequence implements nextval, currval and lastval. name is empty for lastval. If Sequence is nil, the calls
	// are rejected.
	Sequence func(function, name string) (int64, error)
	// SetSequence implements setval. SerialSequence implements pg_get_serial_sequence, and returns "" for NULL. If
	// either is nil, the corresponding call is rejected.
	SetSequence    func(name string, value int64, taken bool) (int64, error)
	SerialSequence func(table, column string) (string, error)
	// Privilege implements has_table_privilege and the other privilege inquiry functions. If it is nil, the calls
	// are rejected.
	Privilege func(function string, args []datum.Datum) (datum.Datum, error)
	// Catalog implements the catalog information functions, such as pg_get_expr and obj_description. If it is nil,
	// the calls are rejected.
	Catalog func(function string, args []datum.Datum) (datum.Datum, error)
	// AdvisoryLock implements pg_advisory_lock and the other advisory lock functions. If it is nil, the calls are
	// rejected.
	AdvisoryLock func(function string, args []datum.Datum) (datum.Datum, error)
	// Notify implements pg_notify. If it is nil, the call is rejected.
	Notify func(channel, payload string) error
	// Channels returns the channels on which the session is listening.
	Channels func() []string
	// Signal implements pg_cancel_backend, or pg_terminate_backend if end is true. The latter waits up to wait for
	// the session to end. If Signal is nil, the calls are rejected.
	Signal func(pid int32, end bool, wait time.Duration) (done bool, err error)
	// CheckTable implements ssmr.check_table. It returns one line for each inconsistency in the table. If it is
	// nil, the call is rejected.
	CheckTable func(table uint32) ([]string, error)
	// CursorKey implements WHERE CURRENT OF. It returns one primary key column of the table row on which the cursor
	// is positioned. If it is nil, the clause is rejected.
	CursorKey func(cursor, table string, oid uint32, column int) (datum.Datum, error)
	// ExportSnapshot implements pg_export_snapshot. If it is nil, the call is rejected.
	ExportSnapshot func() (string, error)
	// Sleep implements pg_sleep. If it is nil, the call is rejected.
	Sleep func(seconds float64) error
}

// Rand is a source of random numbers.
type Rand struct {
	state  uint64
	source func() uint64
}

// NewRand returns a seeded source of pseudo-random numbers (splitmix64). The same seed produces the same numbers on
// every replica and in every version of ssmr.
func NewRand(seed uint64) Rand { return Rand{state: seed} }

// RandFrom returns a Rand that draws from source, which must return 64 random bits per call. A UUID from it has 122
// random bits, whereas a UUID from NewRand has no more entropy than the seed.
func RandFrom(source func() uint64) Rand { return Rand{source: source} }

// Uint64 returns the next number.
func (r *Rand) Uint64() uint64 {
	if r.source != nil {
		return r.source()
	}
	r.state += 0x9e3779b97f4a7c15
	z := r.state
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}

// Float64 returns the next number in [0, 1).
func (r *Rand) Float64() float64 { return float64(r.Uint64()>>11) * math.Exp2(-53) }

// UUID returns the next version 4 UUID.
func (r *Rand) UUID() (u [16]byte) {
	binary.BigEndian.PutUint64(u[:8], r.Uint64())
	binary.BigEndian.PutUint64(u[8:], r.Uint64())
	u[6] = u[6]&0x0f | 0x40
	u[8] = u[8]&0x3f | 0x80
	return u
}
