//go:build integration

package drivers

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestPgxLoadsArrayTypes checks that pgx finds the array types of user-defined types by their names in pg_type.
func TestPgxLoadsArrayTypes(t *testing.T) {
	conn := connect(t, pgx.QueryExecModeCacheStatement)
	harness.MustExec(t, conn, `CREATE SCHEMA loaded; CREATE TYPE loaded.mood AS ENUM ('calm'); CREATE DOMAIN loaded.size AS int;
		CREATE TYPE loaded.pair AS (m loaded.mood, s loaded.size); SET search_path = loaded`)
	defer harness.MustExec(t, conn, "DROP SCHEMA loaded CASCADE")
	names := []string{"mood", "_mood", "loaded.size", "loaded._size", "pair", "loaded._pair"}
	for _, name := range names {
		typ, err := conn.LoadType(limited(t), name)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		conn.TypeMap().RegisterType(typ)
	}
	if types, err := conn.LoadTypes(limited(t), names); err != nil || len(types) < len(names) {
		t.Errorf("loaded %d types: %v", len(types), err)
	}
	var moods []string
	const query = "SELECT $1::mood[] WHERE '_mood'::regtype = ALL ('{mood[][], mood ARRAY, loaded.mood[3]}'::regtype[])"
	if err := conn.QueryRow(limited(t), query, []string{"calm"}).Scan(&moods); err != nil || len(moods) != 1 {
		t.Errorf("got %v: %v", moods, err)
	}
}

// TestDumpOfSequenceNames checks that a dump restores defaults that look their sequence up by name on each call.
func TestDumpOfSequenceNames(t *testing.T) {
	run, script := runner(t), filepath.Join(t.TempDir(), "naming.sql")
	run("createdb", "naming")
	run("createdb", "named")
	run("psql", "-Xq", "-d", "naming", "-c", `CREATE SEQUENCE z_early;
		CREATE TABLE a (id serial, own int DEFAULT nextval('a_id_seq'::text), early int DEFAULT nextval('z_early'::text),
			late int DEFAULT nextval('z_late'::text), old int DEFAULT nextval('z_late'::text::regclass));
		CREATE SEQUENCE z_late`)
	run("pg_dump", "-f", script, "naming")
	run("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", "named", "-f", script)
	if got := run("psql", "-XAtqc", "INSERT INTO a DEFAULT VALUES RETURNING id + own, early, late + old", "named"); got != "3|1|3\n" {
		t.Errorf("the restored defaults give %s", got)
	}
	run("dropdb", "naming")
	run("dropdb", "named")
}

// TestDumpDuringMigrations dumps a database while transactions move its only row to a new table, again and again. A dump
// must either fail or have that row once.
func TestDumpDuringMigrations(t *testing.T) {
	run := runner(t)
	run("createdb", "migrating")
	run("psql", "-Xqc", "CREATE TABLE step0 AS SELECT 'precious' AS v", "migrating")
	var migrations sync.WaitGroup
	done := make(chan struct{})
	migrations.Go(func() {
		defer close(done)
		for i := range 25 {
			sql := fmt.Sprintf("CREATE TABLE step%d (v text); INSERT INTO step%[1]d SELECT v FROM step%d; DELETE FROM step%[2]d", i+1, i)
			if out, err := program(t, "", "psql", "-Xqc", sql, "migrating"); err != nil {
				t.Errorf("%v: %s", err, out)
				return
			}
		}
	})
	defer migrations.Wait()
	cleanFailure := regexp.MustCompile("could not serialize|does not exist")
	for running := true; running; {
		select {
		case <-done:
			running = false
		default:
		}
		out, err := program(t, "", "pg_dump", "migrating")
		if err == nil && strings.Count(out, "precious") != 1 || err != nil && (!running || !cleanFailure.MatchString(out)) {
			t.Fatalf("%v: %s", err, out)
		}
	}
	run("dropdb", "migrating")
}
