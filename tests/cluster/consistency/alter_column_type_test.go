//go:build cluster

package consistency

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// claims is a query fragment that selects the schema changes waiting for a table lock. The caller appends the table
// name.
const claims = "FROM ssmr.locks WHERE partition IS NULL AND NOT granted AND table_name = "

// waiting starts sql in the background. It returns once query yields a positive count or the statement has
// finished. The channel receives the statement's error.
func waiting(t *testing.T, node *harness.Node, c *pgx.Conn, sql, query string) <-chan error {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		_, err := c.Exec(t.Context(), sql)
		done <- err
	}()
	poll.Until(t, sql+" waits", func() bool {
		return len(done) > 0 || count(t, node, query) > 0
	})
	return done
}

// wantConsistent fails the test if the indexes or foreign keys of a table are inconsistent with its rows.
func wantConsistent(t *testing.T, c *pgx.Conn, table string) {
	t.Helper()
	var found string
	if err := c.QueryRow(t.Context(), "SELECT coalesce(min(c::text), '') FROM ssmr.check_table('"+table+"') c").Scan(&found); err != nil || found != "" {
		t.Errorf("%s: %s %v", table, found, err)
	}
}

// TestRestartedTypeChangeAppliesUsingOnce checks that a restarted ALTER TABLE applies its USING expressions only once. The
// statement rewrites the rows, waits for the table on the other side of a foreign key, and is then restarted.
func TestRestartedTypeChangeAppliesUsingOnce(t *testing.T) {
	testcluster.Run(t, testRestartedTypeChangeAppliesUsingOnce)
}

func testRestartedTypeChangeAppliesUsingOnce(t *testing.T) {
	node := testcluster.Start(t, 1).Nodes[0]
	holder, changer := harness.Connect(t, node), harness.Connect(t, node)
	for _, level := range []string{"SERIALIZABLE", "READ COMMITTED"} {
		for changed, held := range map[string]string{"parent": "child", "child": "parent"} {
			harness.MustExec(t, holder, `DROP TABLE IF EXISTS child, parent; CREATE TABLE parent (n int UNIQUE); CREATE TABLE child (n int REFERENCES parent (n));
				INSERT INTO parent VALUES (-1), (1); INSERT INTO child VALUES (1)`)
			harness.MustExec(t, holder, "BEGIN; ALTER TABLE "+held+" ADD more int")
			harness.MustExec(t, changer, "BEGIN ISOLATION LEVEL "+level)
			harness.MustExec(t, changer, "ALTER TABLE "+changed+" ADD was int DEFAULT 1")
			done := waiting(t, node, changer, "ALTER TABLE "+changed+" ALTER n TYPE int USING -n, ALTER was TYPE int USING was + 1", "SELECT count(*) FROM ssmr.locks WHERE mode = 'FOR NO KEY UPDATE'")
			harness.MustExec(t, holder, "COMMIT")
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			harness.MustExec(t, changer, "COMMIT")
			if was := count(t, node, "SELECT max(was) FROM "+changed); was != 2 {
				t.Errorf("%s, %s: 1 + 1 is %d", level, changed, was)
			}
		}
	}
}

// TestValidateDuringParentTypeChange checks that VALIDATE CONSTRAINT does not rely on parent keys that a concurrent
// ALTER TABLE has rewritten since they were read.
func TestValidateDuringParentTypeChange(t *testing.T) {
	testcluster.Run(t, testValidateDuringParentTypeChange)
}

func testValidateDuringParentTypeChange(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash).Nodes[0]
	reader, validator, changer := harness.Connect(t, node), harness.Connect(t, node), harness.Connect(t, node)
	harness.MustExec(t, reader, `CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int); INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1);
		ALTER TABLE child ADD CONSTRAINT k FOREIGN KEY (id) REFERENCES parent NOT VALID`)
	harness.MustExec(t, reader, "BEGIN; LOCK child IN SHARE UPDATE EXCLUSIVE MODE")
	validated := waiting(t, node, validator, "ALTER TABLE child VALIDATE CONSTRAINT k", "SELECT count(*) "+claims+"'child'")
	changed := waiting(t, node, changer, "ALTER TABLE parent ALTER id TYPE int USING id + 1", "SELECT count(*) - 1 "+claims+"'child'")
	harness.MustExec(t, reader, "COMMIT")
	if a, b := harness.SQLState(<-validated), harness.SQLState(<-changed); a+b != "23503" {
		t.Errorf("the errors are %q and %q: one of the two must fail", a, b)
	}
	wantConsistent(t, reader, "child")
}

// TestForeignKeyAfterParentTypeChange checks that a new foreign key is validated against the parent's column types as
// they are after the statement has locked the parent.
func TestForeignKeyAfterParentTypeChange(t *testing.T) {
	testcluster.Run(t, testForeignKeyAfterParentTypeChange)
}

func testForeignKeyAfterParentTypeChange(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash).Nodes[0]
	changer, adder := harness.Connect(t, node), harness.Connect(t, node)
	for _, sql := range []string{
		"ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES parent",
		"CREATE TABLE other (id int REFERENCES parent)",
		"BEGIN; ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES parent NOT VALID",
	} {
		harness.MustExec(t, changer, "DROP TABLE IF EXISTS other, child, parent; CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int)")
		harness.MustExec(t, changer, "BEGIN; DELETE FROM parent")
		added := waiting(t, node, adder, sql, "SELECT count(*) "+claims+"'parent'")
		harness.MustExec(t, changer, "ALTER TABLE parent ALTER id TYPE text; COMMIT")
		if err := <-added; harness.SQLState(err) != "42804" {
			t.Errorf("%s: %v, want 42804", sql, err)
		}
		harness.MustExec(t, adder, "ROLLBACK")
	}
}

// TestTypeChangeReevaluatesExpressions checks that expression indexes, partial indexes and CHECK constraints are reevaluated
// after a column type change, because the same values can produce different results in the new type.
func TestTypeChangeReevaluatesExpressions(t *testing.T) {
	testcluster.Run(t, testTypeChangeReevaluatesExpressions)
}

func testTypeChangeReevaluatesExpressions(t *testing.T) {
	node := testcluster.Start(t, 1).Nodes[0]
	c := harness.Connect(t, node)
	for _, test := range []struct{ before, change, code string }{
		{"CREATE UNIQUE INDEX ON item (to_hex(n))", "ALTER TABLE item ALTER n TYPE bigint", ""},
		{"CREATE UNIQUE INDEX ON item (id) WHERE length(to_hex(n)) = 8", "ALTER TABLE item ALTER n TYPE bigint", ""},
		{"CREATE INDEX ON item (to_hex(n)) WITH (scope = 'global')", "ALTER TABLE item ALTER n TYPE bigint", ""},
		{"ALTER TABLE item ADD CHECK (length(to_hex(n)) = 8)", "ALTER TABLE item ALTER n TYPE bigint", "23514"},
		{"CREATE INDEX ON item ((n * n))", "ALTER TABLE item ALTER n TYPE bigint", ""},
		{"CREATE INDEX ON item ((f * f))", "ALTER TABLE item ALTER f TYPE float8", ""},
		{"CREATE INDEX ON item (id) WHERE f * f > 0.0100000005", "ALTER TABLE item ALTER f TYPE float8", ""},
	} {
		t.Log(test.before)
		harness.MustExec(t, c, "DROP TABLE IF EXISTS item; CREATE TABLE item (id int PRIMARY KEY, n int, f real); INSERT INTO item VALUES (1, -100000, 0.1)")
		built := func() bool { return count(t, node, "SELECT count(*) FROM ssmr.jobs") == 0 }
		harness.MustExec(t, c, test.before)
		poll.Until(t, "all indexes are built", built)
		if _, err := c.Exec(t.Context(), test.change); harness.SQLState(err) != test.code {
			t.Errorf("%v, want %q", err, test.code)
		}
		poll.Until(t, "all indexes are rebuilt", built)
		wantConsistent(t, c, "item")
	}
}

// TestCanceledTypeChangeKeepsIndex checks that cancelling a column type change does not drop a global index that it
// was rebuilding. It needs a real process, because the rebuild takes no virtual time.
func TestCanceledTypeChangeKeepsIndex(t *testing.T) {
	node := harness.Start(t, 1).Nodes[0]
	c := harness.Connect(t, node)
	harness.MustExec(t, c, "CREATE TABLE item (id int PRIMARY KEY, n int); CREATE INDEX next ON item ((n + 1)) WITH (scope = 'global')")
	harness.MustExec(t, c, "INSERT INTO item SELECT n, n FROM generate_series(1, 20000) AS n")
	done := waiting(t, node, c, "ALTER TABLE item ALTER n TYPE bigint", "SELECT count(pid) FROM ssmr.jobs WHERE phase = 'building'")
	count(t, node, fmt.Sprintf("SELECT pg_cancel_backend(%d)::int", c.PgConn().PID()))
	err := <-done
	poll.Until(t, "all builds are finished or rolled back", func() bool { return count(t, node, "SELECT count(*) FROM ssmr.jobs") == 0 })
	if count(t, node, "SELECT count(*) FROM pg_class WHERE relname = 'next'") != 1 {
		t.Errorf("the index is gone after the statement returned %v", err)
	}
}
