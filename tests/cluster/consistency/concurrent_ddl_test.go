//go:build cluster

package consistency

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestOvertakenSchemaChange checks that a schema change which waited for a table lock is validated against the DDL
// that committed during the wait.
func TestOvertakenSchemaChange(t *testing.T) { testcluster.Run(t, testOvertakenSchemaChange) }

func testOvertakenSchemaChange(t *testing.T) {
	node := testcluster.Start(t, 1).Nodes[0]
	holder, changer := harness.Connect(t, node), harness.Connect(t, node)
	const (
		relabel = "ALTER TYPE e RENAME VALUE 'a' TO 'c'"
		policy  = "CREATE POLICY p ON u USING (id IN (SELECT a FROM t))"
	)
	for _, test := range []struct{ change, meanwhile, code string }{
		{"ALTER TABLE t ADD x e DEFAULT 'a'", relabel, "22P02"},
		{"ALTER TABLE t ALTER a TYPE e USING 'a'", relabel, "22P02"},
		{"CREATE TABLE w (id int REFERENCES t, x e DEFAULT 'a')", relabel, "22P02"},
		{"ALTER TABLE t ALTER b TYPE other", "ALTER DOMAIN other ADD CHECK (VALUE < 0)", "23514"},
		{"ALTER TABLE t ALTER a SET DEFAULT nextval('s'::regclass)", "DROP SEQUENCE s", "42P01"},
		{"ALTER TABLE t ALTER a TYPE bigint", "CREATE VIEW v AS SELECT a FROM t", "0A000"},
		{"ALTER TABLE t ALTER id TYPE text", "CREATE VIEW v AS SELECT id FROM t", "0A000"},
		{"ALTER TABLE t DROP id", "CREATE VIEW v AS SELECT id FROM t", "2BP01"},
		{"ALTER TABLE t DROP CONSTRAINT t_pkey", "CREATE VIEW v AS SELECT a FROM t GROUP BY id", "2BP01"},
		{"ALTER TABLE t DROP a", policy, "2BP01"},
		{"ALTER TABLE t ALTER a TYPE text", policy, "0A000"},
		{"ALTER TABLE t ALTER a SET DEFAULT 1 + nextval('s')", "DROP SEQUENCE s", "42P01"},
		{"CREATE TABLE w (id int REFERENCES t, x regclass DEFAULT 'u')", "DROP TABLE u", "42P01"},
		{"CREATE POLICY p ON t USING (a IN (SELECT id FROM u))", "DROP TABLE u", "42P01"},
		{"CREATE POLICY p ON t USING (a IN (SELECT u.id FROM u))", "ALTER TABLE u DROP id", "42703"},
		{"DROP TABLE t", policy, "2BP01"},
		{"DROP TABLE t", "ALTER TABLE u ADD x regclass DEFAULT 't'", "2BP01"},
	} {
		for _, begin := range []string{"", "BEGIN"} {
			harness.MustExec(t, holder, `DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE DOMAIN d int; CREATE DOMAIN other int; CREATE SEQUENCE s;
				CREATE TYPE e AS ENUM ('a'); CREATE TABLE t (id int PRIMARY KEY, a int, b d); CREATE TABLE u (id int); INSERT INTO t VALUES (1, 1, 1)`)
			harness.MustExec(t, holder, "BEGIN; LOCK t IN ROW EXCLUSIVE MODE")
			harness.MustExec(t, changer, begin)
			done := waiting(t, node, changer, test.change, "SELECT count(*) "+claims+"'t'")
			harness.MustExec(t, holder, test.meanwhile+"; COMMIT")
			if err := <-done; harness.SQLState(err) != test.code {
				t.Errorf("%s %s behind %s: %v, want %s", begin, test.change, test.meanwhile, err, test.code)
			}
			harness.MustExec(t, changer, "ROLLBACK")
		}
	}
}

// TestConcurrentTypeChangesOfForeignKey checks that two concurrent ALTER TABLE statements cannot give the two sides of a foreign key
// incompatible types.
func TestConcurrentTypeChangesOfForeignKey(t *testing.T) {
	testcluster.Run(t, testConcurrentTypeChangesOfForeignKey)
}

func testConcurrentTypeChangesOfForeignKey(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash).Nodes[0]
	holder, changer := harness.Connect(t, node), harness.Connect(t, node)
	changes := map[string]string{"parent": "ALTER TABLE parent ALTER id TYPE int", "child": "ALTER TABLE child ALTER id TYPE numeric"}
	for held, other := range map[string]string{"parent": "child", "child": "parent"} {
		harness.MustExec(t, holder, "DROP TABLE IF EXISTS child, parent; CREATE TABLE parent (id numeric UNIQUE); CREATE TABLE child (id int REFERENCES parent (id))")
		harness.MustExec(t, holder, "BEGIN; SELECT FROM parent, child")
		done := waiting(t, node, changer, changes[held], "SELECT count(*) FROM ssmr.locks WHERE mode = 'ACCESS EXCLUSIVE' AND NOT granted")
		_, err := holder.Exec(t.Context(), changes[other])
		harness.MustExec(t, holder, "COMMIT")
		if a, b := harness.SQLState(err), harness.SQLState(<-done); (a == "") == (b == "") {
			t.Errorf("%s waits: the errors are %q and %q, and one of the two must fail", held, a, b)
		}
	}
}

// TestBuildCancelledAtItsStart checks that CREATE INDEX leaves no index behind if it is cancelled while the oracle
// is adding the index to the catalog.
func TestBuildCancelledAtItsStart(t *testing.T) { testcluster.Run(t, testBuildCancelledAtItsStart) }

func testBuildCancelledAtItsStart(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash).Nodes[0]
	c, other := harness.Connect(t, node), harness.Connect(t, node)
	harness.MustExec(t, c, "CREATE TABLE t (id int PRIMARY KEY, a int); INSERT INTO t VALUES (1, 1)")
	node.SetDisk("slow 2ms") // some timeout expires during each step
	for limit := 1; limit <= 20; limit++ {
		for _, kind := range []string{"", "UNIQUE"} {
			harness.MustExec(t, other, "DROP INDEX IF EXISTS x")
			harness.MustExec(t, c, fmt.Sprint("SET statement_timeout = ", limit))
			began := time.Now()
			_, err := c.Exec(t.Context(), "CREATE "+kind+" INDEX x ON t (a)")
			if slow := time.Since(began) > time.Second; err != nil && !slow && // the outcome is unknown if the oracle is slow
				(harness.SQLState(err) != "57014" || count(t, node, "SELECT count(*) FROM pg_class WHERE relname = 'x'") > 0) {
				t.Fatalf("%s index, after %d ms: %v, or the index exists", kind, limit, err)
			}
			c = harness.Connect(t, node)
		}
	}
}

// TestCopyDuringSchemaChange checks that indexes and constraints created while COPY waits for client data apply to
// all the copied rows.
func TestCopyDuringSchemaChange(t *testing.T) { testcluster.Run(t, testCopyDuringSchemaChange) }

func testCopyDuringSchemaChange(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash).Nodes[0]
	copier, changer := harness.Connect(t, node), harness.Connect(t, node)
	const half = 1000
	for change, code := range map[string]string{
		"CREATE INDEX ON t (a)":                          "",
		"CREATE UNIQUE INDEX ON t (a)":                   "",
		"CREATE UNIQUE INDEX ON t ((a % 1500))":          "23505",
		"ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES t": "23503",
		"ALTER TABLE t ADD CHECK (a <> 1 OR id <> 0)":    "23514",
	} {
		harness.MustExec(t, changer, "DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, a int)")
		r, w := io.Pipe()
		copied := make(chan error, 1)
		go func() {
			err := harness.CopyFrom(t.Context(), copier.PgConn(), r, "COPY t FROM STDIN")
			r.Close()
			copied <- err
		}()
		send := func(first int) {
			var rows strings.Builder
			for id := first; id < first+half; id++ {
				fmt.Fprintf(&rows, "%d\t%d\n", id, id+1)
			}
			_, _ = io.WriteString(w, rows.String()) // COPY itself reports any error
		}
		send(0)
		poll.Until(t, "COPY has begun", func() bool {
			return count(t, node, "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'COPY%'") > 0
		})
		done := waiting(t, node, changer, change, "SELECT count(*) "+claims+"'t'")
		send(half)
		w.Close()
		if a, b := harness.SQLState(<-copied), harness.SQLState(<-done); a+b != code {
			t.Errorf("%s: the errors are %q and %q, want %q", change, a, b, code)
		}
		wantConsistent(t, changer, "t")
	}
}

// TestSchemaChangeWaitCycle checks that a schema change does not hang if it blocks a transaction that it is itself waiting
// for. It must either yield or report a deadlock.
func TestSchemaChangeWaitCycle(t *testing.T) {
	for i, test := range []struct{ first, between, change, code string }{
		// For its foreign keys, the INSERT has locked a row of t, which it does not mention, and waits for a row of
		// u.
		{"SELECT FROM u FOR UPDATE", "INSERT INTO child VALUES (1, 1)", "ALTER TABLE t ADD more int", ""},
		{"SELECT FROM u FOR UPDATE", "INSERT INTO child VALUES (1, 1)", "BEGIN; ALTER TABLE t ADD more int", ""},
		{"CREATE TABLE z ()", "", "ALTER TABLE t RENAME TO z", "40P01"},
		{"CREATE TABLE z ()", "", "CREATE TABLE z (id int REFERENCES t)", "40P01"},
	} {
		t.Run(test.change, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				node := testcluster.Start(t, 1).Nodes[0]
				schema := fmt.Sprint("s", i)
				connect := func() *pgx.Conn {
					c := harness.Connect(t, node)
					harness.MustExec(t, c, "SET statement_timeout = '30s'; SET search_path = "+schema)
					return c
				}
				holder, writer, changer := connect(), connect(), connect()
				harness.MustExec(t, holder, "CREATE SCHEMA "+schema+`; CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY);
					CREATE TABLE child (t int REFERENCES t, u int REFERENCES u); INSERT INTO t VALUES (1); INSERT INTO u VALUES (1)`)
				harness.MustExec(t, holder, "BEGIN; "+test.first)
				waits := "SELECT count(*) FROM ssmr.locks WHERE (NOT granted OR mode IN ('ACCESS EXCLUSIVE', 'SHARE ROW EXCLUSIVE')) AND schema = '" + schema + "' AND table_name = "
				written := waiting(t, node, writer, test.between, waits+"'u'")
				changed := waiting(t, node, changer, test.change, waits+"'t'")
				_, err := holder.Exec(t.Context(), "DELETE FROM t WHERE id = 0")
				harness.MustExec(t, holder, "ROLLBACK")
				if a, b, c := harness.SQLState(err), harness.SQLState(<-written), harness.SQLState(<-changed); b != "" || a+c != "" && a+c != test.code {
					t.Errorf("the errors are %q, %q and %q", a, b, c)
				}
			})
		})
	}
}

// TestSchemaChangeRestartsAtCommit checks that an autocommit DDL statement is restarted if another session changes the schema
// before it commits.
func TestSchemaChangeRestartsAtCommit(t *testing.T) {
	testcluster.Run(t, testSchemaChangeRestartsAtCommit)
}

func testSchemaChangeRestartsAtCommit(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash).Nodes[0]
	harness.MustExec(t, harness.Connect(t, node), "CREATE TABLE parent (id int PRIMARY KEY); CREATE TYPE e AS ENUM ('0')")
	node.SetDisk("slow 3ms") // the statements overlap
	var running sync.WaitGroup
	for _, format := range []string{"CREATE TABLE t%d_%d (id int REFERENCES parent)", "ALTER TYPE e RENAME VALUE '%d' TO '%d'"} {
		c := harness.Connect(t, node)
		running.Go(func() {
			for i := range 40 {
				if _, err := c.Exec(t.Context(), fmt.Sprintf(format, i, i+1)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
}
