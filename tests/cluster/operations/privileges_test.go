//go:build cluster

package operations

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// These tests cover the privileges that PostgreSQL has no counterpart for. tests/sql/pgcompare covers the rest.

// roleSession runs statements as different roles on one connection.
type roleSession struct {
	t    *testing.T
	conn *pgx.Conn
	seen strings.Builder
}

func newRoleSession(t *testing.T, node *harness.Node) *roleSession {
	s := &roleSession{t: t}
	s.conn = harness.Connect(t, node, func(c *pgx.ConnConfig) {
		c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { fmt.Fprintln(&s.seen, n.Message, n.Detail) }
	})
	return s
}

// expect runs sql as a role and checks its SQLSTATE; "" means success. It returns all rows, notices and errors as text.
func (s *roleSession) expect(role, code, sql string) string {
	s.t.Helper()
	harness.MustExec(s.t, s.conn, "SET SESSION AUTHORIZATION "+role)
	s.seen.Reset()
	results, err := s.conn.PgConn().Exec(harness.StepContext(s.t), sql).ReadAll()
	for _, r := range results {
		for _, row := range r.Rows {
			fmt.Fprintf(&s.seen, "%s\n", row)
		}
	}
	got := ""
	if e := new(pgconn.PgError); errors.As(err, &e) {
		got = e.Code
		fmt.Fprintln(&s.seen, e.Message, e.Detail, e.Hint, e.Where)
	} else if err != nil {
		s.t.Fatalf("%s: %v", sql, err)
	}
	if got != code {
		s.t.Errorf("%s as %s: SQLSTATE %q, want %q\n%s", sql, role, got, code, &s.seen)
	}
	return s.seen.String()
}

// run executes statements that must succeed.
func (s *roleSession) run(role string, statements ...string) {
	s.t.Helper()
	for _, sql := range statements {
		s.expect(role, "", sql)
	}
}

// hides checks that a superuser sees the text in the result of sql, and that the role does not.
func (s *roleSession) hides(text, role, code, sql string) {
	s.t.Helper()
	if seen := s.expect("postgres", code, sql); !strings.Contains(seen, text) {
		s.t.Errorf("%s does not show %q to a superuser:\n%s", sql, text, seen)
	}
	if seen := s.expect(role, code, sql); strings.Contains(seen, text) {
		s.t.Errorf("%s shows %q to %s:\n%s", sql, text, role, seen)
	}
}

const denied = "42501"

// TestKeysDoNotLeakThroughSideChannels checks the channels other than query results through which a key or a value could reach a role that may
// not read it.
func TestKeysDoNotLeakThroughSideChannels(t *testing.T) {
	testcluster.Run(t, testKeysDoNotLeakThroughSideChannels)
}

func testKeysDoNotLeakThroughSideChannels(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash).Nodes[0]
	s := newRoleSession(t, node)
	s.run("postgres", "CREATE ROLE clerk", "CREATE ROLE reader", "CREATE ROLE watcher IN ROLE pg_monitor",
		"CREATE TABLE t (token text PRIMARY KEY, nick text UNIQUE, n int)", "INSERT INTO t VALUES ('SECRET', 'bob', 1)",
		"GRANT SELECT (nick, n), UPDATE (n), DELETE ON t TO clerk", "GRANT SELECT ON t TO reader")

	t.Log("system columns")
	for _, column := range []string{"ctid", "_partition", "_location_version", "_revision"} {
		s.expect("clerk", denied, "SELECT "+column+" FROM t")
		s.expect("clerk", denied, "UPDATE t SET n = 1 WHERE "+column+" IS NULL")
		s.run("reader", "SELECT "+column+" FROM t")
	}
	s.run("postgres", "GRANT SELECT (ctid) ON t TO clerk")
	s.expect("clerk", denied, "SELECT ctid FROM t")
	s.run("postgres", "GRANT SELECT (token) ON t TO clerk")
	s.run("clerk", "SELECT ctid FROM t")
	s.expect("clerk", denied, "SHOW PLACEMENT HISTORY FOR t WHERE token = 'SECRET'")
	s.run("postgres", "REVOKE SELECT (token) ON t FROM clerk")

	t.Log("EXPLAIN")
	s.run("postgres", "CREATE VIEW nicks AS SELECT nick, n FROM t", "GRANT SELECT ON nicks TO watcher")
	s.hides("SECRET", "clerk", "", "EXPLAIN ANALYZE SELECT n FROM t WHERE nick = 'bob'")
	s.hides("SECRET", "clerk", "", "EXPLAIN ANALYZE UPDATE t SET n = 2 WHERE nick = 'bob'")
	s.hides("SECRET", "watcher", "", "EXPLAIN (ANALYZE, FORMAT JSON) SELECT n FROM nicks WHERE nick = 'bob'")
	s.hides("SECRET", "clerk", "", "DECLARE c CURSOR FOR SELECT n FROM t; FETCH c; EXPLAIN UPDATE t SET n = 3 WHERE CURRENT OF c")
	if seen := s.expect("reader", "", "EXPLAIN ANALYZE SELECT n FROM t WHERE nick = 'bob'"); !strings.Contains(seen, "SECRET") {
		t.Errorf("EXPLAIN hides the key from a role that may read the table:\n%s", seen)
	}
	s.run("postgres", "CREATE TABLE placed (id int PRIMARY KEY, region text) WITH (placement = 'list', 'list.column' = 'region', 'list.map' = 'SECRET:3', 'list.default' = 1)",
		"INSERT INTO placed VALUES (1, 'SECRET')", "ALTER TABLE placed ENABLE ROW LEVEL SECURITY", "GRANT SELECT ON placed TO reader")
	s.hides("artition 3", "reader", "", "EXPLAIN SELECT * FROM placed WHERE id = 1")
	s.hides("Partition IDs: 3", "reader", "", "EXPLAIN SELECT * FROM placed WHERE id = 1")

	t.Log("errors")
	s.run("postgres", "CREATE TABLE child (hidden text PRIMARY KEY, nick text NOT NULL REFERENCES t (nick) ON DELETE SET NULL)", "INSERT INTO child VALUES ('SECRET', 'bob')")
	s.hides("SECRET", "clerk", "23502", "DELETE FROM t")
	s.run("postgres", "CREATE TABLE pair (a text DEFAULT 'SECRET', b int, PRIMARY KEY (a, b))", "GRANT INSERT (b) ON pair TO clerk", "ALTER PARTITION 2 SET (accepting = false)")
	s.hides("SECRET", "clerk", "55000", "INSERT INTO pair (b) SELECT generate_series(1, 100)")
	s.run("postgres", "ALTER PARTITION 2 SET (accepting = true)")

	t.Log("placement policy errors")
	s.run("postgres", "CREATE TABLE fallen (id serial PRIMARY KEY, region text DEFAULT 'x') WITH (placement = 'list', 'list.column' = 'region', 'list.map' = 'x:3', 'list.default' = 1)",
		"GRANT INSERT ON fallen TO clerk", "GRANT USAGE ON fallen_id_seq TO clerk", "ALTER PARTITION 3 SET (accepting = false)")
	s.hides("chose partition 3", "clerk", "", "INSERT INTO fallen DEFAULT VALUES")
	s.hides("chose partition 3", "clerk", "", "SELECT error FROM ssmr.policies")
	s.run("postgres", "ALTER PARTITION 3 SET (accepting = true)")

	t.Log("placement groups")
	const byRegion = " WITH (placement = 'list', 'list.column' = 'region', 'list.map' = 'SECRET:3', 'list.default' = 1, 'placement.group' = 'room', 'placement.group_name' = 'rooms')"
	s.run("postgres", "CREATE TABLE private (room text, region text, PRIMARY KEY (room))"+byRegion, "CREATE TABLE shared (room text, region text, PRIMARY KEY (room))"+byRegion,
		"INSERT INTO private VALUES ('r', 'SECRET')", "GRANT SELECT ON shared TO reader", "GRANT MOVE ON shared, private TO reader")
	s.hides("SECRET", "reader", "", "SHOW PLACEMENT HISTORY FOR shared WHERE room = 'r'")
	s.run("postgres", "REVOKE SELECT ON shared FROM reader", "GRANT SELECT ON private TO reader")
	s.expect("reader", denied, "MOVE GROUP rooms WHERE room LIKE 'a%' TO PARTITION 1")

	t.Log("schema ssmr")
	harness.MustExec(t, harness.Connect(t, node), "BEGIN; SELECT * FROM t FOR UPDATE")
	s.hides("SECRET", "watcher", "", "SELECT * FROM ssmr.locks")
	for !t.Failed() && !strings.Contains(s.expect("postgres", "", "SELECT * FROM private WHERE room = 'r'; SELECT count(*) > 0, 'listed' FROM ssmr.groups"), "[t listed]") {
		// The view lists a group once its commands have been sampled.
	}
	s.hides("SECRET", "watcher", "", "SELECT * FROM ssmr.groups")
	for _, view := range plan.VirtualTables() {
		if view == "tables" { // it shows list.map, which is part of the schema
			continue
		}
		if seen := s.expect("watcher", "", "SELECT * FROM ssmr."+view); strings.Contains(seen, "SECRET") {
			t.Errorf("ssmr.%s shows a value to pg_monitor:\n%s", view, seen)
		}
	}
}

// TestEstimatesIgnoreHiddenValues checks that EXPLAIN's row estimates cannot be used to search for values in hidden rows.
func TestEstimatesIgnoreHiddenValues(t *testing.T) {
	testcluster.Run(t, testEstimatesIgnoreHiddenValues)
}

func testEstimatesIgnoreHiddenValues(t *testing.T) {
	s := newRoleSession(t, testcluster.Start(t, 1).Nodes[0])
	s.run("postgres", "CREATE ROLE reader", "CREATE TABLE t (id int PRIMARY KEY, visible bool, v text)",
		"INSERT INTO t SELECT i, i > 150, CASE WHEN i > 150 THEN 'open' ELSE 'SECRET' END FROM generate_series(1, 200) i", "ANALYZE t",
		"CREATE VIEW inner_view AS SELECT * FROM t", "CREATE VIEW barrier WITH (security_barrier) AS SELECT * FROM inner_view WHERE id > 0",
		"ALTER TABLE t ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON t USING (visible)", "GRANT SELECT ON t, barrier TO reader")
	s.run("postgres", "CREATE TABLE divided (LIKE t) PARTITION BY RANGE (id)", "CREATE TABLE middle PARTITION OF divided DEFAULT PARTITION BY RANGE (id)",
		"CREATE TABLE leaf PARTITION OF middle DEFAULT", "CREATE TABLE parent (LIKE t)", "CREATE TABLE child () INHERITS (parent)",
		"INSERT INTO divided TABLE t", "INSERT INTO child TABLE t", "ANALYZE divided, child")
	for _, table := range []string{"divided", "parent"} {
		s.run("postgres", fmt.Sprintf(`ALTER TABLE %s ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON %[1]s USING (visible);
			CREATE VIEW %[1]s_barrier WITH (security_barrier) AS SELECT * FROM %[1]s WHERE id > 0; GRANT SELECT ON %[1]s, %[1]s_barrier TO reader`, table))
	}
	estimates := func(role, from, condition, guess string) string {
		text := s.expect(role, "", "EXPLAIN SELECT * FROM "+from+" WHERE "+strings.ReplaceAll(condition, "?", guess))
		return fmt.Sprint(regexp.MustCompile(`rows=\d+`).FindAllString(text, -1))
	}
	for _, condition := range []string{"v = '?'", "v >= '?'", "v LIKE '?%'"} {
		if right, wrong := estimates("postgres", "t", condition, "SECRET"), estimates("postgres", "t", condition, "wrong"); right == wrong {
			t.Errorf("%s: a superuser's estimates do not depend on the values: %s", condition, right)
		}
		for _, from := range []string{"t", "barrier", "divided", "divided_barrier", "parent", "parent_barrier"} {
			if right, wrong := estimates("reader", from, condition, "SECRET"), estimates("reader", from, condition, "wrong"); right != wrong {
				t.Errorf("%s in %s: estimates %s for a hidden value, but %s for an absent one", condition, from, right, wrong)
			}
		}
	}
}

// TestMeasurementsIgnoreHiddenValues checks that EXPLAIN ANALYZE does not count the hidden rows that satisfy a condition.
func TestMeasurementsIgnoreHiddenValues(t *testing.T) {
	testcluster.Run(t, testMeasurementsIgnoreHiddenValues)
}

func testMeasurementsIgnoreHiddenValues(t *testing.T) {
	s := newRoleSession(t, testcluster.Start(t, 1).Nodes[0])
	s.run("postgres", "CREATE ROLE reader", "CREATE TABLE t (id int PRIMARY KEY, visible bool, v text)", "INSERT INTO t VALUES (1, false, 'SECRET')",
		"CREATE FUNCTION allows(b bool) RETURNS bool LANGUAGE plpgsql STABLE AS 'BEGIN RETURN b; END'",
		"CREATE VIEW barrier WITH (security_barrier) AS SELECT * FROM t WHERE allows(visible)", "CREATE TABLE simple AS TABLE t",
		"ALTER TABLE t ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON t USING (allows(visible))",
		"ALTER TABLE simple ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON simple USING (visible)", "GRANT ALL ON t, barrier, simple TO reader")
	const explain = "EXPLAIN (ANALYZE, TIMING off, SUMMARY off) "
	for _, sql := range []string{
		explain + "SELECT * FROM t WHERE v = '?'",
		explain + "SELECT (SELECT count(*) FROM t WHERE v = '?')",
		explain + "UPDATE t SET v = '' WHERE v = '?'",
		explain + "SELECT * FROM barrier WHERE v = '?'",
		explain + "DELETE FROM barrier WHERE v = '?'",
		explain + "SELECT * FROM simple WHERE v = '?'",
		"DEALLOCATE ALL; PREPARE guess AS SELECT * FROM t WHERE v = $1; " + explain + "EXECUTE guess('?')",
	} {
		measure := func(guess string) string {
			return strings.ReplaceAll(s.expect("reader", "", strings.ReplaceAll(sql, "?", guess)), guess, "?")
		}
		if right, wrong := measure("SECRET"), measure("SECRES"); right != wrong {
			t.Errorf("%s shows\n%s\nfor a hidden value, but\n%s\nfor an absent one", sql, right, wrong)
		}
	}
	for role, from := range map[string]string{"postgres": "barrier", "reader": "simple"} {
		if plan := s.expect(role, "", explain+"TABLE "+from); !strings.Contains(plan, "actual rows") {
			t.Errorf("%s gets no row counts for %s:\n%s", role, from, plan)
		}
	}
}

// TestRangesUnderRowSecurity checks that a join on a narrow range uses an index even though the values are withheld.
func TestRangesUnderRowSecurity(t *testing.T) { testcluster.Run(t, testRangesUnderRowSecurity) }

func testRangesUnderRowSecurity(t *testing.T) {
	s := newRoleSession(t, testcluster.Start(t, 1).Nodes[0])
	s.run("postgres", "CREATE ROLE reader", "CREATE TABLE head (id int PRIMARY KEY, day int)", "CREATE TABLE line (id int PRIMARY KEY, head int)",
		"CREATE INDEX line_head ON line (head)", "INSERT INTO head SELECT i, i FROM generate_series(1, 20000) i", "INSERT INTO line TABLE head", "ANALYZE head, line",
		"ALTER TABLE head ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON head USING (true)", "GRANT SELECT ON head, line TO reader")
	for _, condition := range []string{"day BETWEEN 10 AND 30", "10 < day AND day < 30"} {
		if plan := s.expect("reader", "", "EXPLAIN SELECT * FROM head JOIN line ON line.head = head.id WHERE "+condition); !strings.Contains(plan, "line_head") {
			t.Errorf("%s: the join does not use the index:\n%s", condition, plan)
		}
	}
}

// TestJoiningPlacementGroups tries every way for a table to get into the placement groups of another role's table.
func TestJoiningPlacementGroups(t *testing.T) { testcluster.Run(t, testJoiningPlacementGroups) }

func testJoiningPlacementGroups(t *testing.T) {
	s := newRoleSession(t, testcluster.Start(t, 1).Nodes[0])
	const (
		columns = " (room text PRIMARY KEY)"
		grouped = "placement = 'least_loaded', 'placement.group' = 'room'"
		joining = "(" + grouped + ", 'placement.group_name' = 'message')"
	)
	s.run("postgres", "CREATE ROLE victim", "CREATE ROLE mallory", "GRANT CREATE ON SCHEMA public TO victim, mallory", "CREATE SCHEMA own AUTHORIZATION mallory")
	s.run("victim", "CREATE TABLE message"+columns+" WITH ("+grouped+")", "CREATE TABLE member"+columns+" WITH "+joining,
		"INSERT INTO message VALUES ('r')", "GRANT SELECT, INSERT, UPDATE, DELETE, REFERENCES ON message, member TO mallory")
	s.run("mallory", "CREATE TABLE plain"+columns, "CREATE TABLE regrouped"+columns+" WITH ("+grouped+")",
		"CREATE TABLE own.leech"+columns+" WITH "+joining, "CREATE TEMPORARY TABLE fleeting"+columns+" WITH "+joining) // group names are per schema
	routes := []string{
		"CREATE TABLE created" + columns + " WITH " + joining,
		"CREATE TABLE copied (LIKE message INCLUDING ALL) WITH " + joining,
		"SELECT 1; CREATE TABLE in_transaction" + columns + " WITH " + joining,
		"ALTER TABLE plain SET " + joining,
		"ALTER TABLE regrouped SET ('placement.group_name' = 'message')",
	}
	for _, grant := range []string{"SELECT 1", "GRANT MOVE ON message TO mallory"} { // one of the two tables is not enough
		s.run("victim", grant)
		for _, sql := range routes {
			s.expect("mallory", denied, sql)
		}
	}
	s.expect("mallory", "42710", "ALTER TABLE own.leech SET SCHEMA public")
	s.run("victim", "MOVE GROUP public.message WHERE room = 'r' TO PARTITION 3")
	s.run("victim", "GRANT MOVE ON member TO mallory")
	s.run("mallory", routes...)

	// A table does not join another role's groups merely because it has their name, even if its owner is a superuser.
	s.run("mallory", "CREATE TABLE squatter"+columns+" WITH ("+grouped+", 'placement.group_name' = 'orders')", "GRANT MOVE ON squatter TO PUBLIC")
	for _, role := range []string{"victim", "postgres"} {
		s.expect(role, "42710", "CREATE TABLE orders"+columns+" WITH ("+grouped+")")
	}
	s.run("victim", "CREATE TABLE orders"+columns+" WITH ("+grouped+", 'placement.group_name' = 'my orders')")
}

// TestPrivilegesOfPlacementStatements checks the statements, views and functions that only ssmr has.
func TestPrivilegesOfPlacementStatements(t *testing.T) {
	testcluster.Run(t, testPrivilegesOfPlacementStatements)
}

func testPrivilegesOfPlacementStatements(t *testing.T) {
	s := newRoleSession(t, testcluster.Start(t, 1).Nodes[0])
	roles := []string{"visitor", "editor", "mover", "holder", "watcher", "admin", "stranger"}
	for _, role := range roles {
		s.run("postgres", "CREATE ROLE "+role)
	}
	s.run("postgres", "GRANT pg_monitor TO watcher", "GRANT ssmr_admin TO admin", "CREATE SCHEMA s AUTHORIZATION holder", "GRANT USAGE ON SCHEMA s TO visitor, editor, mover, watcher, admin")
	s.run("holder", "CREATE TABLE s.t (id int PRIMARY KEY) WITH (placement = 'least_loaded')", "INSERT INTO s.t VALUES (1)",
		"CREATE TABLE s.g (id int PRIMARY KEY) WITH (placement = 'least_loaded', 'placement.group' = 'id')", "INSERT INTO s.g VALUES (1)",
		"GRANT SELECT, INSERT, UPDATE, DELETE ON s.t, s.g TO editor", "GRANT MOVE ON s.t, s.g TO mover", "GRANT ALL ON s.t, s.g TO stranger") // no USAGE on the schema
	for _, tt := range []struct{ sql, allowed string }{
		{"MOVE s.t WHERE true TO PARTITION 2", "mover holder admin"},
		{"MOVE s.t TO POLICY", "mover holder admin"},
		{"EXPLAIN MOVE s.t TO POLICY", "mover holder admin"},
		{"MOVE s.t WHERE id = 1 TO PARTITION 3", "holder"},
		{"MOVE s.t WHERE _partition = 3 TO PARTITION 1", "holder"},
		{"MOVE GROUP s.g WHERE true TO PARTITION 2", "mover holder admin"},
		{"MOVE GROUP s.g WHERE id = 1 TO PARTITION 3", "holder"},
		{"SHOW PLACEMENT HISTORY FOR s.t WHERE id = 1", "editor holder"},
		{"ALTER TABLE s.t SET (move_limit = 5)", "holder"},
		{"SELECT ssmr.check_table('s.t')", "holder"},
		{"ALTER PARTITION 1 SET (labels = 'disk=ssd')", "admin"},
		{"DROP PLACEMENT POLICY IF EXISTS missing", "admin"},
		{"SELECT * FROM ssmr.locks", "watcher"},
		{"SELECT * FROM ssmr.groups", "watcher"},
		{"SELECT * FROM ssmr.replicas", "watcher"},
	} {
		for _, role := range roles {
			code := denied
			if strings.Contains(tt.allowed, role) {
				code = ""
			}
			s.expect(role, code, tt.sql)
		}
	}
}
