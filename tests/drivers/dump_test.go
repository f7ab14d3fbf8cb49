//go:build integration

package drivers

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/harness"
)

// notDumped matches the lines of a dump that differ on every run.
var notDumped = regexp.MustCompile(`(?m)^(\\(un)?restrict|-- Dumped).*\n`)

// sorted returns text with its lines sorted.
func sorted(text string) string {
	lines := strings.Split(text, "\n")
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// TestDump dumps a database, restores it into a second one and checks that both dumps are equal. It then restores
// the dump into PostgreSQL, dumps it there, and restores it into ssmr with --create.
func TestDump(t *testing.T) {
	run, archive := runner(t), dumpAndRestore(t)
	theirs := "postgres://postgres@" + harness.StartPostgres(t, 1)
	run("pg_restore", "--exit-on-error", "--create", "-d", theirs+"/postgres", archive)
	run("pg_dump", "-Fc", "-f", archive, theirs+"/dumped")
	run("pg_restore", "--exit-on-error", "--create", "-d", shared.user, archive)
	if got := run("psql", "-XAtc", "SELECT email, sum, count FROM spent JOIN counted USING (email) ORDER BY 1", "dumped"); got != "a@x|10.50|1\nb@x|3.00|1\n" {
		t.Errorf("the dump from PostgreSQL is\n%s", got)
	}
	run("dropdb", "dumped")
}

// TestDumpOfFollowers checks that tables follow their parents again, although the script adds a follower's key before
// that of its parent.
func TestDumpOfFollowers(t *testing.T) {
	run := runner(t)
	run("createdb", "following")
	run("createdb", "followed")
	run("psql", "-Xq", "-d", "following", "-c", `
		CREATE TABLE c (id int PRIMARY KEY) WITH (placement = 'least_loaded', 'placement.group' = 'id');
		CREATE TABLE b (id int PRIMARY KEY, c int NOT NULL REFERENCES c) WITH ('placement.follow' = 'b_c_fkey');
		CREATE TABLE a (b int NOT NULL REFERENCES b) WITH ('placement.follow' = 'a_b_fkey');
		ALTER TABLE a ADD later text;
		INSERT INTO c SELECT generate_series(1, 20); INSERT INTO b SELECT id, id FROM c; INSERT INTO a SELECT id FROM b`)
	script := filepath.Join(t.TempDir(), "following.sql")
	run("pg_dump", "-f", script, "following")
	run("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", "followed", "-f", script)
	if want, got := run("pg_dump", "following"), run("pg_dump", "followed"); sorted(got) != sorted(want) {
		t.Errorf("the dump of the restored database differs:\n%s\nwas\n%s", got, want)
	}
	run("psql", "-Xqc", "MOVE GROUP c WHERE true TO PARTITION 2", "followed")
	if got := run("psql", "-XAtc", "SELECT _partition, count(*) FROM a GROUP BY 1", "followed"); got != "2|20\n" {
		t.Errorf("the rows did not move with their parents:\n%s", got)
	}
	run("dropdb", "following")
	run("dropdb", "followed")
}

// TestDumpOfHostileDefinitions checks that the text of a view or a policy cannot smuggle statements into the script that
// a superuser restores.
func TestDumpOfHostileDefinitions(t *testing.T) {
	run := runner(t)
	run("createdb", "hostile")
	run("createdb", "victim")
	run("psql", "-Xq", "-d", "hostile", "-c", `
		CREATE TABLE t (id int PRIMARY KEY, list int[], dbname int);
		CREATE TYPE label AS ENUM ('\', '; CREATE TABLE public.planted (); --');
		CREATE POLICY comment ON t USING (EXISTS (SELECT o /* )); CREATE TABLE public.planted (); -- */ .* FROM t o));
		CREATE POLICY slice ON t USING (cardinality(list[1:DBNAME]) IN (SELECT 1));
		CREATE VIEW slice AS SELECT list[1:DBNAME] AS a, list[1:"dbname"] AS b FROM"t"x;
		CREATE VIEW literal AS SELECT "label"'\' AS a, '; CREATE TABLE public.planted (); --' AS b;
		ALTER TYPE label RENAME TO e`)
	script := filepath.Join(t.TempDir(), "hostile.sql")
	run("pg_dump", "-f", script, "hostile")
	run("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", "victim", "-f", script)
	if want, got := run("pg_dump", "hostile"), run("pg_dump", "victim"); got != want {
		t.Errorf("the dump of the restored database differs:\n%s\nwas\n%s", got, want)
	}
	run("dropdb", "hostile")
	run("dropdb", "victim")
}

// TestDumpOfOtherVersions repeats the dump and restore with other versions of pg_dump and pg_restore. It restores
// only into ssmr, because versions 17 and later set a parameter that PostgreSQL 15 does not have.
func TestDumpOfOtherVersions(t *testing.T) {
	if len(harness.PostgresClientDirs()) == 0 {
		t.Skip("POSTGRES_CLIENTS names no directories with other versions of pg_dump")
	}
	for _, dir := range harness.PostgresClientDirs() {
		t.Run(dir, func(t *testing.T) {
			t.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
			dumpAndRestore(t)
		})
	}
}

// runner returns a function that runs a client program and returns its output. The test fails if the program fails.
func runner(t *testing.T) func(name string, args ...string) string {
	return func(name string, args ...string) string {
		t.Helper()
		out, err := program(t, "", name, args...)
		if err != nil {
			t.Fatalf("%s %v: %v\n%s", name, args, err, out)
		}
		return notDumped.ReplaceAllString(out, "")
	}
}

// dumpAndRestore dumps one ssmr database and restores it into another. It returns the path of an archive that
// PostgreSQL can restore.
func dumpAndRestore(t *testing.T) (archive string) {
	run := runner(t)
	archive = filepath.Join(t.TempDir(), "dumped")
	run("createdb", "dumped")
	run("createdb", "restored")
	run("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", "dumped", "-f", "testdata/dumped.sql")
	run("pg_dump", "-Fc", "-f", archive, "dumped")
	run("pg_restore", "--exit-on-error", "-j", "2", "-d", "restored", archive)
	want, got := run("pg_dump", "dumped"), run("pg_dump", "restored")
	if sorted(got) != sorted(want) { // row order is unspecified
		t.Errorf("the dump after the restore differs:\n%s\nwas\n%s", got, want)
	}
	for _, part := range []string{"CREATE TABLE shop.orders", "\ttab\\t\t", "10.0.0.1/8", "setval('public.tickets', 100, true)", "users_active", "'who we know'", "DEFAULT 180"} {
		if !strings.Contains(want, part) {
			t.Errorf("%q is not in the dump", part)
		}
	}
	if strings.Contains(want, "ssmr") || strings.Contains(want, "ON SCHEMA pg_catalog") {
		t.Errorf("the dump contains built-in objects:\n%s", want)
	}
	script := filepath.Join(t.TempDir(), "dumped.sql")
	run("pg_dump", "--clean", "--if-exists", "-f", script, "dumped")
	run("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", "restored", "-f", script)
	run("psql", "-Xqc", "TRUNCATE users, shop.mails, shop.keyless, spelt CASCADE", "restored")
	run("pg_restore", "--exit-on-error", "--data-only", "--disable-triggers", "-d", "restored", archive)
	run("psql", "-Xqc", "CREATE TABLE placed (room int, id int, PRIMARY KEY (room, id)) WITH (placement = 'least_loaded', 'placement.group' = 'room')", "dumped")
	if !strings.Contains(run("pg_dump", "-t", "placed", "dumped"), "least_loaded") {
		t.Error("the dump omits a table's placement")
	}
	run("pg_dump", "-Fc", "-f", archive, "dbname=dumped options=-cssmr.show_placement=off")
	run("dropdb", "dumped")
	run("dropdb", "restored")
	return archive
}
