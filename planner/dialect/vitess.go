package dialect

import (
	"errors"
	"sync"

	"github.com/ssmr/ssmr/internal/pgerror"
	"vitess.io/vitess/go/vt/sqlparser"
)

// vitessParser returns the shared Vitess parser, which is stateless.
var vitessParser = sync.OnceValues(func() (*sqlparser.Parser, error) {
	return sqlparser.New(sqlparser.Options{})
})

// parse parses the skeleton text with Vitess.
func (s *skeleton) parse() (stmt sqlparser.Statement, err error) {
	if len(s.text) > maxSkeleton {
		return nil, errTooComplex(int(s.toks[0].Char))
	}
	g, err := vitessParser()
	if err != nil {
		return nil, pgerror.New(pgerror.InternalError, "could not initialize the Vitess parser: %v", err)
	}
	// The skeleton consists only of a few keywords, placeholders and parentheses, and none of them is known to make
	// Vitess panic. If it does panic, only this statement fails.
	defer func() {
		if r := recover(); r != nil {
			stmt, err = nil, s.internalError("panic: %v", r)
		}
	}()
	stmt, err = g.ParseStrictDDL(string(s.text))
	if err != nil {
		var positioned sqlparser.PositionedErr
		if errors.As(err, &positioned) {
			return nil, s.syntaxErrorAt(s.tokenAt(positioned.Pos - 1))
		}
		return nil, s.syntaxError()
	}
	return stmt, nil
}

// internalError returns an error that indicates a bug in this package, not a mistake in the statement.
func (s *skeleton) internalError(format string, args ...any) error {
	return pgerror.New(pgerror.InternalError, "unexpected result from the Vitess parser").
		WithDetail(format, args...)
}
