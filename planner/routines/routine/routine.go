// Package routine defines how the parts that run user code call each other. The executor starts a Call through a
// Caller, which the session implements. The session passes the call to the routine's language, and the language runs
// statements through a Host, which the session implements too.
//
// User code runs on the client's node, as ordinary statements of the session's transaction.
package routine

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/checked"
)

// Call is one invocation of a function, a procedure or a trigger function.
type Call struct {
	Routine *catalog.Definition
	// Args and ArgTypes have one element for each input argument. Polymorphic types are resolved in ArgTypes and
	// Returns.
	Args      []datum.Datum
	ArgTypes  []datum.Type
	Returns   datum.Type
	Collation expr.Collation // of the arguments
	Domains   checked.Call
	// Columns describes the result if it is a row value and the caller expects certain fields. It is nil otherwise.
	Columns *datum.RowType
	Trigger *TriggerEvent // nil unless a trigger makes the call
	// NonAtomic is true if the caller allows a procedure to end the transaction.
	NonAtomic bool
}

// TriggerEvent is the reason for a call of a trigger function.
type TriggerEvent struct {
	Name      string
	Table     *catalog.Table
	Schema    string // the name of the table's schema; the Caller sets it
	When      string // BEFORE, AFTER or INSTEAD OF
	Level     string // ROW or STATEMENT
	Operation string // INSERT, UPDATE, DELETE or TRUNCATE
	Args      []string
	// RowType lists the visible columns of the table. Old and New are row values of that type, or NULL.
	RowType  *datum.RowType
	Old, New datum.Datum
	// Transitions holds the transition tables, which only the function's own statements can name.
	Transitions []TransitionTable
}

// TransitionTable holds the old or the new rows of the statement that fired a trigger.
type TransitionTable struct {
	Name string
	Open func() (Rows, error) // starts a scan; the rows have the event's RowType
}

// Rows is a sequence of rows. A row is valid until the next call.
type Rows interface {
	Next(ctx context.Context) (row []datum.Datum, ok bool, err error)
	Close()
}

// Caller runs routines as the current role. It applies STRICT, SECURITY DEFINER, the SET clauses and the limit on recursion.
type Caller interface {
	// Call runs a routine that returns one value. Several output arguments are returned as a row value. A trigger
	// function returns a row value or NULL.
	Call(ctx context.Context, c *Call) (datum.Datum, error)
	// CallSet runs a set-returning function to completion. Each row of the result has one value of type c.Returns.
	CallSet(ctx context.Context, c *Call) (Rows, error)
}
