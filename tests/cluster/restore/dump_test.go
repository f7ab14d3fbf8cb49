//go:build integration

package restore

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// dump returns the lines that a client program prints. It sorts the rows of each COPY, and omits the random keys of
// the \restrict commands.
func dump(t *testing.T, program string, args ...string) (lines []string) {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(harness.StepContext(t), program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", program, err, &stderr)
	}
	rows := 0
	for line := range strings.Lines(string(out)) {
		switch {
		case strings.Contains(line, "restrict "):
			continue
		case strings.HasPrefix(line, "COPY "):
			rows = len(lines) + 1
		case line == "\\.\n":
			slices.Sort(lines[rows:])
		}
		lines = append(lines, line)
	}
	return lines
}

func sameDump(t *testing.T, what string, got, want []string) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= min(len(got), len(want)) || got[i] != want[i] {
			t.Errorf("%s differs at line %d\ngot:\n%s\nwant:\n%s", what, i+1,
				strings.Join(got[i:min(i+10, len(got))], ""), strings.Join(want[i:min(i+10, len(want))], ""))
			return
		}
	}
}

// TestDumpsAreEqual checks that pg_dump cannot tell a restored database from the original.
func TestDumpsAreEqual(t *testing.T) {
	source, url := fillSource(t, harness.Start(t, 1, harness.Hash, "--partitions", "4").Nodes[0]), "file://"+t.TempDir()
	query(t, connect(t, source, "postgres"), "BACKUP TO '%s'", url)
	database := func(n *harness.Node, name string) []string {
		return dump(t, "pg_dump", "--dbname", strings.Replace(n.DSN(), "/postgres?", "/"+name+"?", 1))
	}
	roles := func(n *harness.Node) []string { return dump(t, "pg_dumpall", "--roles-only", "--dbname", n.DSN()) }

	target := harness.Start(t, 1, "--partitions", "4").Nodes[0]
	conn := connect(t, target, "postgres")
	query(t, conn, "CREATE TABLE shifts_oids (id serial); DROP TABLE shifts_oids")
	query(t, conn, "RESTORE FROM '%s'", url)
	sameDump(t, "the dump of the roles", roles(target), roles(source))
	for _, name := range []string{"postgres", "shop"} {
		want := database(source, name)
		if !slices.ContainsFunc(want, func(line string) bool { return strings.HasPrefix(line, "CREATE POLICY") }) {
			t.Fatalf("the dump of %s lacks the test's objects", name)
		}
		sameDump(t, "the dump of "+name, database(target, name), want)
		query(t, conn, "RESTORE DATABASE %s AS %[1]s_copy FROM '%s'", name, url)
		sameDump(t, "the dump of the copy of "+name, database(target, name+"_copy"), want)
		query(t, conn, "CREATE DATABASE %s_clone TEMPLATE %[1]s", name)
		sameDump(t, "the dump of the database with the template "+name, database(target, name+"_clone"), want)
	}
}

// TestRestoreCallsNoFunctions checks that the superuser who restores a table does not run the code of its owner.
func TestRestoreCallsNoFunctions(t *testing.T) { testcluster.Run(t, testRestoreCallsNoFunctions) }

func testRestoreCallsNoFunctions(t *testing.T) {
	conn, url := connect(t, testcluster.Start(t, 1).Nodes[0], "postgres"), "file://"+t.TempDir()
	const function = "CREATE OR REPLACE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN %s; END'"
	query(t, conn, function, "RETURN $1")
	query(t, conn, `CREATE DOMAIN d AS int CHECK (f(VALUE) > 0);
		CREATE TABLE t (id int PRIMARY KEY, n d DEFAULT f(1) CHECK (f(n) > 0), g int GENERATED ALWAYS AS (f(n)) STORED);
		CREATE INDEX ON t (f(n)) WHERE f(id) > 0;
		CREATE UNIQUE INDEX ON t (f(n)) WHERE f(id) > 0;
		INSERT INTO t VALUES (1);
		CREATE MATERIALIZED VIEW m AS SELECT f(n) FROM t`)
	query(t, conn, function, "RAISE division_by_zero")
	query(t, conn, "BACKUP TO '%s'", url)
	query(t, conn, "RESTORE DATABASE postgres AS copy FROM '%s'", url)
}

// TestDumpOfPlacedTables checks that the objects that depend on a table neither block a change of its placement, nor the one
// that a dump makes when it adds the foreign keys.
func TestDumpOfPlacedTables(t *testing.T) {
	node := harness.Start(t, 1).Nodes[0]
	admin := connect(t, node, "postgres")
	dsn := func(name string) string { return strings.Replace(node.DSN(), "/postgres?", "/"+name+"?", 1) }
	query(t, admin, "CREATE DATABASE original")
	conn := connect(t, node, "original")
	runScript(t, conn, "dependents.sql")
	for i, change := range []string{
		"ALTER TABLE task SET ('placement.follow' = 'task_tenant_id_fkey')",
		"ALTER TABLE note SET ('placement.follow' = 'note_task_id_fkey')",
		"ALTER TABLE note RESET ('placement.follow'); ALTER TABLE task RESET ('placement.follow')",
		"ALTER TABLE task SET ('placement.group' = 'tenant_id')",
		"ALTER TABLE label SET ('placement.group' = 'task_id')",
		"ALTER TABLE task RESET ('placement.group')",
		"ALTER TABLE task SET (placement = 'replicated')",
	} {
		harness.MustExec(t, conn, change)
		name, file := fmt.Sprint("copy", i), filepath.Join(t.TempDir(), "dump.sql")
		query(t, admin, "CREATE DATABASE %s", name)
		dump(t, "pg_dump", "--dbname", dsn("original"), "--file", file)
		dump(t, "psql", "-Xq", "--set", "ON_ERROR_STOP=1", "--dbname", dsn(name), "--file", file)
		sameDump(t, "the dump after "+change, dump(t, "pg_dump", "--dbname", dsn(name)), dump(t, "pg_dump", "--dbname", dsn("original")))
	}
}

// TestDumpOfTenant checks that the dump of a restored tenant has no other tenant's rows, and that its constraints hold.
func TestDumpOfTenant(t *testing.T) {
	node, url := harness.Start(t, 1).Nodes[0], "file://"+t.TempDir()
	conn := connect(t, node, "postgres")
	query(t, conn, `CREATE TABLE person (id int PRIMARY KEY, name text) WITH (placement = 'replicated');
		CREATE TABLE tenant (id int PRIMARY KEY, name text) WITH ('placement.group' = 'id');
		CREATE TABLE task (tenant int REFERENCES tenant, owner int REFERENCES person) WITH ('placement.follow' = 'task_tenant_fkey');
		INSERT INTO person VALUES (1, 'Ann'), (2, 'Secret'); INSERT INTO tenant VALUES (7, 'Acme'), (8, 'Secret'); INSERT INTO task VALUES (7, 1), (8, 2)`)
	query(t, conn, "BACKUP TO '%s'", url)
	query(t, conn, "RESTORE GROUP tenant WHERE id = 7 AS acme FROM '%s'", url)
	query(t, conn, "CREATE DATABASE imported")
	dsn := func(name string) string { return strings.Replace(node.DSN(), "/postgres?", "/"+name+"?", 1) }
	file := filepath.Join(t.TempDir(), "acme.dump")
	dump(t, "pg_dump", "--format", "custom", "--file", file, "--dbname", dsn("acme"))
	dump(t, "pg_restore", "--exit-on-error", "--dbname", dsn("imported"), file)
	expect(t, connect(t, node, "imported"), "SELECT name FROM person UNION ALL SELECT name FROM tenant UNION ALL SELECT task::text FROM task ORDER BY 1", "[(7,1)]\n[Acme]\n[Ann]")
}
