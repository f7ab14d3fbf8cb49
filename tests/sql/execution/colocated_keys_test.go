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

var colocatedRounds = flag.Int("colocated-rounds", 6, "schemas of TestColocatedKeysMatchOrdinaryTables")

// colocatedTables has the colocated keys owner, reviewer, boss, event_org and memo_item.
const colocatedTables = `
	CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id', 'placement.group_name' = 'orgs');
	CREATE TABLE person (id int PRIMARY KEY, org int NOT NULL CONSTRAINT p REFERENCES org, boss int CONSTRAINT boss REFERENCES person)
		WITH ('placement.follow' = 'p');
	CREATE TABLE item (id int PRIMARY KEY, org int NOT NULL CONSTRAINT i REFERENCES org,
		owner int CONSTRAINT owner REFERENCES person ON DELETE SET NULL ON UPDATE CASCADE,
		reviewer int CONSTRAINT reviewer REFERENCES person INITIALLY DEFERRED, n int DEFAULT 0) WITH ('placement.follow' = 'i');
	CREATE TABLE event (id int PRIMARY KEY, org int CONSTRAINT event_org REFERENCES org,
		item int CONSTRAINT e REFERENCES item ON DELETE CASCADE) WITH ('placement.follow' = 'e');
	CREATE TABLE memo (id int, org int, item int CONSTRAINT memo_item REFERENCES item ON DELETE CASCADE, PRIMARY KEY (org, id))
		WITH ('placement.group' = 'org', 'placement.group_name' = 'orgs');
	CREATE INDEX ON item (owner);
	CREATE INDEX ON memo (item);`

// colocatedRows gives tenant n the row 10n+1 in each table.
const colocatedRows = `
	INSERT INTO org SELECT generate_series(1, 4);
	INSERT INTO person SELECT 10 * id + 1, id FROM org;
	INSERT INTO item SELECT id, org, id, id FROM person;
	INSERT INTO event SELECT id, org, id FROM item;
	INSERT INTO memo SELECT id, org, id FROM item`

// inNewSchema runs a script in a new schema, which becomes the session's current one.
func (s session) inNewSchema(name, script string) {
	s.Helper()
	s.exec(fmt.Sprintf("CREATE SCHEMA %s; SET search_path = %[1]s; %s", name, script))
}

// wantUnmarked checks which of the keys of colocatedTables no longer route searches.
func (s session) wantUnmarked(after, want string) {
	s.Helper()
	var unmarked []string
	for _, k := range [][3]string{{"owner", "item", "owner"}, {"reviewer", "item", "reviewer"}, {"boss", "person", "boss"}, {"event_org", "event", "org"}, {"memo_item", "memo", "item"}} {
		if !strings.Contains(s.exec(fmt.Sprintf("EXPLAIN SELECT FROM %s WHERE %s = 1", k[1], k[2])), "Placement Group Of Parent") {
			unmarked = append(unmarked, k[0])
		}
	}
	if got := strings.Join(unmarked, " "); got != want {
		s.Errorf("after %s: the keys without a mark are %q, want %q", after, got, want)
	}
}

func TestColocatedKeysLoseTheirMarks(t *testing.T) {
	testcluster.Run(t, testColocatedKeysLoseTheirMarks)
}

func testColocatedKeysLoseTheirMarks(t *testing.T) {
	s := startNode(t, harness.Hash)
	const replica = "SET LOCAL session_replication_role = replica; "
	for i, c := range []struct{ write, unmarked, owned string }{
		{`UPDATE person SET org = 2 WHERE id = 11; UPDATE item SET org = 2 WHERE id = 11; UPDATE event SET org = 2 WHERE id = 11;
			UPDATE memo SET org = 2 WHERE id = 11; SAVEPOINT s; UPDATE item SET owner = 11; ROLLBACK TO s;
			INSERT INTO item VALUES (12, 1, NULL, 12); INSERT INTO person VALUES (12, 1, 12)`, "", "11"},
		{"INSERT INTO item VALUES (22, 2, 11, 11)", "owner reviewer", "11,22"},
		{`SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT clock_timestamp() FROM item WHERE owner = 11;
			INSERT INTO item VALUES (22, 2, 11, 21)`, "owner", "11,22"}, // it cannot be replayed
		{"UPDATE person SET org = 2 WHERE id = 11", "owner reviewer", "11"},
		{"UPDATE item SET org = 2 WHERE id = 11", "owner reviewer event_org memo_item", "11"},
		{"DELETE FROM person WHERE id = 11; INSERT INTO person VALUES (11, 2, 31)", "reviewer boss", ""},
		{replica + "DELETE FROM person WHERE id = 11; INSERT INTO person VALUES (11, 2)", "owner reviewer boss", "11"},
		{"ALTER TABLE item DISABLE TRIGGER ALL; UPDATE item SET owner = 11 WHERE id = 21", "owner", "11,21"},
		{"LOCK TABLE item; CREATE TABLE other (); UPDATE item SET owner = 11 WHERE id = 21", "owner", "11,21"},
		{"ALTER TABLE item ALTER owner TYPE int USING 11", "owner", "11,21,31,41"},
	} {
		s.inNewSchema(fmt.Sprint("s", i), colocatedTables+colocatedRows)
		const owned = "SELECT id FROM item WHERE owner = 11 ORDER BY 1"
		s.exec("BEGIN; " + c.write)
		s.want(owned, c.owned)
		s.want(owned+" FOR UPDATE", c.owned)
		s.exec("COMMIT")
		s.want(owned, c.owned)
		s.wantUnmarked(c.write, c.unmarked)
		s.checkTables()
	}
}

func TestSchemaChangesMarkColocatedKeys(t *testing.T) {
	testcluster.Run(t, testSchemaChangesMarkColocatedKeys)
}

func testSchemaChangesMarkColocatedKeys(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(placementClause.ReplaceAllString(colocatedTables, "") + colocatedRows)
	const addAgain = "ALTER TABLE item DROP CONSTRAINT owner, ADD CONSTRAINT owner FOREIGN KEY (owner) REFERENCES person"
	const validate = "ALTER TABLE item VALIDATE CONSTRAINT owner"
	for _, step := range [][2]string{
		{"ALTER TABLE org SET ('placement.group' = 'id', 'placement.group_name' = 'orgs')", "owner reviewer boss event_org memo_item"},
		{`ALTER TABLE item SET ('placement.follow' = 'i'); ALTER TABLE event SET ('placement.follow' = 'e');
			ALTER TABLE memo SET ('placement.group' = 'org', 'placement.group_name' = 'orgs');
			UPDATE item SET owner = 11`, "owner reviewer boss"},
		{"ALTER TABLE person SET ('placement.follow' = 'p')", "owner"},
		{addAgain, "owner"},
		{addAgain + " NOT VALID", "owner"},
		{validate, "owner"},
		{"UPDATE item SET owner = id", "owner"},
		{addAgain, ""},
		{addAgain + " NOT VALID", "owner"},
		{validate, ""},
		{"ALTER TABLE person ALTER id TYPE bigint", ""},
		{"TRUNCATE org CASCADE; " + colocatedRows, ""},
		{"ALTER TABLE person RESET ('placement.follow')", "owner reviewer boss"},
	} {
		s.exec(step[0])
		s.wantUnmarked(step[0], step[1])
		s.checkTables()
	}
}

// TestSeparationDisturbsNoTransaction clears a mark while transactions of all isolation levels have relied on it.
func TestSeparationDisturbsNoTransaction(t *testing.T) {
	testcluster.Run(t, testSeparationDisturbsNoTransaction)
}

func testSeparationDisturbsNoTransaction(t *testing.T) {
	s := startNode(t, harness.Hash, "--raft-groups", "4")
	s.exec(colocatedTables + colocatedRows)
	var open []session
	for i, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
		open = append(open, s.another())
		open[i].want(fmt.Sprintf("BEGIN ISOLATION LEVEL %s; UPDATE item SET n = 1 WHERE owner = %d1 RETURNING n", level, i+1), "1")
	}
	skewed := s.another()
	skewed.want("BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO org VALUES (5); SELECT id FROM item WHERE owner = 41", "41")
	s.exec("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM org; INSERT INTO item VALUES (12, 1, 41); COMMIT")
	for i, want := range []string{"12,41", "41", "12,41"} {
		open[i].want("SELECT id FROM item WHERE owner = 41 ORDER BY 1", want)
		open[i].exec("COMMIT")
	}
	skewed.want("COMMIT", "40001")
	s.want("SELECT sum(n) FROM item", "3")
}

// TestSeparationIsNoPhantom reads a new row by its id, after a search by a colocated key has shown that it does not exist.
func TestSeparationIsNoPhantom(t *testing.T) { testcluster.Run(t, testSeparationIsNoPhantom) }

func testSeparationIsNoPhantom(t *testing.T) {
	s := startNode(t, harness.Hash, "--raft-groups", "4")
	s.exec(colocatedTables + colocatedRows)
	s.exec("MOVE GROUP orgs WHERE id = 1 TO PARTITION 1")
	s.exec("MOVE GROUP orgs WHERE id > 1 TO PARTITION 2")
	readers := map[int]session{12: s.another(), 22: s.another()}
	for _, r := range readers {
		r.want("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT id FROM item WHERE owner = 41", "41")
	}
	s.exec("INSERT INTO item VALUES (12, 1, 41), (22, 2, 41)")
	for id, r := range readers {
		r.want(fmt.Sprint("SELECT owner FROM item WHERE id = ", id), "40001")
	}
}

// TestSeparationAwaitsSchemaChange covers the only wait that clearing a mark adds.
func TestSeparationAwaitsSchemaChange(t *testing.T) {
	testcluster.Run(t, testSeparationAwaitsSchemaChange)
}

func testSeparationAwaitsSchemaChange(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(colocatedTables + colocatedRows)
	other := s.another()
	other.exec("BEGIN; CREATE INDEX ON item (n)")
	const move = "UPDATE person SET org = 2 WHERE id = 11"
	s.want("SET LOCAL lock_timeout = 100; "+move, "55P03")
	other.exec("COMMIT; BEGIN; LOCK TABLE item")
	s.exec(move)
	other.exec("COMMIT")
	s.wantUnmarked(move, "owner reviewer")
}

// TestActionWaitsForSeparation plans a DELETE while its key is still colocated.
func TestActionWaitsForSeparation(t *testing.T) { testcluster.Run(t, testActionWaitsForSeparation) }

func testActionWaitsForSeparation(t *testing.T) {
	s := startNode(t, harness.Hash, "--raft-groups", "4")
	s.exec(colocatedTables + colocatedRows)
	s.exec("BEGIN; UPDATE memo SET org = 2 WHERE id = 11")
	deleted := s.another().inBackground("DELETE FROM item WHERE id = 11 RETURNING id", s.another())
	s.exec("COMMIT")
	if got := <-deleted; got != "11" {
		t.Errorf("the DELETE returned %s, want 11", got)
	}
	s.want("SELECT id FROM memo ORDER BY 1", "21,31,41")
}

func TestBulkLoadsClearMarks(t *testing.T) { testcluster.Run(t, testBulkLoadsClearMarks) }

func testBulkLoadsClearMarks(t *testing.T) {
	s := startNode(t, harness.Hash, "--limits-transaction", "2MiB")
	s.exec(colocatedTables + colocatedRows + "; ALTER TABLE item ADD body text")
	const load = "INSERT INTO item SELECT g + %d, 1, %s, 0, repeat('x', 2000) FROM generate_series(1, 1000) g"
	s.exec(fmt.Sprintf(load, 1000, "CASE g WHEN 7 THEN 21 ELSE 11 END, 11"))
	s.wantUnmarked("a checked load", "owner")
	s.exec("SET session_replication_role = replica")
	s.exec(fmt.Sprintf(load, 2000, "NULL, CASE g WHEN 7 THEN 99 END"))
	s.wantUnmarked("an unchecked load", "owner reviewer")
}

// In these statements, @ stands for the transaction's tenant, # for one of that tenant's ids, and ? for such an id or NULL.
// Each is sometimes replaced by a value of another tenant.
var colocatedWrites = []string{
	"INSERT INTO person VALUES (#, @, ?) ON CONFLICT DO NOTHING",
	"INSERT INTO person VALUES (#, @) ON CONFLICT (id) DO UPDATE SET org = excluded.org",
	"INSERT INTO item VALUES (#, @, ?, ?) ON CONFLICT (id) DO UPDATE SET owner = excluded.owner, org = excluded.org",
	"INSERT INTO event VALUES (#, @, #) ON CONFLICT (id) DO UPDATE SET item = excluded.item",
	"INSERT INTO memo VALUES (#, @, ?) ON CONFLICT DO NOTHING",
	"UPDATE person SET org = @ WHERE id = #",
	"UPDATE person SET id = #, org = @ WHERE id = #",
	"UPDATE item SET org = @ WHERE owner = #",
	"UPDATE item SET reviewer = ?, n = n + 1 WHERE reviewer = #",
	"UPDATE event SET org = @ WHERE org = @",
	"UPDATE memo SET org = @ WHERE item = #",
	"MERGE INTO item i USING (VALUES (#)) s (id) ON i.id = s.id WHEN MATCHED THEN UPDATE SET owner = # WHEN NOT MATCHED THEN INSERT VALUES (s.id, @)",
	"WITH d AS (DELETE FROM person WHERE id = # RETURNING id) INSERT INTO person SELECT id, @ FROM d",
	"DELETE FROM person WHERE id = #",
	"DELETE FROM item WHERE reviewer = #",
	"DELETE FROM memo WHERE item = #",
	"SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED",
}

var colocatedQueries = []string{
	"SELECT id, n FROM item WHERE owner = # ORDER BY 1",
	"SELECT id FROM item WHERE reviewer IN (#, #) ORDER BY 1",
	"SELECT id FROM item WHERE reviewer = # ORDER BY 1 FOR UPDATE",
	"SELECT id FROM person WHERE boss = # ORDER BY 1",
	"SELECT id FROM event WHERE org = @ ORDER BY 1",
	"SELECT org, id FROM memo WHERE item = # ORDER BY 1, 2",
	"SELECT i.id, m.id FROM person p JOIN item i ON i.owner = p.id LEFT JOIN memo m ON m.item = i.id WHERE p.id = # ORDER BY 1, 2",
	"SELECT i.id, p.org FROM item i JOIN person p ON p.id = i.owner WHERE i.org = @ ORDER BY 1",
	"SELECT e.id FROM item i JOIN event e ON e.item = i.id WHERE i.owner = # ORDER BY 1",
}

// TestColocatedKeysMatchOrdinaryTables runs the same random statements in two schemas that differ only in their placement. Each
// round has new tables, because the keys lose their marks.
func TestColocatedKeysMatchOrdinaryTables(t *testing.T) {
	testcluster.Run(t, testColocatedKeysMatchOrdinaryTables)
}

func testColocatedKeysMatchOrdinaryTables(t *testing.T) {
	placed := startNode(t, harness.Hash)
	plain := placed.another()
	rng, placeholder, tenant := testrand.New(t), regexp.MustCompile(`[@#?]`), 0
	var history []string
	run := func(choices ...string) (ok bool) {
		sql := placeholder.ReplaceAllStringFunc(choices[rng.IntN(len(choices))], func(mark string) string {
			n := tenant
			if rng.IntN(4) == 0 {
				n = 1 + rng.IntN(3)
			}
			if mark == "?" && rng.IntN(3) == 0 {
				return "NULL"
			} else if mark != "@" {
				n = 10*n + 1 + rng.IntN(3)/2
			}
			return fmt.Sprint(n)
		})
		history = append(history, sql)
		want, wantErr := plain.query(sql)
		got, err := placed.query(sql)
		if got != want || err != nil && !strings.HasPrefix(got, "23") {
			t.Fatalf("got %q (%v), want %q (%v), after:\n%s", got, err, want, wantErr, strings.Join(history, "\n"))
		}
		return err == nil
	}
	for round := range *colocatedRounds {
		placed.inNewSchema(fmt.Sprint("placed", round), colocatedTables+colocatedRows)
		plain.inNewSchema(fmt.Sprint("plain", round), placementClause.ReplaceAllString(colocatedTables, "")+colocatedRows)
		history = nil
		run("SET ssmr.delegation = " + []string{"off", "always"}[round%2])
		for range 8 {
			tenant = 1 + rng.IntN(3)
			run(colocatedWrites...)
			run("BEGIN", "BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ", "BEGIN ISOLATION LEVEL SERIALIZABLE")
			for range 1 + rng.IntN(4) {
				if run("SAVEPOINT s"); !run(colocatedWrites...) || rng.IntN(8) == 0 {
					run("ROLLBACK TO s")
				}
				run(colocatedQueries...)
				run(colocatedQueries...)
			}
			run("COMMIT", "COMMIT", "ROLLBACK")
			run(colocatedQueries...)
			if placed.checkTables(); t.Failed() {
				t.Fatalf("after:\n%s", strings.Join(history, "\n"))
			}
		}
		for _, table := range []string{"person", "item", "event", "memo"} {
			run("SELECT * FROM " + table + " ORDER BY id, org")
		}
	}
}

// TestDelegatedSearchSeesNewParent checks that a delegate gets the transaction's writes if it needs them to find a placement group.
func TestDelegatedSearchSeesNewParent(t *testing.T) {
	testcluster.Run(t, testDelegatedSearchSeesNewParent)
}

func testDelegatedSearchSeesNewParent(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(colocatedTables + colocatedRows)
	for _, sql := range []string{
		"SET ssmr.delegation = always", "SELECT pg_stat_statements_reset()", "BEGIN", "INSERT INTO item VALUES (12, 1)",
		"SELECT id FROM event WHERE item = 12", "SELECT id FROM memo WHERE item = 12", "COMMIT",
	} {
		s.exec(sql)
	}
	if got := s.exec("SELECT query FROM ssmr.crossings WHERE cause = 'search'"); got != "" {
		t.Errorf("these searches crossed partitions, want none: %s", got)
	}
}
