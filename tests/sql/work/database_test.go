//go:build integration

package work

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// database is a session on ssmr or on PostgreSQL.
type database struct {
	t    *testing.T
	conn *pgconn.PgConn
}

func connect(t *testing.T, dsn string) database {
	t.Helper()
	conn, err := pgconn.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	db := database{t, conn}
	db.exec("SET timezone = 'UTC'")
	return db
}

// exec runs statements that must succeed, and returns the rows of the last one.
func (db database) exec(sql string) [][][]byte {
	db.t.Helper()
	results, err := db.conn.Exec(db.t.Context(), sql).ReadAll()
	if err != nil {
		db.t.Fatalf("%.500s: %v", sql, err)
	}
	return results[len(results)-1].Rows
}

func (db database) load(script string) {
	for sql := range strings.SplitSeq(strings.TrimSpace(script), ";\n") {
		db.exec(sql)
	}
}

// enter prepares the session for a statement. The returned function undoes that, and the statement's writes.
func (db database) enter(s statement, inTransaction bool) (leave func()) {
	if s.tenant != "" {
		db.exec("SET ROLE application; SET app.tenant = " + s.tenant)
	}
	if s.writes || inTransaction {
		db.exec("BEGIN")
	}
	return func() { db.exec("ROLLBACK; RESET ROLE") }
}

// result returns the sorted rows of a statement, or its error.
func (db database) result(s statement) string {
	defer db.enter(s, false)()
	result := db.conn.ExecParams(db.t.Context(), s.sql, s.args, nil, nil, nil).Read()
	if result.Err != nil {
		db.t.Errorf("%s\n%v", s, result.Err)
	}
	var lines []string
	for _, row := range result.Rows {
		lines = append(lines, fmt.Sprintf("%q", row))
	}
	slices.Sort(lines)
	return strings.Join(lines, " ")
}

// postgresRowsRead returns the rows and index entries that PostgreSQL reads for a statement. It returns false if the statement
// is so expensive that no plan of ssmr is likely to be flagged.
func (db database) postgresRowsRead(s statement) (rows int, cheap bool) {
	const maxCost, maxRows, maxWrittenRows = 10_000, 15_000, 2_000
	defer db.enter(s, true)()
	explained := db.conn.ExecParams(db.t.Context(), "EXPLAIN "+s.sql, s.args, nil, nil, nil).Read()
	if explained.Err != nil {
		db.t.Fatalf("%s\n%v", s, explained.Err)
	}
	var cost, output float64
	_, estimates, _ := strings.Cut(string(explained.Rows[0][0]), "..")
	if _, err := fmt.Sscanf(estimates, "%f rows=%f", &cost, &output); err != nil {
		db.t.Fatalf("%s: %v", explained.Rows[0][0], err)
	}
	if cost > maxCost || output > maxRows || s.writes && output > maxWrittenRows {
		return 0, false
	}
	rows, err := harness.PostgresRowsRead(db.t.Context(), db.conn, s.sql, s.args)
	if err != nil {
		db.t.Fatalf("%s\n%v", s, err)
	}
	return rows, rows <= maxRows
}

// rowsRead returns the rows and index entries that ssmr reads for a statement.
func (db database) rowsRead(s statement) int {
	defer db.enter(s, false)()
	rows, err := harness.RowsRead(db.t.Context(), db.conn, s.sql, s.args)
	if err != nil {
		db.t.Errorf("%s\n%v", s, err)
	}
	return rows
}
