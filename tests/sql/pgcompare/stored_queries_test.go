//go:build integration

package pgcompare

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

var (
	startsQuery = regexp.MustCompile(`(?i)^(select|with|values|\()`)
	// unfitForView matches a query that writes, or whose result changes by itself or when a view is created. The
	// lowest interval cannot be read from its own text, in PostgreSQL too.
	unfitForView = regexp.MustCompile(`(?i)\b(into|insert|update|delete|pg_\w+|information_schema)\b|set_config|random|uuid|now\(|txid|;.|-9223372036854775808 micro`)
)

// TestQueriesSurviveStorage checks that each query of the scripts returns the same rows from a view, and from a second view that
// is created from the definition of the first.
func TestQueriesSurviveStorage(t *testing.T) {
	t.Parallel()
	s, views := startServers(t, single), 0
	s.eachScript(t, scripts(t, "testdata/*.sql"), nil, func(t *testing.T, file string) {
		conn := dial(t, s.forScript(t, file).ours())
		for _, sql := range statements(t, file) {
			sql = own.Replace(sql)
			isQuery := startsQuery.MatchString(sql) && !unfitForView.MatchString(sql)
			if answer(t, conn, sql).Code == "" && isQuery && conn.TxStatus() == 'I' && compareWithViews(t, conn, sql) {
				views++
			}
		}
	})
	t.Logf("%d queries", views)
}

// compareWithViews reports false if the query has an effect or no stable result.
func compareWithViews(t *testing.T, conn *pgconn.PgConn, sql string) bool {
	rows := func(query string) string {
		o := answer(t, conn, query)
		slices.Sort(o.Rows)
		return fmt.Sprint(o.Rows, o.Code)
	}
	query := "SELECT ROW(q.*)::text FROM (" + strings.TrimSuffix(sql, ";") + "\n) q"
	answer(t, conn, "BEGIN READ ONLY")
	want := rows(query)
	isStable := conn.TxStatus() == 'T' && rows(query) == want
	if answer(t, conn, "ROLLBACK"); !isStable {
		return false
	}
	answer(t, conn, "BEGIN")
	defer answer(t, conn, "ROLLBACK")
	for _, view := range []string{"stored_query", "dumped_query"} {
		if o := answer(t, conn, "CREATE TEMP VIEW "+view+" AS "+query); o.Code != "" {
			t.Errorf("%s\n  creating %s as %s: %v", sql, view, query, o)
			break
		}
		if got := rows("TABLE " + view); got != want {
			t.Errorf("%s\n  %s, which is %s:\n  got  %.500s\n  want %.500s", sql, view, query, got, want)
		}
		result := conn.ExecParams(t.Context(), "SELECT pg_get_viewdef('"+view+"')", nil, nil, nil, nil).Read()
		if result.Err != nil {
			t.Fatalf("%s\n  printing %s: %v", sql, view, result.Err)
		}
		query = string(result.Rows[0][0])
	}
	return true
}

func answer(t *testing.T, conn *pgconn.PgConn, sql string) outcome {
	t.Helper()
	o, err := run(conn, sql)
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return o
}
