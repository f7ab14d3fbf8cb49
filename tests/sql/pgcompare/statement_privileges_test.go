//go:build integration

package pgcompare

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// secret is part of every stored value in testdata/privileges/setup.sql.
const secret = "SECRET"

// limitedRoles are the roles of testdata/privileges/setup.sql, which describes them.
var limitedRoles = []string{"stranger", "visitor", "clerk", "editor", "landlord", "mayor", "recruiter", "holder"}

// TestPrivilegesOfStatementsAndFunctions runs every kind of statement, and every function that takes the name of an object, as
// roles with different privileges. Each must succeed in ssmr exactly if it does in PostgreSQL, with the same rows, and no error
// may show a stored value that PostgreSQL's does not. If both fail, the SQLSTATEs may differ: the two systems order their
// checks differently. ssmr may also deny a statement that is marked as stricter.
func TestPrivilegesOfStatementsAndFunctions(t *testing.T) {
	onConfigurations(t, nightly, comparePrivilegesOfStatementsAndFunctions)
}

func comparePrivilegesOfStatementsAndFunctions(t *testing.T, s *servers) {
	ours := dial(t, fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", s.node.SQL))
	theirs := dial(t, s.theirs())
	must := func(conn *pgconn.PgConn, sql string) {
		t.Helper()
		if o, err := run(conn, sql); err != nil || o.Code != "" {
			t.Fatalf("%s: %v %v", sql, o, err)
		}
	}
	for _, sql := range statements(t, "testdata/privileges/setup.sql") {
		must(ours, sql)
		must(theirs, sql)
	}
	compare := func(sql string, roles []string, begin, end string) {
		differences := make(map[string][]string) // maps each difference to the roles that saw it
		for _, role := range roles {
			as := func(conn *pgconn.PgConn) outcome {
				must(conn, begin+"SET SESSION AUTHORIZATION "+role)
				o, err := run(conn, sql)
				if err != nil {
					t.Fatalf("%s: %v", sql, err)
				}
				must(conn, end)
				if strings.HasPrefix(sql, "EXPLAIN") {
					o.Rows = nil
				}
				return o
			}
			got, want := as(ours), as(theirs)
			if got.Code == "42501" && role != "postgres" && strings.Contains(sql, "/* stricter */") {
				continue
			}
			// A statement that fails for a superuser must fail for the same reason, or it would test nothing.
			if (got.Code == "") != (want.Code == "") || role == "postgres" && got.Code != want.Code || got.Tag != want.Tag || !slices.Equal(got.Rows, want.Rows) ||
				role != "postgres" && strings.Contains(got.message, secret) && !strings.Contains(want.message, secret) {
				text := fmt.Sprintf("  ssmr:       %v\n  PostgreSQL: %v", got, want)
				differences[text] = append(differences[text], role)
			}
		}
		for text, roles := range differences {
			t.Errorf("%s as %v\n%s", sql, roles, text)
		}
	}
	for _, sql := range statements(t, "testdata/privileges/in_transaction.sql") {
		compare(sql, append([]string{"postgres"}, limitedRoles...), "BEGIN; ", "ROLLBACK")
	}
	for _, sql := range statements(t, "testdata/privileges/autocommit.sql") {
		compare(sql, append(slices.Clone(limitedRoles), "postgres"), "", "RESET SESSION AUTHORIZATION")
	}
}
