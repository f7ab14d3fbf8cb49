//go:build integration

package migration

import (
	"os"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const forcedSchema = `SET ROLE app; CREATE TABLE note (id int PRIMARY KEY);
	ALTER TABLE note ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY everyone ON note USING (true)`

// returnWithNote cuts over, writes to the table of forcedSchema, and fails back.
func returnWithNote(p pair, run *harness.Node, flags ...string) {
	p.t.Helper()
	p.Run(0, append([]string{"cutover", "--yes", "--fail-back"}, flags...)...)
	p.expectExit(run, 0)
	p.target.as("app", "INSERT INTO note VALUES (1), (2); UPDATE note SET id = 3 WHERE id = 2; DELETE FROM note WHERE id = 1")
	p.source.await("TABLE note", "3")
	p.Run(0, "failback", "--yes")
}

// Before version 16, a superuser applies the changes, and bypasses row security.
func testForcedRowSecurityIn15(_ *testing.T, p pair) {
	returnWithNote(p, p.follow(), "--trust-owners")
}

// From version 16, PostgreSQL applies the changes of the way back as the owner of each table.
func TestRestrictedOwner(t *testing.T) {
	bin := os.Getenv("PGVECTOR_BIN")
	if _, err := os.Stat(bin); err != nil {
		t.Skip("PGVECTOR_BIN does not name the programs of PostgreSQL")
	}
	t.Setenv("PATH", bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	postgres := harness.StartLogicalPostgresFrom(t, bin, "")
	db{t, postgres.Address, "postgres"}.run("CREATE USER app")
	target := harness.Start(t, 1).Nodes[0].SQL
	reject := func(t *testing.T, p pair, problem string) *harness.Node {
		contains(t, p.Run(0, "check"), "warning: TABLE public.note: "+problem)
		run := p.follow()
		session := p.source.connect("app")
		contains(t, p.Run(1, "cutover", "--yes", "--fail-back"), problem, "--trust-owners")
		harness.MustExec(t, session, "SELECT 1")
		return run
	}
	t.Run("trusted", func(t *testing.T) {
		p := newPair(t, postgres.Address, target, forcedSchema)
		returnWithNote(p, reject(t, p, "it forces row security on role app"), "--trust-owners")
	})
	t.Run("revoked", func(t *testing.T) {
		p := newPair(t, postgres.Address, target, `SET ROLE app; CREATE TABLE note (id int PRIMARY KEY);
			REVOKE TRUNCATE, DELETE ON note FROM app; GRANT DELETE ON note TO pg_database_owner, pg_monitor;
			REVOKE UPDATE ON note FROM app; GRANT UPDATE ON note TO pg_monitor`)
		run := reject(t, p, "role app lacks UPDATE on it")
		p.Run(0, "cutover", "--yes", "--fail-back", "--trust-owners")
		p.expectExit(run, 0)
		p.target.run("INSERT INTO note VALUES (1); UPDATE note SET id = 2")
		p.source.await("TABLE note", "2")
		p.Run(0, "failback", "--yes")
	})
	t.Run("bypassed", func(t *testing.T) {
		p := newPair(t, postgres.Address, target, forcedSchema)
		run := p.follow()
		p.source.run("ALTER ROLE app BYPASSRLS")
		returnWithNote(p, run, "--accept", "ROLE app")
	})
}
