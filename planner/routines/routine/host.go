package routine

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Host gives one running routine or DO block access to its session.
type Host interface {
	Cursors
	// Evaluate computes an expression, which may have subqueries and the clauses of a SELECT. An expression without a
	// query runs without an execution.
	Evaluate(ctx context.Context, s *Statement, vars Variables) (Value, error)
	// EvaluateSuffix is like Evaluate. But if the expression appends to the array in the given slot, it may return an array
	// of the new elements alone, or NULL, and set isSuffix. s must not be used with another method or slot.
	EvaluateSuffix(ctx context.Context, s *Statement, vars Variables, slot int) (v Value, isSuffix bool, err error)
	// Execute runs a statement to completion. The caller must close the result.
	Execute(ctx context.Context, s *Statement, vars Variables) (*Result, error)
	// ResolveType looks up a type name, including the forms table.column%TYPE, table%ROWTYPE and type COLLATE name.
	ResolveType(ctx context.Context, name string) (Type, error)
	// Fields returns the fields of a composite type or of a table's row type, and nil for any other type.
	Fields(t datum.Type) *datum.RowType
	// FieldDomain returns the domain of a field of such a type, or nil if there is none.
	FieldDomain(t datum.Type, field string) *catalog.ColumnDomain
	// Assign converts a value as an assignment to a PL/pgSQL variable does, and checks the constraints of a domain.
	// A value that has the domain or the composite type already is not checked again.
	Assign(ctx context.Context, v Value, to Type) (datum.Datum, error)
	// Text returns the text form of a value that is not NULL.
	Text(v Value) (string, error)
	// Protect runs body in a subtransaction. If body fails with an error that a handler may catch, Protect undoes its
	// effects and returns the error as caught. Conflicts, restarts, cancellations and unknown outcomes are returned as
	// err, and must be passed on unchanged.
	Protect(ctx context.Context, body func() error) (caught *pgerror.Error, err error)
	// EndTransaction commits or rolls back, and begins a new transaction, which keeps the modes if chain is true. It
	// fails with 2D000 within Protect, and if the routine was not called in a way that allows it.
	EndTransaction(ctx context.Context, commit, chain bool) error
	Notice(severity string, notice pgerror.Error)
	// Setting returns the value of a parameter, or "" if it has none. The name must be in lower case.
	Setting(name string) string
	// Reserve charges memory to the session until the routine ends, or releases it if bytes is negative.
	Reserve(ctx context.Context, bytes int64) error
	// Step is called for each step of the interpreter. It checks for cancellation and shares the CPU.
	Step(ctx context.Context) error
}

// Cursors gives a routine access to the cursors of its session. They stay open until the transaction ends.
type Cursors interface {
	// OpenCursor turns the result of a Statement that has Cursor set into a cursor, and returns the cursor's name. The
	// caller must not use or close the result afterwards, even if there is an error.
	OpenCursor(ctx context.Context, c Cursor, rows *Result) (name string, err error)
	// Fetch executes MOVE, or a FETCH of at most one row. The row is valid until the cursor is used again.
	Fetch(ctx context.Context, f *ast.Fetch) (*Result, error)
	CloseCursor(name string) error
}

// Cursor holds the options of a new cursor.
type Cursor struct {
	Name   string // if it is empty, the host chooses a name
	Scroll bool
	// Pinned keeps the cursor open across EndTransaction. The routine must close it before it ends.
	Pinned bool
}

// Statement is an SQL statement or expression in the body of a routine. It is immutable, so the host may use its
// address to find its plan.
type Statement struct {
	SQL string
	// Dynamic marks the text of an EXECUTE. It is not cached, and may hold several statements.
	Dynamic bool
	// Cursor marks the query of a cursor.
	Cursor bool
	// Loop marks the query of a loop, which may end before the last row. Result.RowCount need not be set for it, or for a cursor.
	Loop bool
	// MaxRows, if positive, lets a query end after that many rows. A statement that writes still runs to completion.
	MaxRows int64
	// Conflict decides what a name means if it matches both a variable and a column.
	Conflict NameConflict
	// Stored is set for a statement of a standard body. It is bound instead of SQL, whose names may be outdated.
	Stored *catalog.View
}

// NameConflict is the value of PL/pgSQL's #variable_conflict option.
type NameConflict uint8

// The ways to resolve a name that matches both a variable and a column.
const (
	ConflictError NameConflict = iota // fail with 42702
	UseVariable
	UseColumn
)

// Variables holds the variables that a statement can refer to. They become parameters of its plan. A plan remains
// usable as long as the variables that it refers to keep their types.
type Variables interface {
	// Lookup finds the variable that a dotted name starts with, such as x, label.x or the record in rec.field. used is
	// the number of parts that name the variable; the remaining parts select fields. Parameter n is named "$n".
	Lookup(name []string) (slot, used int, ok bool)
	// Value returns the current value of a variable.
	Value(slot int) Value
}

// Lender is implemented by Variables that change an array in place unless Value has returned it.
type Lender interface {
	// Borrow is like Value, but an array is valid only until the variable is assigned. Its elements stay valid.
	Borrow(slot int) Value
}

// Collator is implemented by Variables that can be declared with a collation.
type Collator interface {
	// Collation returns Type.Collation of a variable's declaration.
	Collation(slot int) *expr.Collation
}

// Type is the type of a variable or a value.
type Type struct {
	catalog.TypeRef
	// Fields describes a row type. It is nil for other types, and for a record variable that has no value yet.
	Fields *datum.RowType
	// FieldDomains has the domains and collations of the fields of a record. See Host.FieldDomain for composite types.
	FieldDomains checked.Row
	// Collation is the declared collation of a variable. If it is nil, the collation of the call's arguments applies.
	Collation *expr.Collation
}

// Value is a datum with its type.
type Value struct {
	Datum datum.Datum
	Type  Type
}

// Result is the outcome of a statement that has completed. Its rows are buffered, and spill to disk if they are large.
type Result struct {
	Rows
	Columns  *datum.RowType // nil if the statement cannot return rows
	Domains  checked.Row    // of Columns
	Tag      string         // the command, such as SELECT or UPDATE
	RowCount int64          // the rows that were returned or changed
	// Outputs is set for CALL. For each column, it holds the index of the argument, as written, that receives it.
	Outputs  []int
	IsSuffix bool // see Host.EvaluateSuffix
}
