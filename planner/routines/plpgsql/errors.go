package plpgsql

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The SQLSTATEs that only procedural code raises.
const (
	noActiveHandler           = "0Z002"
	caseNotFound              = "20000"
	errorInAssignment         = "22005"
	noReturnStatement         = "2F005"
	invalidFunctionDefinition = "42P13"
	statementTooComplex       = "54001"
	raiseException            = "P0001"
	noDataFound               = "P0002"
	tooManyRows               = "P0003"
	assertFailure             = "P0004"
)

// maxContextBytes is the length at which a CONTEXT stops growing, and at which the SQL in one line is cut.
const maxContextBytes = 16 << 10

func errTooDeep() *pgerror.Error {
	return pgerror.New(statementTooComplex, "stack depth limit exceeded")
}

// place is the point that a call has reached.
type place struct {
	line      int    // 0 outside the body
	statement string // the name of the statement
	text      string // describes the activity if it is not a statement
	sql       string // the CONTEXT line of the SQL that is running
}

func (f *frame) contextLine() string {
	line := "PL/pgSQL function " + f.prog.signature
	if f.place.line > 0 {
		line += " line " + strconv.Itoa(f.place.line)
	}
	switch {
	case f.place.statement != "":
		line += " at " + f.place.statement
	case f.place.text != "":
		line += " " + f.place.text
	}
	return line
}

// withCallers appends the CONTEXT lines of the calls that led to f.
func (f *frame) withCallers(where string) string {
	for c := f.caller; c != nil && len(where) < maxContextBytes; c = c.caller {
		where = appendLine(appendLine(where, c.place.sql), c.contextLine())
	}
	return where
}

// annotate adds the frame's CONTEXT line to an error, unless the error has it already.
func (f *frame) annotate(err error) error {
	if err == nil || f.annotated {
		return err
	}
	f.annotated = true
	return withContext(err, f.contextLine())
}

// contextError is an error with additional CONTEXT lines. pgerror.As finds the copy that has them. The cause remains in
// the chain, because the session recognizes conflicts and restarts by their identity or type.
type contextError struct {
	shown *pgerror.Error
	cause error
}

func (e *contextError) Error() string   { return e.cause.Error() }
func (e *contextError) Unwrap() []error { return []error{e.shown, e.cause} }

// withContext appends a CONTEXT line. It also removes the position, which does not refer to the client's statement.
func withContext(err error, line string) error {
	e := pgerror.As(err)
	if e == nil {
		return err
	}
	shown := *e
	if shown.Position = 0; len(shown.Where) < maxContextBytes {
		shown.Where = appendLine(shown.Where, line)
	}
	if inner, ok := err.(*contextError); ok {
		err = inner.cause
	}
	return &contextError{&shown, err}
}

// withSQLContext adds the CONTEXT line of embedded SQL. As in PostgreSQL, errors from parsing and name resolution do not
// get one.
func withSQLContext(err error, line string) error {
	if err == nil {
		return nil
	}
	if e := pgerror.As(err); e != nil && e.Position > 0 {
		line = ""
	}
	return withContext(err, line)
}

// isFieldError reports whether err is about a missing field of a record variable in the current routine. PostgreSQL finds
// such errors while it analyzes an expression, so they have a CONTEXT line even if the expression is simple.
func isFieldError(err error) bool {
	if err == nil {
		return false
	}
	e := pgerror.From(err)
	return e.Where == "" && (e.Code == pgerror.UndefinedColumn || e.Code == pgerror.ObjectNotInPrerequisiteState)
}

func quotedContext(kind, sql string) string {
	if len(sql) > maxContextBytes {
		sql = strings.ToValidUTF8(sql[:maxContextBytes], "") + "..."
	}
	return kind + ` "` + sql + `"`
}

func appendLine(text, line string) string {
	if text == "" || line == "" {
		return text + line
	}
	return text + "\n" + line
}
