package vitess

import (
	"errors"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"vitess.io/vitess/go/vt/sqlparser"
)

// maxSkeleton is the maximum length of a statement's skeleton, in bytes. The limit exists because the Vitess parser
// cannot be interrupted. A VALUES list, select list or expression takes only one placeholder, regardless of its
// length.
const maxSkeleton = 256 << 10

// ErrTooLong reports that the skeleton text is too long to be passed to the Vitess parser.
var ErrTooLong = errors.New("skeleton is too long")

// SyntaxError reports that the Vitess parser rejected the skeleton text.
type SyntaxError struct {
	Offset    int // byte offset in Skeleton.Text; valid only if HasOffset is set
	HasOffset bool
}

func (*SyntaxError) Error() string { return "syntax error in skeleton" }

// vitessParser returns the shared Vitess parser, which is stateless.
var vitessParser = sync.OnceValues(func() (*sqlparser.Parser, error) {
	return sqlparser.New(sqlparser.Options{})
})

// parse parses the skeleton text with Vitess.
func (s *Skeleton) parse() (stmt sqlparser.Statement, err error) {
	if len(s.Text) > maxSkeleton {
		return nil, ErrTooLong
	}
	g, err := vitessParser()
	if err != nil {
		return nil, pgerror.New(pgerror.InternalError, "could not initialize the Vitess parser: %v", err)
	}
	// The skeleton consists only of a few keywords, placeholders and parentheses, and none of them is known to make
	// Vitess panic. If it does panic, only this statement fails.
	defer func() {
		if r := recover(); r != nil {
			stmt, err = nil, internalError("panic: %v", r)
		}
	}()
	stmt, err = g.ParseStrictDDL(string(s.Text))
	if err != nil {
		if positioned, ok := errors.AsType[sqlparser.PositionedErr](err); ok {
			return nil, &SyntaxError{Offset: positioned.Pos - 1, HasOffset: true}
		}
		return nil, &SyntaxError{}
	}
	return stmt, nil
}

// internalError returns an error that indicates a bug in the parser, not a mistake in the statement.
func internalError(format string, args ...any) error {
	return pgerror.New(pgerror.InternalError, "unexpected result from the Vitess parser").
		WithDetail(format, args...)
}
