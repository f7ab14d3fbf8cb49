//go:build integration

package drivers

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/lib/pq"
)

// columnsOf lists the columns of a table with their types.
const columnsOf = `SELECT coalesce(string_agg(column_name || ' ' || data_type, ', ' ORDER BY ordinal_position), '')
	FROM information_schema.columns WHERE table_name = $1`

func hasColumns(t *testing.T, conn *pgx.Conn, table, want string) {
	t.Helper()
	var got string
	if err := conn.QueryRow(limited(t), columnsOf, table).Scan(&got); err != nil || got != want {
		t.Errorf("%s has %q, want %q: %v", table, got, want, err)
	}
}

// TestPgxMigrates alters a table in a transaction and checks the result in the system catalogs.
func TestPgxMigrates(t *testing.T) {
	conn := connect(t, pgx.QueryExecModeCacheStatement)
	for _, sql := range []string{"BEGIN", "CREATE TABLE pgx_migrated (id int PRIMARY KEY)", "INSERT INTO pgx_migrated VALUES (1)",
		"ALTER TABLE pgx_migrated ADD note text", "COMMIT"} {
		must(t, conn, sql)
	}
	hasColumns(t, conn, "pgx_migrated", "id integer, note text")
	must(t, conn, "DROP TABLE pgx_migrated")
}

// TestPqMigrates is like TestPgxMigrates, but uses lib/pq.
func TestPqMigrates(t *testing.T) {
	db := open(t, "")
	pqExec(t, db, "BEGIN; CREATE TABLE pq_migrated (id int PRIMARY KEY); ALTER TABLE pq_migrated ADD note text UNIQUE; COMMIT")
	var columns string
	if err := db.QueryRowContext(limited(t), columnsOf, "pq_migrated").Scan(&columns); err != nil || columns != "id integer, note text" {
		t.Error(columns, err)
	}
	var indexes []string
	err := db.QueryRowContext(limited(t), "SELECT array_agg(indexname) FROM pg_indexes WHERE tablename = $1", "pq_migrated").Scan(pq.Array(&indexes))
	if err != nil || len(indexes) != 2 {
		t.Error(indexes, err)
	}
	pqExec(t, db, "DROP TABLE pq_migrated")
}

// TestDisconnectRollsBackMigration checks that schema changes are rolled back if the client disconnects before COMMIT,
// and that their names and table locks are released.
func TestDisconnectRollsBackMigration(t *testing.T) {
	conn, gone := connect(t, pgx.QueryExecModeExec), connect(t, pgx.QueryExecModeExec)
	must(t, conn, "CREATE TABLE lost_altered (id int PRIMARY KEY, n int)")
	must(t, conn, "CREATE TABLE lost_dropped (id int PRIMARY KEY)")
	must(t, conn, "INSERT INTO lost_altered VALUES (1, 1)")
	must(t, conn, "INSERT INTO lost_dropped VALUES (1)")
	for _, sql := range []string{
		"BEGIN", "CREATE TYPE lost_mood AS ENUM ('sad')", "CREATE TABLE lost_created (id serial PRIMARY KEY, mood lost_mood)",
		"INSERT INTO lost_created (mood) VALUES ('sad')", "ALTER TABLE lost_altered ADD note text DEFAULT 'new', ALTER n TYPE text",
		"INSERT INTO lost_altered VALUES (2, 'two')", "CREATE UNIQUE INDEX lost_unique ON lost_altered (n)", "DROP TABLE lost_dropped",
	} {
		must(t, gone, sql)
	}
	if err := gone.PgConn().Conn().Close(); err != nil {
		t.Fatal(err)
	}
	must(t, conn, "INSERT INTO lost_altered VALUES (2, 1)") // would violate the rolled-back unique index
	if n := must(t, conn, "DELETE FROM lost_dropped").RowsAffected(); n != 1 {
		t.Errorf("the table that was dropped had %d rows", n)
	}
	hasColumns(t, conn, "lost_altered", "id integer, n integer")
	hasColumns(t, conn, "lost_created", "")
	must(t, conn, "CREATE TYPE lost_mood AS ENUM ('glad')")
	must(t, conn, "CREATE TABLE lost_created (id serial PRIMARY KEY)")
	must(t, conn, "CREATE INDEX lost_unique ON lost_altered (n)")
	must(t, conn, "DROP TABLE lost_altered, lost_created, lost_dropped")
	must(t, conn, "DROP TYPE lost_mood")
}
