package execution

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestStatisticsBelongToCluster(t *testing.T) { testcluster.Run(t, testStatisticsBelongToCluster) }

func testStatisticsBelongToCluster(t *testing.T) {
	c := testcluster.Start(t, 6)
	c.Settle()
	value := func(n *harness.Node, query string) (v string) {
		t.Helper()
		conn := harness.Connect(t, n)
		defer conn.Close(t.Context())
		if err := conn.QueryRow(harness.StepContext(t), "SELECT coalesce(("+query+")::text, '')", pgx.QueryExecModeSimpleProtocol).Scan(&v); err != nil {
			t.Fatalf("%s on %s: %v", query, n.Name, err)
		}
		return v
	}
	everywhere := func(when, query, want string) {
		t.Helper()
		for _, n := range c.Nodes {
			if got := value(n, query); got != want {
				t.Fatalf("%s, %s returned %q on %s, want %q", when, query, got, n.Name, want)
			}
		}
	}
	const (
		states   = "SELECT most_common_vals FROM pg_stats WHERE tablename = 'task' AND attname = 'state'"
		counts   = "SELECT (n_mod_since_analyze, last_autoanalyze IS NOT NULL) FROM pg_stat_user_tables WHERE relname = 'task'"
		renewals = "SELECT sum(value) FROM ssmr.counters WHERE name = 'statistics_renewed'"
		round    = 35 * time.Second // of the job, and of the comparison between nodes
	)
	conn := harness.Connect(t, c.Nodes[0])
	exec := func(sql string) { t.Helper(); harness.MustExec(t, conn, sql) }
	exec("CREATE TABLE task (id int PRIMARY KEY, owner int NOT NULL, state text); CREATE INDEX ON task (state); CREATE INDEX ON task (owner)")
	exec("INSERT INTO task SELECT g, g % 100 FROM generate_series(1, 1000) g")
	exec("ANALYZE task")

	// A cached plan uses the index on state while that column is empty.
	reader := harness.Connect(t, c.Nodes[5])
	indexUsed := func() string {
		exec("SELECT pg_stat_reset()")
		harness.MustExec(t, reader, "SELECT * FROM task WHERE state = 'a' AND owner = 5")
		return value(c.Nodes[0], "SELECT string_agg(indexrelname, ' ') FROM pg_stat_user_indexes WHERE idx_scan > 0")
	}
	before := indexUsed()
	exec("UPDATE task SET state = 'a'")
	exec("ANALYZE task")
	if after := indexUsed(); before != "task_state_idx" || after != "task_owner_idx" {
		t.Errorf("another node used %q before ANALYZE, and %q after it", before, after)
	}
	everywhere("after ANALYZE", states, "{a}")

	// Changes count when they commit, and those of all nodes add up.
	exec("BEGIN; UPDATE task SET state = 'b' WHERE id <= 100")
	time.Sleep(round)
	everywhere("before the commit", counts, "(0,f)")
	exec("COMMIT")
	time.Sleep(round)
	everywhere("after a few changes", counts, "(100,f)")
	harness.MustExec(t, reader, "UPDATE task SET state = 'b' WHERE id > 900")
	time.Sleep(round)
	everywhere("after enough changes", states, "{a,b}")
	everywhere("after the renewal", counts, "(0,t)")

	// Nodes that are stopped, cut off or new catch up.
	stopped, cutOff := c.Nodes[4], c.Nodes[3]
	stopped.Kill()
	exec("UPDATE task SET state = 'c'")
	exec("ANALYZE task")
	stopped.Start()
	stopped.WaitReady(time.Minute)
	c.Join().WaitReady(time.Minute)
	time.Sleep(4 * time.Second)
	everywhere("after a restart and a join", states, "{c}")
	c.Settle()
	c.Network.Split(cutOff.Name)
	exec("UPDATE task SET state = 'd'")
	exec("ANALYZE task")
	c.Network.Heal(false)
	time.Sleep(round + 10*time.Second)
	everywhere("after a netsplit", states, "{d}")

	for _, n := range c.Nodes {
		n.Kill()
	}
	c.Start()
	everywhere("after a restart of all nodes", states, "{d}")
	c.Settle()
	time.Sleep(round)
	everywhere("in an idle cluster", renewals, "0")

	conn = harness.Connect(t, c.Nodes[0])
	exec("ALTER TABLE task SET (placement = 'hash', 'placement.group' = 'owner')")
	everywhere("after a change of placement", states, "{d}")
	time.Sleep(round)
	everywhere("after the table was rewritten", renewals, "1")
	exec("TRUNCATE task")
	time.Sleep(round)
	everywhere("after TRUNCATE", states, "")
	for _, n := range c.Nodes {
		if files, _ := os.ReadDir(filepath.Join(n.Dir, "statistics")); len(files) > 0 {
			t.Errorf("%s still has %v", n.Name, files)
		}
	}
}

func TestRenewalIsJob(t *testing.T) { testcluster.Run(t, testRenewalIsJob) }

func testRenewalIsJob(t *testing.T) {
	c := testcluster.Start(t, 3, "--partitions", "1")
	conn := harness.Connect(t, c.Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
	harness.MustExec(t, conn, "ANALYZE t")
	c.Settle()
	leader := c.Leader(1)
	others := c.Others(leader)
	conn = harness.Connect(t, others[0])
	harness.MustExec(t, conn, "INSERT INTO t SELECT generate_series(1, 100)")
	c.Network.Slow(leader.Name, others[1].Name, 400*time.Millisecond) // otherwise the job would take no time
	var id string
	poll.Within(t, time.Minute, "the job is listed", func() error {
		const query = "SELECT id::text FROM ssmr.jobs WHERE kind = 'analyze' AND job = 'ANALYZE' AND table_name = 't'"
		return conn.QueryRow(harness.StepContext(t), query).Scan(&id)
	})
	harness.MustExec(t, conn, "CANCEL JOB "+id)
	for _, want := range []int{0, 1, 1} { // the job starts again, but only once
		const query = "SELECT sum(value)::int FROM ssmr.counters WHERE name = 'statistics_renewed'"
		var got int
		if err := conn.QueryRow(harness.StepContext(t), query).Scan(&got); err != nil || got != want {
			t.Fatalf("%d renewals, want %d: %v", got, want, err)
		}
		time.Sleep(35 * time.Second)
	}
}
