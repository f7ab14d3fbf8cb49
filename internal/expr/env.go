package expr

import (
	"context"
	"encoding/binary"
	"math"
	"time"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/turns"
)

// Env is what expressions are evaluated against. It belongs to one goroutine.
type Env struct {
	Row    []datum.Datum
	Params []datum.Datum
	// Format holds the settings that texts, dates and times depend on; nil means
	// UTC and PostgreSQL's defaults.
	Format *datum.Format
	// Rand feeds random() and gen_random_uuid(). The zero value is a source with
	// seed 0.
	Rand Rand
	// Session answers now(), current_user and their like. A partition has none:
	// HideSession turns such calls into parameters before a program is sent.
	Session *Session

	// Interrupt ends evaluation: after each fraction of a millisecond of work, also
	// within one function, its Err is asked, and what it returns is the evaluation's
	// error. It must be cheap, and go on failing once it has failed. A context.Context
	// is one. nil: nothing ends it.
	Interrupt Interrupter
	// Reserve is asked before a value of more than 64 KiB is made, with its size in
	// bytes, or that of a temporary copy; its error is the evaluation's. These are not
	// given back: values are garbage when nobody holds the row any more that they were
	// computed for, so who counts them starts anew with each row. Smaller values are asked for
	// together, and given back by a negative size. nil: no bound but that of each value (MaxValueBytes).
	Reserve func(bytes int64) error
	// Cache takes the memory of what is kept from row to row, until LimitWork or the Env's end. nil: it is not counted.
	Cache Hold
	// Subquery evaluates a Subquery with the values of its arguments, which are valid until it
	// returns. It may use the Env: Row and Params are put back behind it. nil: there are none.
	Subquery func(e *Subquery, args []datum.Datum) (datum.Datum, error)
	// Turns has an evaluation that takes long wait for others; nil: it does not, as where a
	// command is applied.
	Turns *turns.Turns

	caseValue datum.Datum   // of the innermost CASE with an operand
	stack     []datum.Datum // arguments of the calls under evaluation
	waiting   waiting
	limited   bool       // by work
	work      int64      // that evaluations may still do, beside untilLook
	untilLook int64      // work until the bounds are looked at again
	looked    bool       // at the bounds, since LimitWork
	turn      turns.Turn // of Turns
	sets      []arraySet // see setOf
	search    string     // see searches
}

// Hold takes memory, or gives it back where bytes is negative, as a *memory.Hold does.
type Hold interface {
	Add(ctx context.Context, bytes int64) error
}

// Context is Interrupt, where that is one.
func (e *Env) Context() context.Context {
	if ctx, ok := e.Interrupt.(context.Context); ok {
		return ctx
	}
	return context.Background()
}

// Session is what the session functions tell. Times are microseconds since
// 2000-01-01 00:00 UTC, as datum.NewTimestampTZ takes them.
type Session struct {
	TransactionTime int64        // now(), current_date and their like
	StatementTime   int64        // statement_timestamp()
	Clock           func() int64 // clock_timestamp(); nil: StatementTime
	User            string       // current_user
	SessionUser     string       // session_user; empty: User
	Database        string
	Schemas         []string // current_schemas; the first is current_schema
	Version         string   // version()
	PID             int32    // pg_backend_pid()
	// Setting is current_setting's value of a run-time parameter.
	Setting func(name string) (string, bool)
	// SetSetting is set_config; nil refuses it.
	SetSetting func(name, value string, local bool) (string, error)
	// Sequence serves nextval, currval and lastval ("" for lastval); nil refuses
	// them.
	Sequence func(function, name string) (int64, error)
	// SetSequence is setval, and SerialSequence pg_get_serial_sequence ("" for NULL); nil
	// refuses them.
	SetSequence    func(name string, value int64, taken bool) (int64, error)
	SerialSequence func(table, column string) (string, error)
	// Privilege serves has_table_privilege and its like by their arguments; nil refuses them.
	Privilege func(function string, args []datum.Datum) (datum.Datum, error)
	// Catalog serves the functions that tell of the catalog (pg_get_expr, obj_description, ...) by
	// their arguments; nil refuses them.
	Catalog func(function string, args []datum.Datum) (datum.Datum, error)
	// AdvisoryLock serves pg_advisory_lock and its kin by their arguments; nil refuses them.
	AdvisoryLock func(function string, args []datum.Datum) (datum.Datum, error)
	// Notify is pg_notify; nil refuses it.
	Notify func(channel, payload string) error
	// Channels are what the session listens to.
	Channels func() []string
	// Signal is pg_cancel_backend, or with end pg_terminate_backend, which waits so long for the end; nil refuses
	// them.
	Signal func(pid int32, end bool, wait time.Duration) (done bool, err error)
	// CheckTable is ssmr.check_table: what does not agree in a table, a line for each; nil refuses it.
	CheckTable func(table uint32) ([]string, error)
	// CursorKey serves WHERE CURRENT OF: a column of the primary key that the row of a table has which a cursor
	// stands on; nil refuses it.
	CursorKey func(cursor, table string, oid uint32, column int) (datum.Datum, error)
	// ExportSnapshot is pg_export_snapshot; nil refuses it.
	ExportSnapshot func() (string, error)
	// Sleep is pg_sleep; nil refuses it.
	Sleep func(seconds float64) error
}

// Rand is a source of random numbers.
type Rand struct {
	state  uint64
	source func() uint64
}

// NewRand makes a seeded source of pseudo-random numbers (splitmix64). The same seed
// gives the same numbers on each replica and in each version of ssmr.
func NewRand(seed uint64) Rand { return Rand{state: seed} }

// RandFrom makes a source of what source gives, which is random in all its bits: a UUID has
// 122 of them then, where one of a seeded source has no more than the seed.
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
