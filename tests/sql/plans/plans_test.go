//go:build integration

package plans

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	tableRows = 10_000
	// A statement may read factor times as many rows as on PostgreSQL, plus slack. The slack covers the first batch
	// that each partition reads for a LIMIT. It is far smaller than any table.
	factor = 10
	slack  = tableRows / 5
)

// TestStatements checks that each statement returns the same rows as on PostgreSQL, and does not read far more rows.
func TestStatements(t *testing.T) {
	ours := dial(t, harness.Start(t, 1, harness.Hash).Nodes[0].DSN())
	theirs := dial(t, fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable&max_parallel_workers_per_gather=0", harness.StartPostgres(t, 1)))
	for _, s := range Statements() {
		t.Run(s.Name, func(t *testing.T) {
			// Later executions may use a cached plan.
			want := rolledBack(t, theirs, s, sortedRows)
			for range 3 {
				if got := rolledBack(t, ours, s, sortedRows); !slices.Equal(got, want) {
					t.Fatalf("%s\n  ssmr:       %v\n  PostgreSQL: %v", s.SQL, got, want)
				}
			}
			read, baseline := rolledBack(t, ours, s, harness.RowsRead), rolledBack(t, theirs, s, harness.PostgresRowsRead)
			if read > factor*baseline+slack {
				t.Errorf("ssmr read %d rows, and PostgreSQL %d:\n%s", read, baseline, s.SQL)
			}
		})
	}
}

func dial(t *testing.T, dsn string) *pgconn.PgConn {
	t.Helper()
	conn, err := pgconn.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	if err := Load(t.Context(), conn, tableRows); err != nil {
		t.Fatalf("%s: %v", dsn, err)
	}
	return conn
}

// rolledBack passes s to run in a transaction that it rolls back.
func rolledBack[T any](t *testing.T, conn *pgconn.PgConn, s Statement, run func(context.Context, *pgconn.PgConn, string, [][]byte) (T, error)) T {
	t.Helper()
	if _, err := conn.Exec(t.Context(), "BEGIN; SET LOCAL timezone = 'UTC'").ReadAll(); err != nil {
		t.Fatal(err)
	}
	defer func() { conn.Exec(t.Context(), "ROLLBACK").ReadAll() }()
	result, err := run(t.Context(), conn, s.SQL, s.Args)
	if err != nil {
		t.Fatalf("%s\n%v", s.SQL, err)
	}
	return result
}

// sortedRows returns the command tag of a statement, followed by its rows as sorted text.
func sortedRows(ctx context.Context, conn *pgconn.PgConn, sql string, args [][]byte) ([]string, error) {
	result := conn.ExecParams(ctx, sql, args, nil, nil, nil).Read()
	lines := []string{result.CommandTag.String()}
	for _, row := range result.Rows {
		lines = append(lines, fmt.Sprintf("%q", row))
	}
	slices.Sort(lines[1:])
	return lines, result.Err
}
