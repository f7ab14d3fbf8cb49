package stmt

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Settings are the session settings that a statement depends on. They must not change while it runs.
type Settings struct {
	// Database is the session's database, as in catalog.Schema.
	Database   object.OID
	Format     *datum.Format
	FormatText string // Format in the form that is sent to partitions
	// Actor returns the current role according to the latest catalog. If it is nil, privileges are not checked.
	Actor func() *catalog.Actor
	// Roles changes the current role. It is required if Routines is set.
	Roles Roles
	// Catalog returns the source from which pg_catalog is computed. If it is nil, pg_catalog is empty.
	Catalog func() *pgcatalog.Source
	// TableRows returns the estimated row count of a table, if it is known. It may be nil.
	TableRows func(context.Context, *catalog.Table) (int64, bool)
	// Session provides the values of session functions in expressions.
	Session *sqlfn.Session
	// Routines runs user-defined routines. If it is nil, calling one fails.
	Routines routine.Caller
	// OpenTransition starts a scan of a transition table of the running trigger function.
	OpenTransition func(name string) (routine.Rows, error)
	// MaxStaleness, if positive, lets replicas serve reads from a state that is at most this old.
	MaxStaleness time.Duration
	// OrderedSequences takes every sequence value from the oracle, and none from the node's blocks.
	OrderedSequences bool
	// SequenceRun belongs to the session. It may be nil.
	SequenceRun *SequenceRun
	// WorkMem limits the bytes that each sort, join, DISTINCT or aggregation may use. 0 means 64 MiB.
	WorkMem int64
	// Disk receives the data that exceeds WorkMem. If it is nil, exceeding WorkMem is an error.
	Disk *spill.Account
	// Memory is the session's account, which is charged for all memory that a statement holds. If it is nil, there
	// is no limit.
	Memory *memory.Account
	// Owner tracks the transactions that statements begin for themselves. It may be nil.
	Owner *txn.Owner
	// Reserve charges Memory for values that expressions create (expr.Env.Reserve). The charges accumulate in
	// Values, which is released before each row. An operator that keeps a value longer must charge for it
	// separately.
	Reserve func(bytes int64) error
	Values  *memory.Reservation
	// TimeSlices schedules long-running expression evaluation (expr.Env.TimeSlices).
	TimeSlices *timeslice.Scheduler
	// LockTimeout limits how long the statement waits for locks. 0 means no limit.
	LockTimeout time.Duration
	// Restarts is the number of times that the statement or its transaction has been restarted.
	Restarts int
	// Isolation is the isolation level of a statement that runs outside a transaction. It matters only if
	// execute.DependsOnIsolation is true. All other statements are linearizable at every isolation level.
	Isolation txn.Isolation
	// SnapshotAtStart makes a READ COMMITTED query take its snapshot when it starts, even if it has only one scan.
	// Cursors need this, because their scan may begin long after they were declared.
	SnapshotAtStart bool
	// Cursor is true if the statement belongs to a cursor. No row is then computed or locked before it is fetched.
	Cursor bool
	// FetchLocks is the result of plan.Plan.FetchLockStage if the consumer may not fetch all rows, and otherwise nil. It
	// requires Cursor.
	FetchLocks plan.Stage
	// FetchInput is like FetchLocks, for plan.Plan.FetchCallInput.
	FetchInput plan.Stage
	// HasRowLimit is true if the client has asked for only the first rows of a query. It may never fetch the others.
	HasRowLimit bool
	// MaxRows, if not 0, is the number of rows after which a query that calls routines ends, because no more can be fetched.
	MaxRows int64
	// MoveRate limits MOVE to this many objects per second. 0 means no limit.
	MoveRate int64
	// Statement identifies the statement that is starting. It is called only for sampled and traced statements, and may
	// be nil.
	Statement func() workload.Statement
	// Untracked excludes the statement from the samples, the trace and the work of placement groups.
	Untracked bool
	// Unsampled excludes the statement only from the samples and the trace, because it is not part of the application.
	Unsampled bool
	// Counters holds the cumulative statistics of the session's database. If it is nil, nothing is counted.
	Counters *counters.Set
	// Metered holds the time that the session has charged to placement groups. It may be nil if no statement runs routines.
	Metered *traffic.Session
	// Hint is passed to placement policies.
	Hint string
	// NoTriggers means session_replication_role = replica. It disables foreign key checks, referential actions and the
	// triggers that are not enabled for replicas.
	NoTriggers bool
	// Internal marks a statement that the client did not send, such as an ON COMMIT action. It fires no triggers.
	Internal bool
	// Input is nil unless the statement is a COPY FROM.
	Input CopyInput
	// Planning is the planning time, for EXPLAIN ANALYZE.
	Planning time.Duration
	// Notice sends a notice to the client, or a warning if its Code is in class 01. If it is nil, notices are
	// dropped.
	Notice func(plan.Notice)
	// Generated is called with each sequence value that is assigned to a row. It may be nil.
	Generated func(sequence object.OID, value int64)
	// Sequences lets an INSERT replace values that it has passed to Generated. It may be nil.
	Sequences SessionSequences
	// BuildProgress is called with the progress of an index build or constraint validation, and with nil at the
	// end. Its argument is immutable. It may be called concurrently, and may be nil.
	BuildProgress func(*pgcatalog.BuildProgress)
	// JobProgress lists the statement in ssmr.jobs, until it is called with the zero value. It is nil without a session.
	JobProgress func(pgcatalog.JobProgress)
	// Jobs is nil without a session.
	Jobs JobLister
	// WaitsAs tells the deadlock detector which transaction stands for a session that has none, and so holds its advisory
	// locks. The zero ID ends that. It may be nil.
	WaitsAs func(object.TransactionID)
	// Rules says which optimizations the executor may use.
	Rules rule.Set
	// Delegation says whether the statement may run on another node. Unless it is Off, Describe and Session are required.
	Delegation delegation.Mode
	// Describe completes the description of the starting statement, or of COMMIT if there is none. The caller sets Params.
	// key is the same for statements with the same fingerprint. ok is false if another node could not plan the statement.
	Describe func(*delegation.Statement) (key uint64, ok bool)
	// Calls applies if the statement runs routines.
	Calls delegation.Calls
	// DelegatedCommit is set if the statement belongs to a session of another node. See txn.Options.
	DelegatedCommit func(context.Context, *command.Transaction) error
}

// SessionSequences is a session's record of the sequence values that it has generated.
type SessionSequences interface {
	// Uses returns a number that grows with each call of a sequence function that involves the sequence, including any
	// call of lastval.
	Uses(sequence object.OID) int
	// SetCurrval replaces the latest value that the sequence has generated.
	SetCurrval(sequence object.OID, value int64)
	// SetStatementTxn reports the transaction that a standalone statement has begun for itself, or nil at its end. The
	// statement must wait for sequences as that transaction, or a deadlock would go undetected.
	SetStatementTxn(*txn.Transaction)
}

const defaultWorkMem = 64 << 20

// WorkMemBytes returns WorkMem or its default.
func (s *Settings) WorkMemBytes() int64 {
	if s.WorkMem > 0 {
		return s.WorkMem
	}
	return defaultWorkMem
}

// User returns the name of the current user, or "" if it is unknown.
func (s *Settings) User() string {
	if s.Session == nil {
		return ""
	}
	return s.Session.User
}

// Notify calls Notice unless it is nil.
func (s *Settings) Notify(n plan.Notice) {
	if s.Notice != nil {
		s.Notice(n)
	}
}

// NoteGenerated reports to the session that a sequence value was assigned to a column.
func (s *Settings) NoteGenerated(sequence object.OID, value int64) {
	if s.Generated != nil {
		s.Generated(sequence, value)
	}
}

// setStatementTxn calls SessionSequences.SetStatementTxn.
func (s *Settings) setStatementTxn(tx *txn.Transaction) {
	if s.Sequences != nil {
		s.Sequences.SetStatementTxn(tx)
	}
}

func (s *Settings) describe() workload.Statement {
	if s.Statement == nil {
		return workload.Statement{}
	}
	return s.Statement()
}

// DescribeCommit identifies COMMIT in the samples of the workload.
func (s *Settings) DescribeCommit() workload.Statement {
	commit := s.describe()
	commit.Text = "COMMIT"
	return commit
}

// IsDelegated reports whether the statement belongs to a session of another node.
func (s *Settings) IsDelegated() bool { return s.DelegatedCommit != nil }

// JobLister computes ssmr.jobs.
type JobLister interface {
	Rows(context.Context, status.Viewer) ([][]datum.Datum, error)
}
