//go:build integration

package expr_test

import (
	"context"
	"flag"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

var rewriteFunctions = flag.Bool("rewrite", false, "regenerate postgres_functions.txt from PostgreSQL 15")

// postgresFunctionsQuery lists a function once for each number of default arguments that a call can omit. It leaves out the
// functions that only the server calls.
const postgresFunctionsQuery = `SELECT string_agg(line, '' ORDER BY line COLLATE "C") FROM (
	SELECT proname || string_agg(list, '' ORDER BY list COLLATE "C") || E'\n' AS line
	FROM pg_proc, generate_series(pronargs - pronargdefaults, pronargs::int) n,
		concat(' (', array_to_string(proargtypes[0:n - 1], ','), ')', CASE WHEN provariadic <> 0 AND n = pronargs THEN '...' END) list
	WHERE pronamespace = 'pg_catalog'::regnamespace AND NOT proargtypes::regtype[] && '{internal,cstring}'
		AND prorettype <> ALL ('{internal,cstring,trigger,language_handler}'::regtype[])
	GROUP BY proname) lines`

// TestPostgresFunctions compares postgres_functions.txt with PostgreSQL 15. With -rewrite, it writes the file.
func TestPostgresFunctions(t *testing.T) {
	const path = "postgres_functions.txt"
	conn, err := pgx.Connect(t.Context(), "postgres://postgres@"+harness.StartDefaultPostgres(t)+"/postgres")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.Background())
	var want string
	if err := conn.QueryRow(t.Context(), postgresFunctionsQuery).Scan(&want); err != nil {
		t.Fatal(err)
	}
	if *rewriteFunctions {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s differs from PostgreSQL's catalog (%v); run this test with -rewrite", path, err)
	}
}
