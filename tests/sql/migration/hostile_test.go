//go:build integration

package migration

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// testHostileCode migrates a schema whose code fails if it gets a superuser's privileges in either database.
func testHostileCode(t *testing.T, p pair) {
	run := p.follow("--skip", "CAST *")
	p.source.as("app", `INSERT INTO doc VALUES (4, 4); UPDATE doc SET n = 20 WHERE id = 2; DELETE FROM doc WHERE id = 3;
		UPDATE doc SET id = 10 WHERE id = 1; UPDATE only_key SET id = id; UPDATE keyless SET n = 2`)
	impostor, err := pgx.Connect(harness.StepContext(t), p.source.url("app")+"&application_name=ssmr_migration")
	if err != nil {
		t.Fatal(err)
	}
	defer impostor.Close(context.Background())
	contains(t, p.Run(0, "cutover", "--yes", "--fail-back"), "4 tables with 6 rows", "applies the subscription's changes as a superuser")
	p.expectExit(run, 0)
	if impostor.Ping(harness.StepContext(t)) == nil {
		t.Error("a session with the migration's application_name survived the cutover")
	}
	p.Run(0, "finish", "--yes")
	p.target.as("app", "CREATE SCHEMA ssmr_migration; CREATE TABLE ssmr_migration.state ()")
	contains(t, p.Run(1, "abort"), "does not belong to a superuser")
}

func testRoleConflict(t *testing.T, p pair) {
	p.source.run("CREATE ROLE admin; CREATE USER clerk IN ROLE admin")
	defer p.source.run("DROP ROLE clerk, admin")
	p.target.run("CREATE ROLE admin SUPERUSER")
	contains(t, p.Run(1, "run"), "error: NAME CONFLICT of role admin", "Only the target's role has SUPERUSER.")
	p.target.expect("postgres", "SELECT to_regrole('clerk')", "")
	p.Run(0, "check", "--skip", "NAME CONFLICT of role admin")
}
