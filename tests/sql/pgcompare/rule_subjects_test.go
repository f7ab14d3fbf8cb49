//go:build integration

package pgcompare

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// textSubject is a ruleSubject whose SQL needs no parameters and no session state.
type textSubject struct {
	conn      *pgconn.PgConn
	statement *sqlNode
	// begin starts a transaction that is rolled back afterwards. If it is empty, the statement runs on its own.
	begin string
	// contents reads the tables that the statement may write. It is empty for a query.
	contents string
	// restore undoes a write that has committed.
	restore string
	// mustBeValid is false if the generator may produce statements that are rejected.
	mustBeValid bool
}

// runsToShare is the number of executions after which a statement uses the generic plan of its fingerprint, or a variant.
const runsToShare = 3

func (s *textSubject) String() string {
	if s.begin == "" {
		return s.statement.String()
	}
	return s.begin + "; " + s.statement.String()
}

func (s *textSubject) reduce(fails func() bool) { shrink(s.statement, fails) }

func (s *textSubject) observe(t *testing.T) func() string {
	want := s.outcome(t)
	rejected := strings.HasPrefix(want[0], "ERROR 42") || strings.HasPrefix(want[0], "ERROR 0A")
	if strings.HasPrefix(want[0], "ERROR XX") || rejected && s.mustBeValid {
		t.Errorf("%s\nfails without any optimization: %s", s, want[0])
	}
	runs := runsToShare // only the first comparison repeats the statement
	return func() string {
		defer func() { runs = 1 }()
		for i := range runs {
			if got := s.outcome(t); !slices.Equal(got, want) {
				return fmt.Sprintf("execution %d: %s", i+1, describeLines(got, want))
			}
		}
		return ""
	}
}

// outcome runs the statement and undoes it. It returns the tag or the error, the rows, and the contents of the tables.
func (s *textSubject) outcome(t *testing.T) []string {
	if s.begin != "" {
		rowsOf(t, s.conn, s.begin)
		defer rowsOf(t, s.conn, "ROLLBACK")
	}
	lines := linesOf(t, s.conn, s.statement.String())
	failed := strings.HasPrefix(lines[0], "ERROR")
	if s.contents == "" || failed && s.begin != "" {
		return lines
	}
	lines = append(lines, linesOf(t, s.conn, s.contents)...)
	if s.begin == "" && !failed {
		if result := rowsOf(t, s.conn, s.restore); strings.HasPrefix(result, "ERROR") {
			t.Fatalf("restoring the tables after %s: %s", s, result)
		}
	}
	return lines
}

// linesOf returns the error of a statement, or its tag followed by its rows. It sorts the rows unless the statement does.
func linesOf(t *testing.T, conn *pgconn.PgConn, sql string) []string {
	o, err := run(conn, sql)
	switch {
	case err != nil:
		t.Fatalf("%s\n%v", sql, err)
	case strings.HasPrefix(o.Code, "23"): // a write may violate several constraints
		return []string{"ERROR 23"}
	case strings.HasPrefix(o.Code, "22"): // the message may quote any of the rows
		return []string{"ERROR " + o.Code}
	case o.Code != "":
		return []string{"ERROR " + o.Code + " " + o.message}
	case !hasOuterOrder(sql):
		slices.Sort(o.Rows)
	}
	return append([]string{fmt.Sprint(o.Tag, " ", o.Columns)}, o.Rows...)
}

// hasOuterOrder reports whether a statement has ORDER BY outside all parentheses.
func hasOuterOrder(sql string) bool {
	at := strings.LastIndex(sql, "ORDER BY")
	return at >= 0 && strings.Count(sql[:at], "(") == strings.Count(sql[:at], ")")
}

// describeLines shows two outcomes from their first difference on.
func describeLines(got, want []string) string {
	const shown = 8
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	excerpt := func(lines []string) string { return strings.Join(lines[at:min(at+shown, len(lines))], "; ") }
	return fmt.Sprintf("from line %d on\n  got:  %s\n  want: %s", at, excerpt(got), excerpt(want))
}
