//go:build integration

package tpch

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/harness"
)

func TestMain(m *testing.M) {
	code := m.Run()
	harness.Cleanup()
	os.Exit(code)
}

// less relaxes the queries' conditions, because no rows of the small test tables would satisfy the specification's
// values.
var less = strings.NewReplacer("p_size = 15", "p_size > 15", "> 300)", "> 250)", "'forest%'", "'%o%'", "0.0001 /", "0.00001 /", "ps_availqty >", "ps_availqty > -1 +")

// TestAnswers checks that every TPC-H query returns the same result as in PostgreSQL.
func TestAnswers(t *testing.T) {
	data := Data{Scale: 0.002, Seed: 47} // this seed has suppliers in all queried nations
	ours := dial(t, harness.Start(t, 1).Nodes[0].DSN(), data)
	theirs := dial(t, fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", harness.StartPostgres(t, 1)), data)
	for i, q := range data.Queries() {
		q = less.Replace(q)
		want := answer(t, theirs, q)
		if want == "" {
			t.Errorf("query %d returns no rows, so it tests nothing", i+1)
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
		return err.Error()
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
