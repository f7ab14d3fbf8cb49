package planner

import (
	"fmt"
	"strings"
	"testing"
	"time"

	budget "github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestTriggersTakeEffectOnce makes a commit fail with a conflict, so that the statement is restarted or the transaction is
// replayed. The triggers of each timing and level must leave one row each.
func TestTriggersTakeEffectOnce(t *testing.T) {
	const update = "UPDATE t SET n = n + 1 WHERE id = 1"
	for name, c := range map[string]struct{ query, want string }{
		"restart":          {update, "UPDATE 1\n"},
		"replay":           {"BEGIN; " + update + "; COMMIT", "BEGIN\nUPDATE 1\nCOMMIT\n"},
		"after a rollback": {"BEGIN; SAVEPOINT s; " + update + "; ROLLBACK TO s; " + update + "; COMMIT", "BEGIN\nSAVEPOINT\nUPDATE 1\nROLLBACK\nUPDATE 1\nCOMMIT\n"},
		"cascade":          {"DELETE FROM parent", "DELETE 1\n"},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			w := memcluster.NewDistributed(t, 3)
			main, other := connect(t, newBackend(t, w, serializable), nil), connect(t, newBackend(t, w, serializable), nil)
			other.do(t, `CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1);
				CREATE TABLE t (id int PRIMARY KEY, n int, parent int REFERENCES parent ON DELETE SET NULL); INSERT INTO t VALUES (1, 0, 1);
				CREATE TABLE busy (id int PRIMARY KEY, n int); INSERT INTO busy VALUES (1, 0);
				CREATE TABLE fired (name text, seen int);
				CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
					BEGIN INSERT INTO fired SELECT TG_NAME, n FROM busy WHERE id = 1; RETURN NEW; END $$;
				CREATE TRIGGER a BEFORE UPDATE ON t EXECUTE FUNCTION note();
				CREATE TRIGGER b BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION note();
				CREATE TRIGGER c AFTER UPDATE ON t FOR EACH ROW EXECUTE FUNCTION note();
				CREATE TRIGGER d AFTER UPDATE ON t REFERENCING NEW TABLE changed EXECUTE FUNCTION note();
				CREATE CONSTRAINT TRIGGER e AFTER UPDATE ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()`)
			happened := interfere(t, w, other, "transact", 0, "UPDATE busy SET n = 7")
			_ = main.query(t.Context(), c.query)
			if got := main.take(); got != c.want || !*happened {
				t.Errorf("conflict: %v, output:\n%s", *happened, got)
			}
			_ = main.query(t.Context(), "SELECT string_agg(name || seen, ' ' ORDER BY name) FROM fired")
			if got := main.take(); !strings.Contains(got, "\na7 b7 c7 d7 e7\n") {
				t.Errorf("afterwards: %s", got)
			}
		})
	}
}

// TestLargeInsertWithTriggers inserts more rows than fit into a transaction's memory, with each kind of trigger.
func TestLargeInsertWithTriggers(t *testing.T) { bubble.Test(t, testLargeInsertWithTriggers) }

func testLargeInsertWithTriggers(t *testing.T) {
	disk, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ trigger, body, check string }{
		{trigger: "BEFORE INSERT ON t FOR EACH ROW", body: "NEW.id := -NEW.id", check: "SELECT min(id) = -3000 AND count(*) = 3001 FROM t"},
		{trigger: "BEFORE INSERT ON t", body: "DELETE FROM t", check: "SELECT count(*) = 3000 FROM t"},
		{trigger: "AFTER INSERT ON t", body: "INSERT INTO parent VALUES (2)", check: "SELECT count(*) = 2 FROM parent"},
		{trigger: "BEFORE INSERT ON t FOR EACH ROW", body: "PERFORM FROM parent WHERE false", check: "SELECT count(*) = 3001 FROM t"},
		{trigger: "AFTER INSERT ON t FOR EACH ROW", body: "INSERT INTO parent VALUES (-NEW.id)", check: "SELECT count(*) = 3001 FROM parent"},
		{trigger: "AFTER INSERT ON t REFERENCING NEW TABLE added", body: "INSERT INTO parent SELECT count(*) FROM added", check: "SELECT max(id) = 3000 FROM parent"},
	} {
		w := memcluster.NewDistributed(t, 2)
		x, err := execute.New(execute.Config{TransactionBytes: 2 << 20}, w.Dependencies())
		if err != nil {
			t.Fatal(err)
		}
		b, err := New(Config{Disk: disk, DefaultPlacement: w.DefaultPlacement}, Dependencies{Executor: x, Catalog: w, Policies: w})
		if err != nil {
			t.Fatal(err)
		}
		s := connect(t, b, nil)
		s.do(t, "CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE t (id int PRIMARY KEY, s text, parent int DEFAULT 1 REFERENCES parent)")
		s.do(t, "INSERT INTO parent VALUES (1); INSERT INTO t VALUES (5000)")
		s.do(t, fmt.Sprintf("CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN %s; RETURN NEW; END'; CREATE TRIGGER g %s EXECUTE FUNCTION f()", c.body, c.trigger))
		err = s.query(t.Context(), "INSERT INTO t SELECT g, repeat('x', 1000) FROM generate_series(1, 3000) g")
		if s.take(); err != nil || s.query(t.Context(), c.check) != nil || !strings.Contains(s.take(), "\nt\n") {
			t.Errorf("%s: got %v, or not %s", c.trigger, err, c.check)
		}
		s.s.Close()
	}
}

// TestTriggerEventsAreCharged queues more events than the session has memory for, although the rows are small.
func TestTriggerEventsAreCharged(t *testing.T) {
	account, r := budget.New(budget.Config{Bytes: 8 << 20, Timeout: time.Millisecond}).Open(), &recorder{}
	s, err := newBackend(t, memcluster.New(t, 1), Config{}).Open(t.Context(), session.Startup{User: "postgres", Database: "test", Client: r, Memory: account})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	r.format = s.Format
	c := &client{r: r, s: s}
	c.do(t, "CREATE TABLE t (id int PRIMARY KEY); CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'")
	for i := range 30 {
		c.do(t, fmt.Sprintf("CREATE CONSTRAINT TRIGGER g%d AFTER INSERT OR UPDATE ON t DEFERRABLE FOR EACH ROW EXECUTE FUNCTION f()", i))
	}
	c.do(t, "INSERT INTO t SELECT generate_series(1, 100)")
	before := account.Held()
	for _, sql := range []string{
		"INSERT INTO t SELECT generate_series(101, 1100)",
		"SET CONSTRAINTS ALL DEFERRED;" + strings.Repeat("UPDATE t SET id = id;", 10),
	} {
		err := c.query(t.Context(), sql)
		if _ = s.Sync(t.Context(), err != nil); sqlState(err) != pgerror.OutOfMemory || account.Held() != before {
			t.Errorf("%.50s: got %v, and %d bytes are held instead of %d", sql, err, account.Held(), before)
		}
	}
	c.do(t, strings.Repeat("UPDATE t SET id = id;", 10))
}
