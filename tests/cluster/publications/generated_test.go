//go:build integration

package publications

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const generatedSchema = `
CREATE TABLE item (id int PRIMARY KEY, code int UNIQUE, n int);
CREATE TABLE note (id int PRIMARY KEY, n int);
CREATE TABLE heap (id int, n int); ALTER TABLE heap REPLICA IDENTITY FULL;
CREATE TABLE rate (id int PRIMARY KEY, n int) WITH (placement = 'replicated');
CREATE TABLE tenant (id int PRIMARY KEY, n int) WITH (placement = 'hash', 'placement.group' = 'id');
CREATE TABLE project (id int PRIMARY KEY, tenant int NOT NULL REFERENCES tenant ON UPDATE CASCADE ON DELETE CASCADE) WITH ('placement.follow' = 'project_tenant_fkey');
CREATE TABLE task (id int PRIMARY KEY, project int NOT NULL REFERENCES project ON UPDATE CASCADE ON DELETE CASCADE) WITH ('placement.follow' = 'task_project_fkey');
CREATE TABLE divided (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF divided FOR VALUES FROM (MINVALUE) TO (4);
CREATE TABLE high PARTITION OF divided FOR VALUES FROM (4) TO (MAXVALUE);
CREATE TABLE watched (id int PRIMARY KEY, n int);
CREATE TABLE outbox (id int PRIMARY KEY, event text);
CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO outbox VALUES (0, concat(TG_OP, OLD.id, '>', NEW.id)); DELETE FROM outbox; RETURN NULL; END $$;
CREATE TRIGGER announce AFTER INSERT OR UPDATE OR DELETE ON watched FOR EACH ROW EXECUTE FUNCTION announce();
CREATE TABLE bulk (id int PRIMARY KEY, n int, filler text);
CREATE PUBLICATION p FOR TABLE item, heap, rate, tenant, project, task, divided, watched, outbox, bulk WITH (publish_via_partition_root = true);
CREATE PUBLICATION q FOR TABLE item, low WITH (publish = 'insert, update')`

// In a template, $t is a table with the columns id and n, $a, $b and $c are distinct keys, and $n is a new number. The changes of
// an ordered template must have PostgreSQL's order. No outcome may depend on the order of the rows.
var (
	orderedTemplates = []string{
		"INSERT INTO $t (id, n) VALUES ($a, $n)",
		"INSERT INTO $t (id, n) VALUES ($a, $n), ($b, $n), ($c, $n)",
		"INSERT INTO $k (id, n) VALUES ($a, $n), ($b, $n), ($c, $n) ON CONFLICT (id) DO UPDATE SET n = excluded.n",
		"INSERT INTO item VALUES ($a, $n, 0), ($b, -$n, 0) ON CONFLICT DO NOTHING",
		"INSERT INTO item VALUES ($n, $a, 0) ON CONFLICT (code) DO UPDATE SET id = $b",
		"UPDATE item SET code = $b WHERE id = $a",
		"UPDATE $u SET n = $n WHERE id = $a",
		"UPDATE $u SET id = $b WHERE id = $a",
		"DELETE FROM $u WHERE id = $a",
		"MERGE INTO $u t USING (VALUES ($a)) s (id) ON t.id = s.id WHEN MATCHED AND t.n % 2 = 0 THEN DELETE " +
			"WHEN MATCHED THEN UPDATE SET id = $b WHEN NOT MATCHED THEN INSERT (id, n) VALUES (s.id, $n)",
		"INSERT INTO project SELECT $a, min(id) FROM tenant",
		"INSERT INTO task SELECT $a, max(id) FROM project",
		"UPDATE project SET tenant = (SELECT max(id) FROM tenant) WHERE id = $a",
	}
	unorderedTemplates = []string{
		"UPDATE $t SET n = n + 1 WHERE id <= $a",
		"UPDATE $t SET id = id + 8 * $n WHERE id IN ($a, $b)",
		"UPDATE $k SET id = $b WHERE id = $a",
		"DELETE FROM $t WHERE id >= $a",
		"UPDATE project SET id = $b WHERE id = $a",
		"WITH gone AS (DELETE FROM heap WHERE id <= $a RETURNING id, n) INSERT INTO note SELECT id, max(n) FROM gone GROUP BY id ON CONFLICT DO NOTHING",
		"MERGE INTO $k t USING (VALUES ($a), ($b), ($c)) s (id) ON t.id = s.id WHEN MATCHED AND t.id = $a THEN DELETE " +
			"WHEN MATCHED THEN UPDATE SET n = $n WHEN NOT MATCHED THEN INSERT (id, n) VALUES (s.id, $n)",
	}
	// The schema changes are ordered too.
	schemaTemplates = []string{
		"TRUNCATE $u",
		"ALTER PUBLICATION p ADD TABLE note",
		"ALTER PUBLICATION p DROP TABLE note",
		"ALTER PUBLICATION q ADD TABLE note (id)",
		"ALTER PUBLICATION q DROP TABLE note",
		"ALTER TABLE note REPLICA IDENTITY DEFAULT",
		"ALTER TABLE item REPLICA IDENTITY FULL",
		"ALTER TABLE item REPLICA IDENTITY DEFAULT",
		"ALTER TABLE item ADD extra int DEFAULT $n",
		"ALTER TABLE item DROP extra",
		"ALTER TABLE item ALTER n TYPE bigint",
		"ALTER TABLE item ALTER n TYPE int",
		"ALTER TABLE divided DETACH PARTITION low",
		"ALTER TABLE divided ATTACH PARTITION low FOR VALUES FROM (MINVALUE) TO (4)",
	}
	// largeStatements exceed the memory of a transaction. The first two are ordered, and the third is a bulk load that fails.
	largeStatements = []string{
		"INSERT INTO bulk SELECT g * 7919 % 4001, 0, repeat('x', 300) FROM generate_series(1, 4000) g",
		"INSERT INTO bulk SELECT g, 0, repeat('y', 300) FROM generate_series(9000, 4001, -1) g",
		"INSERT INTO bulk SELECT g, 0, repeat('z', 300) FROM generate_series(14000, 9000, -1) g",
		"UPDATE bulk SET n = n + 1 WHERE id % 2 = 0",
		"UPDATE bulk SET id = -id WHERE id % 3 = 0",
		"DELETE FROM bulk",
	}
)

// generator runs the same random transactions in both databases.
type generator struct {
	t        *testing.T
	d        *databases
	rnd      *rand.Rand
	sessions []*pgconn.PgConn // one for each node
	conn     *pgconn.PgConn   // the current one
	script   []string
}

// exec runs a statement in both databases, and reports whether it has succeeded.
func (g *generator) exec(sql string) bool {
	g.t.Helper()
	g.script = append(g.script, sql+";")
	_, theirs := try(g.t, g.d.pg, sql)
	if _, ours := try(g.t, g.conn, sql); (ours == nil) != (theirs == nil) {
		g.t.Fatalf("ssmr returned %v and PostgreSQL %v after\n%s", ours, theirs, strings.Join(g.script, "\n"))
	}
	return theirs == nil
}

func (g *generator) pick(list ...string) string { return list[g.rnd.IntN(len(list))] }

func (g *generator) statement() (sql string, ordered bool) {
	switch n := g.rnd.IntN(12); {
	case n == 0:
		sql, ordered = g.pick(schemaTemplates...), true
	case n < 4:
		sql = g.pick(unorderedTemplates...)
	default:
		sql, ordered = g.pick(orderedTemplates...), true
	}
	keys := g.rnd.Perm(8)
	unreferenced := g.pick("item", "note", "rate", "divided", "low", "watched") // each statement by key changes one row of it
	keyed := g.pick(unreferenced, unreferenced, "tenant")
	return strings.NewReplacer(
		"$t", g.pick(keyed, keyed, keyed, "heap"), "$k", keyed, "$u", unreferenced, "$n", strconv.Itoa(len(g.script)),
		"$a", strconv.Itoa(keys[0]), "$b", strconv.Itoa(keys[1]), "$c", strconv.Itoa(keys[2]),
	).Replace(sql), ordered
}

// mark announces the next statement in the stream. The message has its own line number in the script.
func (g *generator) mark(ordered bool) {
	g.exec(fmt.Sprintf("SELECT pg_logical_emit_message(true, 'ordered=%t', '%d')", ordered, len(g.script)+1))
}

// inBlock runs a statement in an open transaction block, which survives its failure.
func (g *generator) inBlock(sql string, ordered bool) {
	g.exec("SAVEPOINT statement")
	g.mark(ordered) // PostgreSQL may send a message after the first change of the next subtransaction
	if !g.exec(sql) {
		g.exec("ROLLBACK TO statement")
	}
	g.exec("RELEASE statement")
}

func (g *generator) transaction() {
	g.conn = g.sessions[g.rnd.IntN(len(g.sessions))]
	run(g.t, g.conn, "SET ssmr.delegation = "+g.pick("off", "auto", "always"))
	if g.rnd.IntN(3) == 0 {
		sql, ordered := g.statement()
		g.mark(ordered)
		g.exec(sql)
		return
	}
	g.exec("BEGIN ISOLATION LEVEL " + g.pick("READ COMMITTED", "READ COMMITTED", "SERIALIZABLE"))
	g.exec("SAVEPOINT s")
	for range 2 + g.rnd.IntN(8) {
		if g.rnd.IntN(10) == 0 {
			g.exec(g.pick("SAVEPOINT s", "ROLLBACK TO s"))
		}
		g.inBlock(g.statement())
	}
	g.exec(g.pick("COMMIT", "COMMIT", "COMMIT", "COMMIT", "ROLLBACK"))
}

// largeTransactions runs largeStatements as transactions of their own, and then in one with a schema change.
func (g *generator) largeTransactions() {
	for i, sql := range largeStatements {
		g.mark(i < 2)
		g.exec(sql)
	}
	g.exec("BEGIN")
	for i, sql := range largeStatements {
		g.inBlock(sql, i < 2)
		g.inBlock(g.statement())
	}
	g.inBlock(largeStatements[0], true)
	g.inBlock("TRUNCATE bulk", true)
	g.inBlock(largeStatements[1], true)
	g.exec("COMMIT")
}

var markers = regexp.MustCompile(`^message true ordered=(true|false) `)

// normalize puts each message on a line, and sorts the changes of the statements that have no order.
func normalize(text string) string {
	lines := strings.Split(strings.ReplaceAll(withoutRelations(text), "; ", "\n"), "\n")
	ordered, start := true, 0
	for i, line := range lines {
		marker := markers.FindStringSubmatch(line)
		if marker == nil && line != "commit" {
			continue
		}
		if !ordered {
			slices.Sort(lines[start:i])
		}
		if start = i + 1; marker != nil {
			ordered = marker[1] == "true"
		}
	}
	return strings.Join(lines, "\n")
}

// TestGeneratedStreams compares the streams of random transactions with PostgreSQL's.
func TestGeneratedStreams(t *testing.T) {
	postgres := harness.StartLogicalPostgres(t).Address
	for nodes, args := range map[int][]string{1: nil, 6: {harness.Hash, "--partitions", "6", "--raft-groups", "3"}} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			d := servers{harness.Start(t, nodes, append(args, "--limits-transaction", "4MiB")...), postgres}.open(t, fmt.Sprint("generated_", nodes))
			g := &generator{t: t, d: d, rnd: testrand.New(t)}
			for i := range nodes {
				g.sessions = append(g.sessions, connect(t, d.node(i)))
			}
			variants := map[string][]string{
				"p": {"proto_version '1'", "publication_names 'p'", "messages 'true'"},
				"q": {"proto_version '1'", "publication_names 'q'", "messages 'true'"},
			}
			streams := d.streamsOf(t, generatedSchema, variants, func() {
				for range effort.Pick(150, 1500) {
					g.transaction()
				}
				g.largeTransactions()
			})
			for name, s := range streams {
				wantSameLines(t, "the messages of publication "+name, normalize(s.ssmr), normalize(s.pg))
			}
			if t.Failed() {
				t.Logf("the markers refer to the lines of this script:\n%s", strings.Join(g.script, "\n"))
			}
			for _, part := range []string{"insert ", "update item K(", "delete outbox ", "truncate ", "update project ", "update bulk K("} {
				if !strings.Contains(streams["p"].pg, part) {
					t.Errorf("PostgreSQL's stream has no %q", part)
				}
			}
			wantRows(t, d.ssmr, "SELECT sum(value) > 0 FROM ssmr.counters WHERE name = 'bulk_commits'", "t")
		})
	}
}
