//go:build integration

package pgcompare

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/compose"
)

// compositionsPerRound is the number of statements that use one schema of package compose.
const compositionsPerRound = 100

// checkCompositions checks statements of package compose, which include writes, row security, triggers and routines.
func checkCompositions(o *ruleOracle) {
	ctx, seed := o.t.Context(), uint64(o.random.Uint32())
	schema := compose.NewSchema(seed)
	if err := schema.Create(ctx, o.conn, compose.SSMR); err != nil {
		o.t.Fatal(err)
	}
	session, err := compose.Open(ctx, o.conn, schema)
	if err != nil {
		o.t.Fatal(err)
	}
	for n := range compositionsPerRound {
		o.check(&composedSubject{session, schema.Statement(n)}, fmt.Sprintf("-- statement %d of compose.NewSchema(%d)", n, seed))
	}
}

// composedSubject is the ruleSubject for a statement of package compose.
type composedSubject struct {
	session   *compose.Session
	statement *compose.Statement
}

func (s *composedSubject) String() string { return s.statement.String() }

func (s *composedSubject) observe(t *testing.T) func() string {
	want := s.outcome(t)
	if r, ok := s.statement.Unexpected(want); ok && strings.HasPrefix(r.Code, "XX") {
		t.Errorf("%s\nfails without any optimization: %s %s", s, r.Code, r.Message)
	}
	return func() string {
		difference := s.statement.Diff(s.outcome(t), want)
		if difference != "" {
			if err := s.session.Reset(t.Context()); err != nil {
				t.Fatalf("after %s\n%v", s, err)
			}
		}
		return difference
	}
}

func (s *composedSubject) outcome(t *testing.T) compose.Outcome {
	outcome, err := s.session.Run(t.Context(), s.statement)
	if err != nil {
		t.Fatalf("%s\n%v", s, err)
	}
	return outcome
}

func (s *composedSubject) reduce(fails func() bool) {
	s.statement = compose.Reduce(s.statement, func(candidate *compose.Statement) bool {
		s.statement = candidate
		return fails()
	})
}
