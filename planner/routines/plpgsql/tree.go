package plpgsql

import "github.com/ssmr/ssmr/planner/routines/routine"

// statement is an operation with its place in the body.
type statement struct {
	line int
	name string // as in CONTEXT lines, for example "FOR over SELECT rows"
	op   operation
}

// operation is a kind of statement.
type operation interface {
	// execute returns a jump if control does not continue with the next statement.
	execute(f *frame) (*jump, error)
}

// jump is a transfer of control by EXIT, CONTINUE or RETURN.
type jump struct {
	label   string // empty for the innermost loop
	resumes bool   // CONTINUE
}

// leaveRoutine is the jump of RETURN. No block or loop ends it.
var leaveRoutine = &jump{label: "\x00"}

// sqlText is an embedded SQL statement or expression.
type sqlText struct {
	routine.Statement
	scope        *scope
	line         int
	isExpression bool
	context      string // the CONTEXT line for its errors
	// isSimple marks an expression that PostgreSQL evaluates without a query, and omits from the CONTEXT.
	isSimple bool
}

// target is the destination of an assignment: a variable, or a part of it.
type target struct {
	slot int
	path []selector
}

// selector is a field name, or consecutive subscripts.
type selector struct {
	field      string
	subscripts []subscript
	isSlice    bool
}

// subscript is [upper] or [lower:upper]. A slice may omit either bound.
type subscript struct {
	lower, upper *sqlText
	hasColon     bool
}

// into is an INTO clause.
type into struct {
	targets []target
	strict  bool
}

// query is a static statement, or an EXECUTE with its USING clause.
type query struct {
	text    *sqlText // for EXECUTE, the expression that computes the text
	dynamic bool
	cursor  bool // the rows become a cursor
	// iterated marks the query of a loop or a cursor. PostgreSQL omits it from the CONTEXT of an error in its rows.
	iterated bool
	using    []*sqlText
}
