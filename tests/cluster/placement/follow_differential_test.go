//go:build cluster

package placement

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var followStatements = flag.Int("follow-statements", 150, "statements for each schema of TestFollowingTablesMatchPlainTables")

// followedTables has three levels of following tables. The last has no primary key. $D and $U stand for referential actions.
const followedTables = `
	CREATE TABLE tenant (id int PRIMARY KEY, zone int NOT NULL DEFAULT 1, n int DEFAULT 0);
	CREATE TABLE project (id int PRIMARY KEY, tenant int NOT NULL DEFAULT 1 REFERENCES tenant ON DELETE $D ON UPDATE $U, code int UNIQUE, n int DEFAULT 0);
	CREATE TABLE task (id int PRIMARY KEY, project bigint NOT NULL DEFAULT 1 REFERENCES project ON DELETE $D ON UPDATE $U,
		owner int REFERENCES tenant ON DELETE SET NULL ON UPDATE CASCADE, n int DEFAULT 0);
	CREATE TABLE note (id int, task int NOT NULL DEFAULT 1 REFERENCES task ON DELETE $D ON UPDATE $U, n int DEFAULT 0);
	CREATE INDEX ON task (project)`

// uniqueKeyTables is like followedTables, but the keys reference unique columns, and have other types than those. A task
// has one note at most, and may depend on another task.
const uniqueKeyTables = `
	CREATE TABLE tenant (id int UNIQUE, zone int NOT NULL DEFAULT 1, n int DEFAULT 0);
	CREATE TABLE project (id numeric UNIQUE, tenant smallint NOT NULL DEFAULT 1 REFERENCES tenant (id) ON DELETE $D ON UPDATE $U, code int UNIQUE, n int DEFAULT 0);
	CREATE TABLE task (id int PRIMARY KEY, project int NOT NULL DEFAULT 1 REFERENCES project (id) ON DELETE $D ON UPDATE $U,
		owner int REFERENCES task ON DELETE CASCADE ON UPDATE CASCADE, n int DEFAULT 0);
	CREATE TABLE note (id int, task int PRIMARY KEY DEFAULT 1 REFERENCES task ON DELETE $D ON UPDATE $U, n int DEFAULT 0)`

// compositeKeyTables is like followedTables, but the keys have two columns, in another order than the referenced ones.
const compositeKeyTables = `
	CREATE TABLE tenant (id int UNIQUE, zone int NOT NULL DEFAULT 1, n int DEFAULT 0, kind text DEFAULT 'a', PRIMARY KEY (kind, id));
	CREATE TABLE project (id int UNIQUE, tenant int NOT NULL DEFAULT 1, code int UNIQUE, n int DEFAULT 0, kind varchar(5) DEFAULT 'a', PRIMARY KEY (id, kind),
		CONSTRAINT project_tenant_fkey FOREIGN KEY (tenant, kind) REFERENCES tenant (id, kind) ON DELETE $D ON UPDATE $U);
	CREATE TABLE task (id int PRIMARY KEY, project int NOT NULL DEFAULT 1, owner int, n int DEFAULT 0, kind text NOT NULL DEFAULT 'a', UNIQUE (id, kind),
		CONSTRAINT task_project_fkey FOREIGN KEY (kind, project) REFERENCES project (kind, id) MATCH FULL ON DELETE $D ON UPDATE $U);
	CREATE TABLE note (id int, task int NOT NULL DEFAULT 1, n int DEFAULT 0, kind text NOT NULL DEFAULT 'a',
		CONSTRAINT note_task_fkey FOREIGN KEY (task, kind) REFERENCES task (id, kind) ON DELETE $D ON UPDATE $U)`

const followOptions = `
	ALTER TABLE project SET ('placement.follow' = 'project_tenant_fkey');
	ALTER TABLE task SET ('placement.follow' = 'task_project_fkey');
	ALTER TABLE note SET ('placement.follow' = 'note_task_fkey')`

// followTemplates are the random statements. # stands for an id, $T for a following table, $K for its key and $P for its parent.
var followTemplates = []string{
	"INSERT INTO tenant (id, zone) VALUES (#, #)",
	"INSERT INTO $T (id, $K) VALUES (#, #) RETURNING *",
	"INSERT INTO $T (id, $K) VALUES (#, #), (#, #), (#, #) ON CONFLICT DO NOTHING RETURNING *",
	"INSERT INTO $T (id, $K) SELECT id + # % 3, id FROM $P WHERE id + 2 <= 12 ON CONFLICT DO NOTHING",
	"INSERT INTO task (id, project, owner) VALUES (#, #, #) ON CONFLICT (id) DO UPDATE SET project = excluded.project RETURNING *",
	"INSERT INTO project (id, tenant, code) VALUES (#, #, #) ON CONFLICT (code) DO UPDATE SET n = project.n + 1 RETURNING *",
	"INSERT INTO project (id, tenant, code) VALUES (#, #, #) ON CONFLICT (code) DO UPDATE SET id = excluded.id, tenant = excluded.tenant RETURNING *",
	"INSERT INTO tenant (id, zone) VALUES (#, #) ON CONFLICT (id) DO UPDATE SET zone = excluded.zone",
	"WITH p AS (INSERT INTO project (id, tenant) VALUES (#, #) RETURNING id) INSERT INTO task (id, project) SELECT #, id FROM p",
	"WITH n AS (INSERT INTO note (id, task) VALUES (#, #) RETURNING task), t AS (INSERT INTO task (id, project) SELECT task, # FROM n ON CONFLICT DO NOTHING RETURNING project) " +
		"INSERT INTO project (id, tenant) SELECT project, # FROM t ON CONFLICT DO NOTHING",
	"WITH d AS (DELETE FROM project WHERE id = # RETURNING id) INSERT INTO project (id, tenant) SELECT id, # FROM d",
	"WITH p AS (UPDATE project SET tenant = # WHERE id = # RETURNING id) INSERT INTO task (id, project) SELECT #, id FROM p",
	"WITH p AS (UPDATE project SET tenant = # WHERE id = # RETURNING id) UPDATE task SET project = # WHERE id = # RETURNING *",
	"MERGE INTO task USING (VALUES (#, #)) v (id, project) ON task.id = v.id WHEN MATCHED THEN UPDATE SET project = v.project " +
		"WHEN NOT MATCHED THEN INSERT (id, project) VALUES (v.id, v.project)",
	"UPDATE $T SET $K = # WHERE id = # RETURNING *",
	"UPDATE $T SET $K = # WHERE $K = #",
	"UPDATE $T c SET $K = p.id FROM $P p WHERE p.id = c.$K + 1 AND c.id < #",
	"UPDATE $P SET id = # WHERE id = #",
	"UPDATE $P SET id = 13 - id WHERE id IN (#, #, #, #, #, #)",
	"UPDATE $T SET $K = 13 - $K WHERE 13 - $K IN (SELECT id FROM $P)",
	"WITH t AS (UPDATE tenant SET zone = # WHERE id < # RETURNING id) UPDATE project SET tenant = (SELECT max(id) FROM t) WHERE id = #",
	"MERGE INTO project p USING tenant t ON p.tenant = t.id AND t.id < # WHEN MATCHED AND p.id = # THEN DELETE WHEN MATCHED THEN UPDATE SET tenant = #",
	"UPDATE tenant SET zone = # WHERE id < #",
	"UPDATE $T SET n = n + 1 WHERE $K = # RETURNING *",
	"UPDATE $T SET n = n + 1 WHERE id IN (SELECT id FROM $P WHERE id < #)",
	"DELETE FROM $T WHERE id = # RETURNING *",
	"DELETE FROM $T WHERE $K = # AND id > #",
	"DELETE FROM tenant WHERE id = # AND zone > #",
	"SELECT * FROM $T WHERE id = # FOR UPDATE",
	"SELECT * FROM $T WHERE $K = #",
	"SELECT * FROM $T c JOIN $P p ON p.id = c.$K WHERE p.id = #",
	"SELECT * FROM $P p LEFT JOIN $T c ON p.id = c.$K",
	"SAVEPOINT s; UPDATE $T SET $K = (SELECT max(id) FROM $P) WHERE id < #; ROLLBACK TO s",
}

func randomFollowStatement(r *rand.Rand) string {
	level := r.IntN(3)
	tables := []string{"tenant", "project", "task", "note"}
	sql := strings.NewReplacer("$T", tables[level+1], "$K", tables[level], "$P", tables[level]).Replace(followTemplates[r.IntN(len(followTemplates))])
	return regexp.MustCompile("#").ReplaceAllStringFunc(sql, func(string) string { return fmt.Sprint(1 + r.IntN(12)) })
}

// comparableResult removes what depends on the order of rows: their order, and the row that an error names.
func comparableResult(result string) string {
	if i := strings.Index(result, "ERROR"); i >= 0 {
		return result[i : i+len("ERROR 00000")]
	}
	return strings.Join(slices.Sorted(strings.Lines(result)), "")
}

// TestFollowingTablesMatchPlainTables runs the same random statements on following tables and on tables without placement options.
func TestFollowingTablesMatchPlainTables(t *testing.T) {
	seed := testrand.Seed(t)
	for i, c := range []struct{ tables, onDelete, onUpdate, placement string }{
		{followedTables, "CASCADE", "CASCADE", "'placement.group' = 'id'"},
		{followedTables, "NO ACTION", "NO ACTION", "'placement.group' = 'zone, id', placement = 'least_loaded'"},
		{followedTables, "SET DEFAULT", "CASCADE", "'placement.group' = 'zone'"},
		{followedTables, "RESTRICT", "SET DEFAULT", "'placement.group' = 'id', placement = 'least_loaded'"},
		{uniqueKeyTables, "CASCADE", "CASCADE", "'placement.group' = 'zone'"},
		{uniqueKeyTables, "NO ACTION", "NO ACTION", "'placement.group' = 'zone', placement = 'least_loaded'"},
		{compositeKeyTables, "CASCADE", "NO ACTION", "'placement.group' = 'id'"},
	} {
		t.Run(c.onDelete, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				node := testcluster.Start(t, 1, harness.Hash, "--raft-groups", "4").Nodes[0]
				r := rand.New(rand.NewPCG(seed, uint64(i)))
				plain, following := harness.Connect(t, node), harness.Connect(t, node)
				for n, conn := range []*pgx.Conn{plain, following} {
					harness.MustExec(t, conn, fmt.Sprintf("CREATE SCHEMA s%d_%d; SET search_path = s%[1]d_%[2]d", i, n))
					harness.MustExec(t, conn, strings.NewReplacer("$D", c.onDelete, "$U", c.onUpdate).Replace(c.tables))
					harness.MustExec(t, conn, `INSERT INTO tenant SELECT g, g FROM generate_series(1, 10) g;
						INSERT INTO project SELECT id, id, id FROM tenant WHERE id < 9; INSERT INTO task SELECT id, id FROM project; INSERT INTO note SELECT id, id FROM task`)
				}
				harness.MustExec(t, following, "ALTER TABLE tenant SET ("+c.placement+");"+followOptions)
				compare := func(sql string) (failed bool) {
					want, got := transcript(plain, sql), transcript(following, sql)
					if comparableResult(got) != comparableResult(want) {
						t.Fatalf("%s\nfollowing tables:\n%splain tables:\n%s", sql, got, want)
					}
					return strings.Contains(want, "ERROR")
				}
				for left := *followStatements; left > 0; {
					begin := []string{"", "BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE"}[r.IntN(3)]
					compare(begin)
					var done []string
					for range 1 + r.IntN(4) {
						left, done = left-1, append(done, randomFollowStatement(r))
						if compare(done[len(done)-1]) {
							break
						}
					}
					compare("COMMIT")
					compare("TABLE tenant; TABLE project; TABLE task; TABLE note -- after " + strings.Join(done, "; "))
					if r.IntN(4) == 0 {
						checkTables(t, following, strings.Join(done, "; "))
						harness.MustExec(t, following, fmt.Sprintf("MOVE GROUP tenant WHERE _partition = %d TO PARTITION %d", 1+r.IntN(4), 1+r.IntN(4)))
					}
				}
				checkTables(t, following, "all statements")
			})
		})
	}
}
