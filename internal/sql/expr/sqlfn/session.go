package sqlfn

import (
	"time"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Session provides the values and callbacks that session functions need. Times are microseconds since 2000-01-01
// 00:00 UTC, as for datum.NewTimestampTZ.
type Session struct {
	TransactionTime int64        // now(), current_date and related functions
	StatementTime   int64        // statement_timestamp()
	Clock           func() int64 // clock_timestamp(); if nil, StatementTime is used
	User            string       // current_user; empty if the role has been dropped
	SessionUser     string       // session_user; empty if the role has been dropped
	Database        string
	Schemas         []string // current_schemas; the first is current_schema
	Version         string   // version()
	PID             int32    // pg_backend_pid()
	// Setting implements current_setting. It returns the value of a run-time parameter, and whether the parameter
	// exists.
	Setting func(name string) (string, bool)
	// SettingsVersion returns a number that changes whenever a statement or set_config changes a parameter. It may be nil.
	SettingsVersion func() uint64
	// SetSetting implements set_config. If it is nil, the call is rejected.
	SetSetting func(name string, value datum.Datum, local bool) (string, error)
	// Sequence implements nextval, currval and lastval. name is empty for lastval. If Sequence is nil, the calls
	// are rejected.
	Sequence func(function, name string) (int64, error)
	// SetSequence implements setval. SerialSequence implements pg_get_serial_sequence, and returns "" for NULL. If
	// either is nil, the corresponding call is rejected.
	SetSequence    func(name string, value int64, taken bool) (int64, error)
	SerialSequence func(table, column string) (string, error)
	// CheckSchemaUsage fails if a name is qualified with a schema on which the current role lacks USAGE. If it is
	// nil, every name is accepted.
	CheckSchemaUsage func(name string) error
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
	// Signal implements pg_cancel_backend if end is false, and pg_terminate_backend if end is true. wait is the
	// longest time that pg_terminate_backend waits for the session to exit. If Signal is nil, calls of both
	// functions are rejected.
	Signal func(pid int32, end bool, wait time.Duration) (done bool, err error)
	// CheckTable implements ssmr.check_table. It returns one line for each inconsistency in the table. If it is
	// nil, the call is rejected.
	CheckTable func(table uint32) ([]string, error)
	// Leader implements ssmr.leader. key holds the text of each value, and is nil for the current database. The result
	// is "" for NULL. If Leader is nil, the call is rejected.
	Leader func(table uint32, key []string, f *datum.Format) (node string, err error)
	// CursorKey implements WHERE CURRENT OF. It returns one primary key column of the table row on which the cursor
	// is positioned. If it is nil, the clause is rejected.
	CursorKey func(cursor, table string, oid uint32, column int) (datum.Datum, error)
	// ExportSnapshot implements pg_export_snapshot. If it is nil, the call is rejected.
	ExportSnapshot func() (string, error)
	// Sleep implements pg_sleep. If it is nil, the call is rejected.
	Sleep func(seconds float64) error
	// LastUUIDTime is the timestamp of the latest result of uuid_generate_v7, in 4096ths of a millisecond.
	LastUUIDTime uint64
}

// WithSession adapts a function that requires Env.Session. The returned function fails if Env.Session is nil.
func WithSession(f func(env *Env, s *Session, a []datum.Datum) (datum.Datum, error)) GeneralFn {
	return func(env *Env, c Call, a []datum.Datum) (datum.Datum, error) {
		if env.Session == nil {
			return datum.Datum{}, pgerror.New(pgerror.InternalError, "function %s needs a session", c.FunctionName())
		}
		return f(env, env.Session, a)
	}
}

// ClockTime returns the current time on the session's clock.
func ClockTime(s *Session) int64 {
	if s.Clock == nil {
		return s.StatementTime
	}
	return s.Clock()
}
