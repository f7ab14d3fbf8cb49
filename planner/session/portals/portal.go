package portals

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn/keyhistory"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/prepared"
)

// Portal is a statement with bound parameter values. A cursor is a portal too.
type Portal struct {
	Name        string
	Description session.Portal
	Statement   *prepared.Statement
	Run         Run
	Begun       bool
	Running     bool // the statement is being started or fetched from, so its routines may be running
	Done        bool
	CommandTag  string // command tag, set when the portal is done

	createdAt         int64  // creation time, for pg_cursors
	serial            uint64 // distinguishes the portal from earlier ones with the same name
	savepointDepth    int    // number of savepoints when the portal was created
	binary            bool   // true for a BINARY cursor
	CloseAfterExecute bool   // its own statement ended the portal's transaction or savepoint

	scroll   *scrollBuffer // nil unless the cursor is scrollable
	hold     bool          // true for a cursor WITH HOLD
	pinned   bool          // see routine.Cursor
	detached bool          // the cursor has outlived its transaction and belongs to the session

	Held memory.Reservation // memory for the name, parameter values and buffered rows

	owner quota.Owner // see Set.takeQuota
}

// Run executes the statement of a portal. It is reused together with its portal.
type Run interface {
	Result
	// Start starts a portal that the client has bound but not executed.
	Start(ctx context.Context) error
	// Adopt takes the place of Start for a query that has already run.
	Adopt(rows *CursorRows)
	// ExpectRows promises that the next n rows will be fetched.
	ExpectRows(n int64)
	// Position describes how far the statement has got.
	Position() Position
	// Materialize stores the remaining rows and ends the execution.
	Materialize(ctx context.Context, settings *stmt.Settings) error
	// BufferBefore stores the remaining rows if a plan's writes could affect them.
	BufferBefore(ctx context.Context, writes *plan.Plan) error
	// Reset closes the run and forgets its statement.
	Reset()
}

// Position is the state of a Run.
type Position struct {
	Plan     *plan.Plan      // nil for a utility statement, and before the start
	RowCount int64           // the number of rows returned so far
	Row      []datum.Datum   // the current row; nil if there is none
	OpenedAt keyhistory.Mark // the result of TrackCursorKeys
}
