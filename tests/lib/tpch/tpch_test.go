//go:build integration

package tpch

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// less relaxes the queries' conditions, because no rows of the small test tables would satisfy them.
var less = strings.NewReplacer("weight = 20", "weight > 20", "= 'desk oiled oak'", "LIKE 'desk%'", "(10000 *", "(100000 *",
	"= 'tall crate'", "LIKE 'tall%'", "> 300)", "> 250)", "series = 'E5'", "series > 'A'", "'oldgate%'", "'old%'")

// TestAnswers checks that every query returns the same result as in PostgreSQL.
func TestAnswers(t *testing.T) {
	data := Data{Scale: 0.002, Seed: 1}
	ours := dial(t, harness.Start(t, 1, harness.Hash).Nodes[0].DSN(), data)
	theirs := dial(t, fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", harness.StartPostgres(t, 1)), data)
	for i, q := range data.Queries() {
		q = less.Replace(q)
		want := answer(t, theirs, q)
		if strings.Trim(want, "\" \n") == "" {
			t.Errorf("query %d returns no values, so it tests nothing", i+1)
		}
		begun := time.Now()
		if got := answer(t, ours, q); got != want {
			t.Errorf("query %d:\n%s\n  ssmr:\n%s\n  PostgreSQL:\n%s", i+1, q, got, want)
		}
		t.Logf("query %d: %d rows, %v", i+1, strings.Count(want, "\n"), time.Since(begun))
	}
}

func dial(t *testing.T, dsn string, data Data) *pgconn.PgConn {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	conn, err := pgconn.Connect(ctx, dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	if err := Load(ctx, conn, data); err != nil {
		t.Fatalf("%s: %v", dsn, err)
	}
	return conn
}

// answer returns the result of a query as text, with one line per row.
func answer(t *testing.T, conn *pgconn.PgConn, sql string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		t.Errorf("%s\n%v", sql, err)
	}
	var b strings.Builder
	for _, r := range results {
		for _, row := range r.Rows {
			for _, v := range row {
				fmt.Fprintf(&b, "%q ", v)
			}
			b.WriteByte('\n')
		}
	}
	return b.String()
}
