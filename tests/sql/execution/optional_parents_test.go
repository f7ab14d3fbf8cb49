package execution

import (
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var parentsSteps = flag.Int("parents-steps", 60, "transactions of compareWithOrdinaryTables")

// optionalParents has followed keys that are nullable and deferred, as Django declares them.
const optionalParents = `
	CREATE TABLE team (id int PRIMARY KEY) WITH ('placement.group' = 'id');
	CREATE TABLE board (id int PRIMARY KEY, team int CONSTRAINT b REFERENCES team INITIALLY DEFERRED) WITH ('placement.follow' = 'b');
	CREATE TABLE card (id int PRIMARY KEY, board int CONSTRAINT c REFERENCES board ON UPDATE CASCADE INITIALLY DEFERRED,
		n int UNIQUE INITIALLY DEFERRED) WITH ('placement.follow' = 'c');
	CREATE TABLE note (id int PRIMARY KEY, card int CONSTRAINT n REFERENCES card ON DELETE CASCADE INITIALLY DEFERRED)
		WITH ('placement.follow' = 'n');
	CREATE TABLE pin (card int CONSTRAINT p REFERENCES card ON DELETE SET NULL, n int) WITH ('placement.follow' = 'p');
	CREATE INDEX ON card (board);
	INSERT INTO team SELECT generate_series(1, 4)`

// In these statements, # stands for a small random number, and ? for such a number or NULL.
var optionalParentStatements = []string{
	"INSERT INTO team VALUES (#) ON CONFLICT DO NOTHING",
	"INSERT INTO board VALUES (#, ?)",
	"INSERT INTO board VALUES (#, ?) ON CONFLICT (id) DO UPDATE SET team = excluded.team",
	"INSERT INTO card VALUES (#, ?, ?) ON CONFLICT (id) DO NOTHING",
	"INSERT INTO card VALUES (#, ?, ?) ON CONFLICT (id) DO UPDATE SET board = excluded.board RETURNING xmax = 0",
	"INSERT INTO note VALUES (#, ?) ON CONFLICT (id) DO UPDATE SET card = excluded.card",
	"INSERT INTO pin SELECT nullif(id, #), # FROM card WHERE id < #",
	"UPDATE board SET team = ? WHERE id = #",
	"UPDATE board SET id = # WHERE id = #",
	"UPDATE team SET id = # WHERE id = #",
	"UPDATE card SET board = ? WHERE board = #",
	"UPDATE card c SET n = NULL FROM board b WHERE b.id = c.board AND b.team IS NULL",
	"MERGE INTO note n USING (VALUES (#)) s (id) ON n.id = s.id WHEN MATCHED THEN UPDATE SET card = # WHEN NOT MATCHED THEN INSERT VALUES (s.id)",
	"DELETE FROM team WHERE id = #",
	"DELETE FROM board WHERE id = #",
	"DELETE FROM card WHERE id = #",
	"DELETE FROM card WHERE board = #",
	"DELETE FROM pin WHERE ctid IN (SELECT ctid FROM pin WHERE n < #)",
	"SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED",
	insertMissingParents,
	"SELECT id FROM card WHERE board = # ORDER BY 1 FOR UPDATE",
	"SELECT c.id, b.team FROM card c JOIN board b ON b.id = c.board WHERE b.id = # ORDER BY 1 FOR UPDATE",
}

const insertMissingParents = `INSERT INTO card SELECT DISTINCT card FROM note WHERE card NOT IN (SELECT id FROM card) AND card > 0;
	INSERT INTO board SELECT DISTINCT board, # FROM card WHERE board NOT IN (SELECT id FROM board) AND board > 0;
	INSERT INTO team SELECT DISTINCT team FROM board WHERE team NOT IN (SELECT id FROM team) AND team > 0`

var optionalParentQueries = []string{
	"SELECT id FROM board WHERE team = # ORDER BY 1",
	"SELECT id FROM card WHERE board = # ORDER BY 1",
	"SELECT id FROM note WHERE card IN (#, #) ORDER BY 1",
	"SELECT board FROM card WHERE id = #",
	"SELECT c.id, b.id, t.id FROM card c LEFT JOIN board b ON b.id = c.board LEFT JOIN team t ON t.id = b.team ORDER BY 1",
	"SELECT c.id, n.id FROM board b JOIN card c ON c.board = b.id JOIN note n ON n.card = c.id WHERE b.id = # ORDER BY 1, 2",
	"SELECT id FROM card c WHERE NOT EXISTS (SELECT FROM note WHERE card = c.id) ORDER BY 1",
	"SELECT card, n FROM pin ORDER BY 1, 2",
}

func TestOptionalParentsMatchOrdinaryTables(t *testing.T) {
	testcluster.Run(t, testOptionalParentsMatchOrdinaryTables)
}

func testOptionalParentsMatchOrdinaryTables(t *testing.T) {
	compareWithOrdinaryTables(t, optionalParents, insertMissingParents, optionalParentStatements, optionalParentQueries)
}

// compareWithOrdinaryTables runs the same random statements in two schemas that differ only in their placement. The script repair
// satisfies the deferred foreign keys.
func compareWithOrdinaryTables(t *testing.T, schema, repair string, statements, queries []string) {
	placed := startNode(t, harness.Hash)
	plain := placed.another()
	placed.exec(schema)
	plain.exec("CREATE SCHEMA plain; SET search_path = plain; " + placementClause.ReplaceAllString(schema, ""))
	rng, number := testrand.New(t), regexp.MustCompile(`[#?]`)
	var history []string
	tolerated := ""
	if strings.Contains(strings.Join(statements, ""), "session_replication_role") {
		tolerated = brokenKey
	}
	run := func(choices ...string) (ok bool) {
		sql := number.ReplaceAllStringFunc(choices[rng.IntN(len(choices))], func(mark string) string {
			if mark == "?" && rng.IntN(4) == 0 {
				return "NULL"
			}
			return fmt.Sprint(1 + rng.IntN(6))
		})
		history = append(history, sql)
		want, wantErr := plain.query(sql)
		got, err := placed.query(sql)
		if got != want || err != nil && !strings.HasPrefix(got, "23") {
			t.Fatalf("got %q (%v), want %q (%v), after:\n%s", got, err, want, wantErr, strings.Join(history[max(len(history)-30, 0):], "\n"))
		}
		return err == nil
	}
	for step := range *parentsSteps {
		if step%20 == 0 {
			placed.exec("SET ssmr.delegation = " + []string{"off", "always"}[step/20%2])
		}
		run(statements...)
		run("BEGIN", "BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ", "BEGIN ISOLATION LEVEL SERIALIZABLE")
		for range 1 + rng.IntN(5) {
			if run("SAVEPOINT s"); !run(statements...) || rng.IntN(8) == 0 {
				run("ROLLBACK TO s")
			}
			run(queries...)
		}
		run(repair, repair, "SELECT")
		run(queries...)
		run("COMMIT")
		run(queries...)
		if placed.checkTablesExcept(tolerated); t.Failed() {
			t.Fatalf("after:\n%s", strings.Join(history[max(len(history)-30, 0):], "\n"))
		}
	}
}

// startOptionalParents returns two sessions. Teams 1 to 4 are in the partitions with their numbers.
func startOptionalParents(t *testing.T) (s, other session) {
	s = startNode(t, harness.Hash, "--raft-groups", "4")
	s.exec(optionalParents)
	for id := 1; id <= 4; id++ {
		s.exec(fmt.Sprintf("MOVE GROUP team WHERE id = %d TO PARTITION %[1]d", id))
	}
	return s, s.another()
}

// inBackground starts a statement, and waits until it waits for a lock. The result delivers its rows or its SQLSTATE.
func (s session) inBackground(sql string, observer session) <-chan string {
	done := make(chan string, 1)
	go func() {
		got, _ := s.query(sql)
		done <- got
	}()
	observer.await(fmt.Sprintf("SELECT cardinality(pg_blocking_pids(%d))", s.conn.PID()), "1")
	return done
}

func TestParentFromAnotherTransaction(t *testing.T) {
	testcluster.Run(t, testParentFromAnotherTransaction)
}

func testParentFromAnotherTransaction(t *testing.T) {
	s, other := startOptionalParents(t)
	s.exec("BEGIN; INSERT INTO card VALUES (1, 7); INSERT INTO note VALUES (1, 1); INSERT INTO board VALUES (9, 9)")
	other.exec("INSERT INTO team VALUES (9); INSERT INTO board VALUES (7, 2); INSERT INTO card VALUES (2, 7)")
	s.want("SELECT id FROM card WHERE board = 7 ORDER BY 1", "1,2")
	s.want("SELECT n.id FROM board b JOIN card c ON c.board = b.id JOIN note n ON n.card = c.id WHERE b.team = 2", "1")
	other.exec("BEGIN; UPDATE board SET team = 3 WHERE id = 7")
	committed := s.inBackground("COMMIT", other.another())
	other.exec("COMMIT")
	if got := <-committed; got != "" {
		t.Errorf("COMMIT failed with %s", got)
	}
	s.want("SELECT _partition FROM card UNION ALL SELECT _partition FROM note", "3,3,3")
	s.checkTables()
}

func TestParentThatIsReplacedInAnotherGroup(t *testing.T) {
	testcluster.Run(t, testParentThatIsReplacedInAnotherGroup)
}

func testParentThatIsReplacedInAnotherGroup(t *testing.T) {
	s, other := startOptionalParents(t)
	s.exec("INSERT INTO board VALUES (7, 1); INSERT INTO card VALUES (1, 7, 1)")
	s.exec("BEGIN; DELETE FROM board WHERE id = 7; INSERT INTO board VALUES (7, 4)")
	s.exec("SAVEPOINT s; SET CONSTRAINTS ALL IMMEDIATE; ROLLBACK TO s")
	s.want("SELECT id FROM card WHERE board = 7", "1")
	other.exec("BEGIN; INSERT INTO note VALUES (1, 1)")
	committed := s.inBackground("COMMIT", other.another())
	other.exec("COMMIT")
	if got := <-committed; got != "" {
		t.Errorf("COMMIT failed with %s", got)
	}
	s.want("SELECT _partition FROM card UNION ALL SELECT _partition FROM note", "4,4")
	s.want("INSERT INTO card VALUES (2, 7, 1)", "23505")
	s.checkTables()
}

func TestDefaultPlacementGroup(t *testing.T) { testcluster.Run(t, testDefaultPlacementGroup) }

func testDefaultPlacementGroup(t *testing.T) {
	s, other := startOptionalParents(t)
	s.exec("INSERT INTO board VALUES (7, NULL), (8, 2); INSERT INTO card VALUES (1, 7); UPDATE board SET team = NULL WHERE id = 8")
	s.exec("DELETE FROM team WHERE id = 2")
	s.exec("MOVE GROUP team WHERE id IS NULL TO PARTITION 1")
	s.exec("MOVE GROUP team WHERE id > 1 TO PARTITION 3")
	s.want("SELECT _partition FROM board ORDER BY id", "1,3")
	s.exec("BEGIN; UPDATE board SET team = 4 WHERE id = 7")
	inserted := other.inBackground("INSERT INTO note VALUES (1, 1) RETURNING _partition", s.another())
	s.exec("COMMIT")
	if got := <-inserted; got != "3" {
		t.Errorf("the insert returned %s, want partition 3", got)
	}
	s.checkTables()
}

func TestBulkLoadBeforeItsParents(t *testing.T) { testcluster.Run(t, testBulkLoadBeforeItsParents) }

func testBulkLoadBeforeItsParents(t *testing.T) {
	s := startNode(t, harness.Hash, "--limits-transaction", "2MiB")
	s.exec(optionalParents)
	s.exec(`CREATE TABLE page (id int PRIMARY KEY, team int CONSTRAINT k REFERENCES team INITIALLY DEFERRED, body text)
		WITH ('placement.follow' = 'k')`)
	const load = "BEGIN; INSERT INTO page SELECT g, nullif(g % 8, 0), repeat('x', 2000) FROM generate_series(1, 1000) g; "
	s.want(load+"COMMIT", "23503")
	s.exec(load + "INSERT INTO team VALUES (5), (6), (7); COMMIT")
	s.want("SELECT count(*) FROM page WHERE team = 6", "125")
	s.checkTables()
}
