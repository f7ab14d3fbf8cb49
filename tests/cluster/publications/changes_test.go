//go:build integration

package publications

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// placementOptions matches the options of a table that PostgreSQL lacks.
var placementOptions = regexp.MustCompile(` WITH \('?placement[^)]*\)`)

var relationMessages = regexp.MustCompile(`relation [^;]*; `)

func withoutRelations(text string) string { return relationMessages.ReplaceAllString(text, "") }

// testEveryChange compares the messages for transactions that change rows several times, or change the schema in between.
func testEveryChange(t *testing.T, d *databases) {
	for _, delegation := range []string{"off", "always"} {
		d := d.open(t, d.name+"_"+delegation)
		run(t, d.ssmr, "SET ssmr.delegation = "+delegation)
		compareMessages(t, d, "testdata/changes.sql", map[string][]string{
			"all_tables": {"proto_version '1'", "publication_names 'p'", "messages 'true'"},
			"via_root":   {"proto_version '1'", "publication_names 'chosen'"},
			"additions":  {"proto_version '1'", "publication_names 'additions'"},
		})
	}
}

// slotReader creates a temporary slot, and returns a function that reads the stream of publication p since its previous call.
func slotReader(t *testing.T, d *databases) (read func() string) {
	conn := replicationConn(t, d.node(len(d.cluster.Nodes)-1))
	run(t, conn, "CREATE_REPLICATION_SLOT "+d.name+" TEMPORARY LOGICAL pgoutput NOEXPORT_SNAPSHOT")
	var from pglogrepl.LSN
	return func() string {
		t.Helper()
		s := startStream(t, conn, d.name, from)
		defer s.stop()
		text := s.readTo(currentLSN(t, d.ssmr))
		if len(s.ends) > 0 {
			from = s.ends[len(s.ends)-1]
		}
		return withoutRelations(text)
	}
}

// testStatementOrder checks the statements whose rows a subscriber cannot apply in the order of their keys.
func testStatementOrder(t *testing.T, d *databases) {
	checkCases(t, d, `CREATE TABLE u (id int PRIMARY KEY, code int UNIQUE); INSERT INTO u VALUES (1, 1), (2, 2), (3, 3);
		CREATE FUNCTION twice(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 2 * n; END';
		CREATE TABLE f (id int PRIMARY KEY, n int); CREATE UNIQUE INDEX ON f (twice(n)); INSERT INTO f VALUES (1, 1), (2, 2);
		CREATE TABLE slot (id int PRIMARY KEY, hours int4range, EXCLUDE USING gist (hours WITH &&)); INSERT INTO slot VALUES (1, '[0,2)'), (2, '[2,4)');
		CREATE TABLE keyless (n int);
		CREATE TABLE room (id int PRIMARY KEY) WITH (placement = 'hash', 'placement.group' = 'id'); INSERT INTO room VALUES (1), (2);
		CREATE TABLE chair (id int PRIMARY KEY, room int NOT NULL REFERENCES room) WITH ('placement.follow' = 'chair_room_fkey')`, [][2]string{
		{"UPDATE u SET code = code - 1", "update u N(1,0); update u N(2,1); update u N(3,2)"},
		{"UPDATE u SET code = code + 1", "update u N(3,3); update u N(2,2); update u N(1,1)"},
		{"UPDATE u SET id = id + 1", "update u K(3,<n>) N(4,3); update u K(2,<n>) N(3,2); update u K(1,<n>) N(2,1)"},
		{"UPDATE u SET id = id - 1", "update u K(2,<n>) N(1,1); update u K(3,<n>) N(2,2); update u K(4,<n>) N(3,3)"},
		{"UPDATE u SET code = code % 3 + 1", "delete u K(1,<n>); update u N(3,1); update u N(2,3); insert u N(1,2)"},
		{"UPDATE u SET id = 3 - id WHERE id < 3", "delete u K(1,<n>); update u K(2,<n>) N(1,3); insert u N(2,2)"},
		{"UPDATE f SET n = 3 WHERE id = 1; UPDATE f SET n = 1 WHERE id = 2", "update f N(1,3); update f N(2,1)"},
		{"UPDATE f SET n = n + 2", "update f N(1,5); update f N(2,3)"},
		{"UPDATE f SET n = n - 2", "update f N(2,1); update f N(1,3)"},
		{"UPDATE slot SET hours = int4range(lower(hours) + 10, upper(hours) + 10)", "update slot N(1,[10,12)); update slot N(2,[12,14))"},
		{"UPDATE slot SET hours = int4range(lower(hours) + 1, upper(hours) + 1)", "update slot N(2,[13,15)); update slot N(1,[11,13))"},
		{"UPDATE slot SET hours = int4range(24 - lower(hours), 26 - lower(hours))", "delete slot K(1,<n>); update slot N(2,[11,13)); insert slot N(1,[13,15))"},
		{"INSERT INTO keyless VALUES (1); UPDATE keyless SET n = 2", "insert keyless N(1); update keyless O(1) N(2)"},
		{"INSERT INTO chair VALUES (1, 1)", "insert chair N(1,1)"},
		{"MOVE u WHERE true TO PARTITION 3", ""},
		{"ALTER TABLE u SET (placement = 'replicated')", ""},
		{"ALTER TABLE chair RESET ('placement.follow')", ""},
		{"CREATE INDEX ON f (twice(id))", ""},
		{"ALTER TABLE f ADD m serial; ALTER TABLE f SET (placement = 'replicated'); CREATE INDEX ON f (twice(m))", ""},
		{"CREATE TABLE child (id int REFERENCES u)", ""},
		{"ALTER TABLE u SET (placement = 'hash'); INSERT INTO u VALUES (9, 9)", "insert u N(9,9)"},
	})
}

// checkCases runs the first element of each case as a transaction, whose messages must be the second. That is empty if there are
// none, and "error" if the transaction must fail.
func checkCases(t *testing.T, d *databases, setup string, cases [][2]string) {
	t.Helper()
	run(t, d.ssmr, setup+"; CREATE PUBLICATION p FOR ALL TABLES")
	read := slotReader(t, d)
	var want []string
	for _, c := range cases {
		if _, err := try(t, d.ssmr, c[0]); (err != nil) != (c[1] == "error") {
			t.Fatalf("%s: %v", c[0], err)
		} else if err == nil && c[1] != "" {
			want = append(want, c[1]+"; commit")
		}
	}
	wantSameLines(t, "the messages", read(), strings.Join(want, "\n"))
}

// testConcurrentPublication changes a publication while a transaction is open.
func testConcurrentPublication(t *testing.T, d *databases) {
	run(t, d.ssmr, "CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p; CREATE PUBLICATION other")
	read, admin := slotReader(t, d), connect(t, d.node(1))
	const add, drop = "ALTER PUBLICATION p ADD TABLE t", "ALTER PUBLICATION p DROP TABLE t"
	for _, delegation := range []string{"off", "always"} {
		run(t, d.ssmr, "SET ssmr.delegation = "+delegation)
		for _, c := range []struct{ before, concurrent, after, want string }{
			// A subscriber may copy the table before the commit, so it needs the earlier write.
			{"INSERT INTO t VALUES (1)", add, "UPDATE t SET id = 2", "insert t N(2); commit"},
			{"INSERT INTO t VALUES (3); DELETE FROM t WHERE id = 3", drop, "DELETE FROM t", "insert t N(3); delete t K(3); commit"},
			{"SELECT FROM t", add, "INSERT INTO t VALUES (4); DELETE FROM t", "insert t N(4); delete t K(4); commit"},
			{"INSERT INTO t VALUES (5)", drop + "; ALTER PUBLICATION other ADD TABLE t", "SELECT", "insert t N(5); commit"},
			{"UPDATE t SET id = 6", add, "DELETE FROM t", "update t K(5) N(6); delete t K(6); commit"},
			{"SELECT FROM t", drop + "; ALTER PUBLICATION other DROP TABLE t", "INSERT INTO t VALUES (7); DELETE FROM t", ""},
			{"INSERT INTO t VALUES (8); " + add, "SELECT", "DELETE FROM t; " + drop, "delete t K(8); commit"},
		} {
			run(t, d.ssmr, "BEGIN; "+c.before)
			run(t, admin, c.concurrent)
			run(t, d.ssmr, c.after+"; COMMIT")
			wantSameLines(t, fmt.Sprintf("the messages of %+v with delegation %s", c, delegation), read(), c.want)
		}
	}
}

// testPublicationWithinWrite has a trigger publish its table. The INSERT has not collected its rows, so it must fail if the
// change list needs them.
func testPublicationWithinWrite(t *testing.T, d *databases) {
	run(t, d.ssmr, `CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p;
		CREATE FUNCTION publish() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN ALTER PUBLICATION p ADD TABLE t; INSERT INTO t VALUES (0); RETURN NEW; END';
		CREATE TRIGGER early BEFORE INSERT ON t FOR EACH ROW WHEN (NEW.id = 1) EXECUTE FUNCTION publish();
		CREATE TRIGGER late AFTER INSERT ON t FOR EACH ROW WHEN (NEW.id = 2) EXECUTE FUNCTION publish()`)
	read := slotReader(t, d)
	wantError(t, d.ssmr, "INSERT INTO t VALUES (1)", "0A000")
	wantRows(t, d.ssmr, "SELECT (SELECT count(*) FROM t), (SELECT count(*) FROM pg_publication_tables)", "0 0")

	const listed = "SELECT sum(value) FROM ssmr.counters WHERE name = 'change_list_bytes'"
	before := run(t, d.ssmr, listed)
	run(t, d.ssmr, "INSERT INTO t VALUES (2)")
	wantSameLines(t, "the messages", read(), "insert t N(0); commit")
	wantRows(t, d.ssmr, "SELECT ("+listed+") > "+before, "t")
}

// testRepeatedWork checks that a statement that is restarted, and a transaction that is replayed, send their changes once.
func testRepeatedWork(t *testing.T, d *databases) {
	run(t, d.ssmr, `CREATE TABLE outbox (id int PRIMARY KEY); CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0);
		CREATE PUBLICATION p FOR TABLE outbox; CREATE SEQUENCE attempts;
		CREATE FUNCTION announce() RETURNS SETOF int LANGUAGE sql AS $$ INSERT INTO outbox VALUES (1 + 0 * nextval('attempts')) RETURNING id $$`)
	read, other := slotReader(t, d), connect(t, d.node(1))

	// The statement writes the outbox, waits for the counter, and starts again because the counter has changed.
	run(t, other, "BEGIN; UPDATE counter SET n = 1")
	run(t, d.ssmr, "BEGIN; INSERT INTO outbox VALUES (100)")
	result := d.ssmr.Exec(t.Context(), "MERGE INTO counter c USING announce() e (id) ON c.id = e.id WHEN MATCHED THEN UPDATE SET n = c.n + 1")
	watcher := connect(t, d.node(2))
	awaitWaiter(t, watcher)
	run(t, other, "COMMIT")
	if err := result.Close(); err != nil {
		t.Fatal(err)
	}
	run(t, d.ssmr, "DELETE FROM outbox WHERE id = 1; COMMIT")
	wantRows(t, d.ssmr, "SELECT currval('attempts')", "2")
	wantSameLines(t, "the messages after a restart", read(), "insert outbox N(100); insert outbox N(1); delete outbox K(1); commit")

	// The read of the counter becomes invalid, but has the same result in the replay.
	run(t, d.ssmr, "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO outbox VALUES (2); SELECT n > 0 FROM counter; DELETE FROM outbox WHERE id = 2")
	run(t, other, "UPDATE counter SET n = n + 1")
	run(t, d.ssmr, "COMMIT")
	wantSameLines(t, "the messages after a replay", read(), "insert outbox N(2); delete outbox K(2); commit")
}

func awaitWaiter(t *testing.T, conn *pgconn.PgConn) {
	t.Helper()
	poll.Equal(t, "a session waits for a lock", "1", func() (string, error) {
		return try(t, conn, "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'")
	})
}

// testLongChain passes each unique value to the previous row, in a chain that is too long to be sorted.
func testLongChain(t *testing.T, d *databases) {
	const rows = 66000
	run(t, d.ssmr, fmt.Sprintf("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, %d); CREATE PUBLICATION p FOR TABLE t", rows))
	read := slotReader(t, d)
	run(t, d.ssmr, "UPDATE t SET id = id + 1")
	present := make(map[string]bool)
	for id := 1; id <= rows; id++ {
		present[fmt.Sprint(id)] = true
	}
	for _, m := range regexp.MustCompile(`([KN])\((\d+)\)`).FindAllStringSubmatch(read(), -1) {
		if takes := m[1] == "N"; present[m[2]] == takes {
			t.Fatalf("the stream has %s while the presence of that key is %t", m[0], takes)
		}
		present[m[2]] = !present[m[2]]
	}
	for id := 1; id <= rows+1; id++ {
		if present[fmt.Sprint(id)] != (id > 1) {
			t.Fatalf("the presence of key %d is wrong in the end", id)
		}
	}
}

// testManyBookings changes many keys of an exclusion constraint at once. A subscriber must get updates, in an order that it can apply.
func testManyBookings(t *testing.T, d *databases) {
	const rows = 1000
	schema := fmt.Sprintf(`CREATE TABLE booking (id int PRIMARY KEY, hours int4range, EXCLUDE USING gist (hours WITH &&));
		INSERT INTO booking SELECT n * 7 %% %[1]d, int4range(10 * n, 10 * n + 10) FROM generate_series(1, %[1]d) n;`, rows)
	run(t, d.ssmr, schema+"CREATE PUBLICATION p FOR TABLE booking")
	run(t, d.pg, schema)
	read := slotReader(t, d)
	for _, hours := range []string{
		"int4range(lower(hours) + 5, upper(hours) + 5)", "int4range(lower(hours) - 25, upper(hours) - 25)",
		"int4range(lower(hours) + 1, upper(hours))", "CASE WHEN id % 2 = 0 THEN 'empty' ELSE int4range(lower(hours) - 3, upper(hours) + 3) END",
	} {
		run(t, d.ssmr, "UPDATE booking SET hours = "+hours)
		text := read()
		if updates := strings.Count(text, "update "); updates != rows {
			t.Fatalf("setting hours to %s sent %d updates, want %d", hours, updates, rows)
		}
		statements := regexp.MustCompile(`update booking N\((\d+),([^;]*)\);`).ReplaceAllString(text, "UPDATE booking SET hours = '$2' WHERE id = $1;")
		run(t, d.pg, "BEGIN; "+statements)
	}
}

// testLargeRows changes rows of nearly the maximum size. The old and the new one together exceed it.
func testLargeRows(t *testing.T, d *databases) {
	run(t, d.ssmr, "CREATE TABLE t (id int PRIMARY KEY, v text); ALTER TABLE t REPLICA IDENTITY FULL; CREATE PUBLICATION p FOR TABLE t")
	read := slotReader(t, d)
	run(t, d.ssmr, "INSERT INTO t VALUES (1, repeat('a', 8000000)); UPDATE t SET v = repeat('b', 8000000); UPDATE t SET id = 2; DELETE FROM t")
	got := strings.NewReplacer(strings.Repeat("a", 8e6), "A", strings.Repeat("b", 8e6), "B").Replace(read())
	wantSameLines(t, "the messages", got, "insert t N(1,A); update t O(1,A) N(1,B); update t O(1,B) N(2,B); delete t O(2,B); commit")
}
