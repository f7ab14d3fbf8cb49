package planner

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestReplay makes a conflicting write between a transaction's statements and its commit. The transaction is
// replayed, and commits if the replay returns the same results to the client. Selecting _revision makes the
// transaction depend on the whole row, so even an update that changes no value is a conflict.
func TestReplay(t *testing.T) {
	for _, c := range []struct {
		name, query, other string
		interfere          int // number of times to run the other statement
		want               string
		sum                string
	}{
		{"an unchanged row", "SELECT n FROM t WHERE id = 3 AND _revision > 0; UPDATE t SET n = n + 1 WHERE id = 1", "UPDATE t SET n = n WHERE id = 3", 3,
			"n:int4\n0\nSELECT 1\nUPDATE 1\n", "1"},
		{"many times", "SELECT n FROM t WHERE id = 3 AND _revision > 0; UPDATE t SET n = n + 1 WHERE id = 1", "UPDATE t SET n = n WHERE id = 3", 100,
			"n:int4\n0\nSELECT 1\nERROR 40001: could not serialize access due to a concurrent change of key (3) of table \"t\"\n", "0"},
		{"a read of a changing row", "SELECT n FROM t WHERE id = 1; UPDATE t SET n = n + 1 WHERE id = 2", "UPDATE t SET n = n + 10 WHERE id = 1", 1,
			"n:int4\n0\nSELECT 1\nERROR 40001: could not serialize access due to a concurrent change of key (1) of table \"t\"\n", "10"},
		{"a count that changes", "DELETE FROM t WHERE n > 5; UPDATE t SET n = n + 1 WHERE id = 2", "UPDATE t SET n = n + 10 WHERE id = 1", 1,
			"DELETE 0\nERROR 40001: could not serialize access due to a concurrent change of rows of table \"t\"\n", "10"},
		{"a setting between", "SELECT n FROM t WHERE id = 3 AND _revision > 0; SET work_mem = 64; UPDATE t SET n = n + 1 WHERE id = 2", "UPDATE t SET n = n WHERE id = 3", 1,
			"n:int4\n0\nSELECT 1\nSET\nERROR 40001: could not serialize access due to a concurrent change of key (3) of table \"t\"\n", "0"},
		{"a setting by a function", "BEGIN; SELECT set_config('my.n', 'a', true) = 'a'; SELECT n FROM t WHERE id = 3 AND _revision > 0; UPDATE t SET n = length(current_setting('my.n')) WHERE id = 1; SELECT set_config('my.n', 'abc', true) = 'abc'; COMMIT", "UPDATE t SET n = n WHERE id = 3", 1,
			"BEGIN\n?column?:bool\nt\nSELECT 1\nn:int4\n0\nSELECT 1\nUPDATE 1\n?column?:bool\nt\nSELECT 1\nERROR 40001: could not serialize access due to a concurrent change of key (3) of table \"t\"\n", "0"},
		{"a setting by a function before", "BEGIN; SELECT set_config('my.n', 'a', true) = 'a'; SELECT n FROM t WHERE id = 3 AND _revision > 0; UPDATE t SET n = length(current_setting('my.n')) WHERE id = 1; COMMIT", "UPDATE t SET n = n WHERE id = 3", 1,
			"BEGIN\n?column?:bool\nt\nSELECT 1\nn:int4\n0\nSELECT 1\nUPDATE 1\nCOMMIT\n", "1"},
		{"the client's own", "BEGIN; SELECT n FROM t WHERE id = 3 AND _revision > 0; UPDATE t SET n = n + 1 WHERE id = 1; COMMIT", "UPDATE t SET n = n WHERE id = 3", 1,
			"BEGIN\nn:int4\n0\nSELECT 1\nUPDATE 1\nCOMMIT\n", "1"},
		{"after an error and savepoints", "BEGIN; SELECT n FROM t WHERE id = 4 AND _revision > 0; SAVEPOINT a; INSERT INTO t VALUES (3, 0)\nROLLBACK TO a; UPDATE t SET n = n + 1 WHERE id = 1; SAVEPOINT b; UPDATE t SET n = 9 WHERE id = 5; ROLLBACK TO b; RELEASE a; COMMIT",
			"UPDATE t SET n = n WHERE id = 4", 3,
			"BEGIN\nn:int4\n0\nSELECT 1\nSAVEPOINT\nERROR 23505: duplicate key value violates unique constraint \"t_pkey\"\nROLLBACK\nUPDATE 1\nSAVEPOINT\nUPDATE 1\nROLLBACK\nRELEASE\nCOMMIT\n", "1"},
		{"an error that the replay would not raise", "BEGIN; SAVEPOINT a; INSERT INTO t VALUES (3, 0)\nROLLBACK TO a; UPDATE t SET n = n + 1 WHERE id = 1; COMMIT", "DELETE FROM t WHERE id = 3", 1,
			"BEGIN\nSAVEPOINT\nERROR 23505: duplicate key value violates unique constraint \"t_pkey\"\nROLLBACK\nUPDATE 1\nERROR 40001: could not serialize access due to a concurrent change of key (3) of table \"t\"\n", "0"},
		{"a lock", "BEGIN; SELECT id FROM t WHERE id = 1 FOR UPDATE; SELECT id FROM t WHERE id = 3 AND _revision > 0; UPDATE t SET n = n + 1 WHERE id = 1; COMMIT", "UPDATE t SET n = n WHERE id = 3", 1,
			"BEGIN\nid:int4\n1\nSELECT 1\nid:int4\n3\nSELECT 1\nUPDATE 1\nERROR 40001: could not serialize access due to a concurrent change of key (3) of table \"t\"\n", "0"},
		{"a cursor", "BEGIN; DECLARE c CURSOR FOR SELECT n FROM t WHERE id = 1; FETCH c; UPDATE t SET n = n + 1 WHERE id = 2; COMMIT", "UPDATE t SET n = n + 10 WHERE id = 1", 1,
			"BEGIN\nDECLARE CURSOR\nn:int4\n0\nFETCH 1\nUPDATE 1\nERROR 40001: could not serialize access due to a concurrent change of key (1) of table \"t\"\n", "10"},
		{"a prepared statement", "PREPARE look AS SELECT n FROM t WHERE id = 3 AND _revision > 0\nBEGIN; EXECUTE look; UPDATE t SET n = n + 1 WHERE id = 2; COMMIT", "UPDATE t SET n = n WHERE id = 3", 1,
			"PREPARE\nBEGIN\nn:int4\n0\nSELECT 1\nUPDATE 1\nERROR 40001: could not serialize access due to a concurrent change of key (3) of table \"t\"\n", "0"},
		{"a sequence value that the client received", "CREATE TABLE s (id serial PRIMARY KEY, n int)\nBEGIN; INSERT INTO s (n) VALUES (1); SELECT lastval() > 0; SELECT n FROM t WHERE id = 3 AND _revision > 0; UPDATE t SET n = n + 1 WHERE id = 1; COMMIT", "UPDATE t SET n = n WHERE id = 3", 1,
			"CREATE TABLE\nBEGIN\nINSERT 0 1\n?column?:bool\nt\nSELECT 1\nn:int4\n0\nSELECT 1\nUPDATE 1\nERROR 40001: could not serialize access due to a concurrent change of key (3) of table \"t\"\n", "0"},
		{"a schema change", "CREATE TABLE u (id int PRIMARY KEY)\nSELECT n FROM t WHERE id = 1; INSERT INTO u VALUES (1)", "ALTER TABLE t ADD COLUMN x int", 1,
			"CREATE TABLE\nn:int4\n0\nSELECT 1\nINSERT 0 1\n", "0"},
	} {
		bubble.Run(t, c.name, func(t *testing.T) {
			w := memcluster.NewDistributed(t, 3)
			// The other session is on a different node. It does not see the transaction's table locks, so its DDL
			// does not wait.
			main, other := connect(t, newBackend(t, w, serializable), nil), connect(t, newBackend(t, w, serializable), nil)
			other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int)")
			other.do(t, "INSERT INTO t SELECT g, 0 FROM generate_series(1, 5) AS g")
			left, busy := c.interfere, false
			w.SetHook(func(step string, _ object.PartitionID) error {
				if step == "transact" && left > 0 && !busy {
					busy = true
					left--
					_ = other.query(context.Background(), c.other)
					busy = false
				}
				return nil
			})
			for _, q := range strings.Split(c.query, "\n") {
				_ = main.query(context.Background(), q)
			}
			w.SetHook(nil)
			got := main.take()
			for _, line := range strings.Split(got, "\n") {
				if strings.HasPrefix(line, "DETAIL") || strings.HasPrefix(line, "HINT") {
					got = strings.Replace(got, line+"\n", "", 1)
				}
			}
			if got != c.want {
				t.Errorf("got:\n%s\nwant:\n%s", got, c.want)
			}
			if out := main.do(t, "SELECT sum(n) FROM t"); !strings.Contains(out, "\n"+c.sum+"\n") {
				t.Errorf("the sum is %s, not %s", out, c.sum)
			}
		})
	}
}

// TestReplayLimitQuery changes rows while a query with LIMIT evaluates a subquery for each output row. The first rows
// must not be sent early, so that the statement can still be replayed.
func TestReplayLimitQuery(t *testing.T) { bubble.Test(t, testReplayLimitQuery) }

func testReplayLimitQuery(t *testing.T) {
	w := memcluster.NewDistributed(t, 3)
	b := newBackend(t, w, serializable)
	main, other := connect(t, b, nil), connect(t, b, nil)
	other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT g, 0 FROM generate_series(1, 5) AS g")
	for at := int32(1); ; at++ {
		var reads atomic.Int32 // hooks run concurrently
		w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "read" && reads.Add(1) == at {
				other.do(t, "UPDATE t SET n = n + 1")
			}
			return nil
		})
		out := main.do(t, "BEGIN; SELECT id, (SELECT max(n) - t.n FROM t AS u WHERE u.id > t.id) AS d FROM t ORDER BY id LIMIT 4; COMMIT")
		w.SetHook(nil)
		if want := "BEGIN\nid:int4 | d:int4\n1 | 0\n2 | 0\n3 | 0\n4 | 0\nSELECT 4\nCOMMIT\n"; out != want {
			t.Fatalf("changed at read %d:\n%s", at, out)
		}
		if reads.Load() < at {
			return
		}
	}
}

// TestReplayStatement checks the replay of an implicit transaction whose conflict is detected by a statement
// instead of at commit.
func TestReplayStatement(t *testing.T) { bubble.Test(t, testReplayStatement) }

func testReplayStatement(t *testing.T) {
	w := memcluster.NewDistributed(t, 3)
	b := newBackend(t, w, serializable)
	main, other := connect(t, b, nil), connect(t, b, nil)
	other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int)")
	other.do(t, "INSERT INTO t SELECT g, 0 FROM generate_series(1, 5) AS g")
	main.extended(context.Background(), "parse up: SELECT id FROM t WHERE id = $1\nbind - up: 1\nexecute -")
	other.do(t, "UPDATE t SET n = n + 11 WHERE id = 1")
	main.extended(context.Background(), "parse -: SELECT n FROM t WHERE id IN (1, 2) ORDER BY id\nbind - -:\nexecute -\nsync")
	if got, want := main.take(), "parsed\nbound\n1\nSELECT 1\nparsed\nbound\n11\n0\nSELECT 2\nready I\n"; got != want {
		t.Errorf("got:\n%s", got)
	}
	if out := main.do(t, "SELECT sum(n) FROM t"); !strings.Contains(out, "\n11\n") {
		t.Errorf("the sum is %s", out)
	}
}

// TestReplayConcurrentIncrements increments counters from several sessions, with several statements per pipeline. Every
// acknowledged increment must be applied exactly once.
func TestReplayConcurrentIncrements(t *testing.T) { atEachLevel(t, testReplayCounts) }

func testReplayCounts(t *testing.T, cfg Config) {
	const clients, rounds = 4, 50
	w := memcluster.NewDistributed(t, 3)
	b := newBackend(t, w, cfg)
	setup := connect(t, b, nil)
	setup.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int)")
	setup.do(t, "INSERT INTO t SELECT g, 0 FROM generate_series(1, 6) AS g")
	var wg sync.WaitGroup
	done := make([]int, clients)
	for i := range clients {
		c := connect(t, b, nil)
		wg.Go(func() {
			for j := range rounds {
				err := c.query(context.Background(), fmt.Sprintf("UPDATE t SET n = n + 1 WHERE id = %d; UPDATE t SET n = n + 1 WHERE id = %d",
					(i+j)%6+1, j%6+1))
				c.take()
				if e := pgerror.As(err); err == nil {
					done[i] += 2
				} else if !errors.As(err, &e) || e.Code != pgerror.SerializationFailure {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	sum := 0
	for _, n := range done {
		sum += n
	}
	if out := setup.do(t, "SELECT sum(n) FROM t"); !strings.Contains(out, fmt.Sprintf("\n%d\n", sum)) {
		t.Errorf("%d increments were acknowledged; %s", sum, out)
	}
	t.Logf("%d of %d", sum, 2*clients*rounds)
}

// TestReplayComparesDetails checks that a replay fails if a statement's error names a different key than the error
// that the client received.
func TestReplayComparesDetails(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), serializable)
	main, other := connect(t, b, nil), connect(t, b, nil)
	other.do(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	_ = main.query(t.Context(), "BEGIN; SAVEPOINT a; INSERT INTO t VALUES (1), (2)")
	main.do(t, "ROLLBACK TO a; INSERT INTO t VALUES (3)")
	other.do(t, "UPDATE t SET id = 2")
	if err := main.query(t.Context(), "COMMIT"); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("COMMIT: %v", err)
	}
}

// oneNode is a stub transport for a single-node cluster.
type oneNode struct{ notify.Transport }

func (oneNode) Node() object.NodeID { return "one" }

func (oneNode) Handle(uint16, func(context.Context, object.NodeID, []byte) ([]byte, error)) {}

// TestReplayNotifies checks that a replayed transaction sends each notification exactly once.
func TestReplayNotifies(t *testing.T) { bubble.Test(t, testReplayNotifies) }

func testReplayNotifies(t *testing.T) {
	channels, err := notify.New(notify.Config{Transport: oneNode{}, Terminate: func(uint32, *pgerror.Error) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer channels.Close()
	b := newBackend(t, memcluster.NewDistributed(t, 3), serializable)
	b.deps.Channels = channels
	main, other := connect(t, b, nil), connect(t, b, nil)
	listener := channels.Open(1, main.s.(*Session).catalog.Database, nil, func() {})
	defer listener.Close()
	listener.Listen("c")
	other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)")
	main.do(t, `BEGIN; NOTIFY c, 'a'; SELECT pg_notify('c', 'b'); SELECT pg_notify('c', n::text) FROM t WHERE id = 1;
		SAVEPOINT s; SELECT pg_notify('c', 'taken back'); ROLLBACK TO s; UPDATE t SET n = 1 WHERE id = 2`)
	other.do(t, "UPDATE t SET n = 7 WHERE id = 1")
	main.do(t, "COMMIT")
	var heard []string
	listener.Take(func(n notify.Notification) { heard = append(heard, n.Payload) })
	if got := strings.Join(heard, " "); got != "a b 7" {
		t.Errorf("heard %q", got)
	}
}

// TestReplayRejectsNontransactionalFunctions checks that a replay fails instead of calling a function that depends on or
// changes non-transactional state. Only the replay reaches the call.
func TestReplayRejectsNontransactionalFunctions(t *testing.T) {
	for _, call := range []string{"setval('s', 50 + n)", "set_config('my.n', n::text, false)", "currval('s')", "pg_advisory_unlock_all()"} {
		t.Run(call, func(t *testing.T) {
			b := newBackend(t, memcluster.New(t, 1), serializable)
			main, other := connect(t, b, nil), connect(t, b, nil)
			main.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0); CREATE SEQUENCE s")
			main.do(t, "SELECT nextval('s')")
			main.do(t, "BEGIN; SELECT FROM t WHERE id = 1 AND CASE WHEN n > 0 THEN "+call+" IS NULL ELSE false END; UPDATE t SET n = 1 WHERE id = 2")
			other.do(t, "UPDATE t SET n = 7 WHERE id = 1")
			if err := main.query(t.Context(), "COMMIT"); sqlState(err) != pgerror.SerializationFailure {
				t.Errorf("COMMIT: %v", err)
			}
			if out := main.do(t, "SELECT nextval('s') < 50 AND current_setting('my.n', true) IS NULL"); !strings.Contains(out, "\nt\n") {
				t.Errorf("the transaction took effect: %s", out)
			}
		})
	}
}

// TestReplayKeepsLastValue checks that lastval returns the last value that the client saw, even if a replayed
// earlier statement drew a new sequence value.
func TestReplayKeepsLastValue(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), serializable)
	main, other := connect(t, b, nil), connect(t, b, nil)
	other.do(t, "CREATE TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t VALUES (0, 0)")
	main.do(t, "BEGIN; SELECT n FROM t WHERE id = 0 AND _revision > 0; INSERT INTO t (n) VALUES (0)")
	reported := main.do(t, "SELECT nextval('t_id_seq') AS v")
	other.do(t, "UPDATE t SET n = n WHERE id = 0")
	main.do(t, "COMMIT")
	if got := main.do(t, "SELECT lastval() AS v"); got != reported {
		t.Errorf("nextval: %slastval: %s", reported, got)
	}
}

// TestReplayComparesCTEOrder checks that a replay compares the order of result rows if that order comes from
// ORDER BY in a CTE.
func TestReplayComparesCTEOrder(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), serializable)
	main, other := connect(t, b, nil), connect(t, b, nil)
	other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2), (3, 0)")
	main.do(t, "BEGIN; WITH s AS MATERIALIZED (SELECT id FROM t WHERE id < 3 ORDER BY n) SELECT id FROM s; UPDATE t SET n = 1 WHERE id = 3")
	other.do(t, "UPDATE t SET n = 7 WHERE id = 1")
	if err := main.query(t.Context(), "COMMIT"); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("COMMIT: %v", err)
	}
}
