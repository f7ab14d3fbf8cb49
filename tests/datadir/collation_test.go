package datadir

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// TestLibcCollationsKeepTheirOrder creates objects with a libc locale under format version 13, which gives them the order of ICU. After
// the upgrade, they and their indexes must still agree, and only new objects sort as in glibc.
func TestLibcCollationsKeepTheirOrder(t *testing.T) {
	const icu, glibc = "de Vries,Dean", "Dean,de Vries"
	node := start(t, extract(t, fixture{13, 13}.dataDir()))
	in := func(database string) *pgx.Conn {
		return connect(t, node, func(c *pgx.ConnConfig) { c.Database = database })
	}
	want := func(conn *pgx.Conn, sql, want string) {
		t.Helper()
		if got := strings.ReplaceAll(strings.TrimSpace(run(t, conn, sql)), "\n", ","); got != want {
			t.Errorf("%s returned %q, want %q", sql, got, want)
		}
	}
	create := func(name string) *pgx.Conn {
		mustExec(t, connect(t, node), "CREATE DATABASE "+name+" TEMPLATE template0 LOCALE 'en_US.UTF-8'")
		conn := in(name)
		mustExec(t, conn, `CREATE COLLATION own (locale = 'en_US.UTF-8');
			CREATE TABLE person (plain text, named text COLLATE "en_US", defined text COLLATE own, bytes text COLLATE "C");
			CREATE INDEX ON person (plain); CREATE INDEX ON person (named); CREATE INDEX ON person (defined);
			CREATE UNIQUE INDEX early ON person (length(bytes)) WHERE bytes COLLATE "en_US" < 'Dee';
			CREATE VIEW ranked AS SELECT bytes FROM person ORDER BY bytes COLLATE "en_US";
			INSERT INTO person SELECT n, n, n, n FROM unnest(ARRAY['Dean', 'de Vries']) n`)
		return conn
	}
	check := func(conn *pgx.Conn, order string) {
		t.Helper()
		for _, column := range []string{"plain", "named", "defined"} {
			want(conn, "SELECT "+column+" FROM person ORDER BY 1", order)
			want(conn, "SELECT "+column+" FROM person WHERE "+column+" > 'a' ORDER BY 1 LIMIT 2", order)
		}
		want(conn, "SELECT count(*) FROM ssmr.check_table('person')", "0")
	}
	const shown = `SELECT datlocprovider::text || ' ' || (SELECT collation_name FROM information_schema.columns WHERE column_name = 'named') || ' ' ||
		(SELECT collprovider::text FROM pg_collation WHERE collname = 'own') || ' ' || substring(pg_get_indexdef('early'::regclass) FROM 'COLLATE "(.*)"')
		FROM pg_database WHERE datname = current_database()`

	old := create("before")
	check(old, icu)
	want(old, `SELECT named FROM person ORDER BY named COLLATE "en_US"`, icu)
	mustExec(t, old, "ALTER CLUSTER FINALIZE UPGRADE")
	check(old, icu)
	want(old, "TABLE ranked", icu)
	want(old, "DROP VIEW ranked", "")
	want(old, shown, "i en-US-x-icu i en-US-x-icu")
	want(old, `SELECT named FROM person ORDER BY named COLLATE "en_US"`, glibc)
	mustExec(t, old, "ALTER TABLE person ALTER bytes TYPE varchar(20) COLLATE \"C\"") // binds the predicate of the index again
	mustExec(t, old, "REINDEX TABLE person")
	check(old, icu)
	if _, err := old.Exec(t.Context(), "INSERT INTO person (bytes) VALUES ('de Vriez')"); err == nil || !strings.Contains(err.Error(), "23505") {
		t.Errorf("a second name of 8 characters before Dee returned %v, want 23505", err)
	}
	mustExec(t, old, `ALTER TABLE person ALTER named TYPE text COLLATE "en_US"`)
	want(old, "SELECT named FROM person WHERE named > 'a' ORDER BY 1 LIMIT 2", glibc)
	want(old, "SELECT count(*) FROM ssmr.check_table('person')", "0")

	recent := create("after")
	check(recent, glibc)
	want(recent, "TABLE ranked", glibc)
	want(recent, shown, "c en_US c en_US")
	for _, sql := range []string{`SELECT 'a' COLLATE "ja_JP"`, "CREATE DATABASE chinese LOCALE 'zh_CN.UTF-8'", "CREATE COLLATION thai (locale = 'th_TH')"} {
		if _, err := recent.Exec(t.Context(), sql); err == nil || !strings.Contains(err.Error(), "0A000") {
			t.Errorf("%s returned %v, want 0A000", sql, err)
		}
	}
}
