package planner

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// jobQueue is a test database with six jobs in two queues. The even-numbered jobs are in the open queue.
type jobQueue struct {
	*testing.T
	world   *memcluster.Cluster
	backend *Backend
	begin   string
}

// withJobs runs a test at SERIALIZABLE and at READ COMMITTED, with each default placement.
func withJobs(t *testing.T, test func(j *jobQueue)) {
	for _, level := range []string{"SERIALIZABLE", "READ COMMITTED"} {
		for placement, start := range memcluster.Placements {
			t.Run(level+"/"+placement, func(t *testing.T) { test(newJobsIn(t, start(t, 3), level)) })
		}
	}
}

func newJobs(t *testing.T, level string) *jobQueue {
	return newJobsIn(t, memcluster.NewDistributed(t, 3), level)
}

func newJobsIn(t *testing.T, w *memcluster.Cluster, level string) *jobQueue {
	j := &jobQueue{T: t, world: w, begin: "BEGIN ISOLATION LEVEL " + level}
	j.backend = newBackend(t, j.world, atLevel(level))
	j.connect().do(t, `CREATE TABLE queue (id int PRIMARY KEY, open bool); INSERT INTO queue VALUES (0, true), (1, false);
		CREATE TABLE job (id int PRIMARY KEY, queue int, n int);`+insertJobs)
	return j
}

const insertJobs = "INSERT INTO job SELECT g, g % 2, 0 FROM generate_series(1, 6) g"

func (j *jobQueue) connect() *client { return connect(j, j.backend, nil) }

// started returns a new session that has begun a transaction.
func (j *jobQueue) started() *client {
	c := j.connect()
	c.do(j, j.begin)
	return c
}

var marked = regexp.MustCompile(`<[^>]*>`)

// values runs a query and returns the concatenation of the result values that are enclosed in angle brackets.
func (j *jobQueue) values(c *client, query string) string {
	j.Helper()
	return strings.Join(marked.FindAllString(c.do(j, query), -1), "")
}

func (j *jobQueue) want(c *client, query, want string) {
	j.Helper()
	if got := j.values(c, query); got != want {
		j.Errorf("%s: %q, want %q", query, got, want)
	}
}

// locked returns the ids of the table's rows that are currently locked.
func (j *jobQueue) locked(table string) (ids string) {
	j.Helper()
	c, all := j.connect(), "SELECT '<' || id || '>' FROM "+table+" ORDER BY id"
	free := j.values(c, all+" FOR UPDATE SKIP LOCKED")
	for _, id := range marked.FindAllString(c.do(j, all), -1) {
		if !strings.Contains(free, id) {
			ids += id
		}
	}
	return ids
}

const openJobs = "SELECT '<' || j.id || '>' FROM job j JOIN queue q ON q.id = j.queue WHERE q.open "

// TestJoinLocksOnlyReturnedRows checks that a query neither locks nor waits for rows that a join, filter or LIMIT
// discards.
func TestJoinLocksOnlyReturnedRows(t *testing.T) {
	withJobs(t, func(j *jobQueue) {
		for _, c := range []struct{ statement, jobs, queues string }{
			{openJobs + "FOR UPDATE OF j", "<2><4><6>", ""},
			{openJobs + "FOR KEY SHARE NOWAIT", "<2><4><6>", "<0>"},
			{openJobs + "ORDER BY j.id DESC LIMIT 1 FOR UPDATE OF j", "<6>", ""},
			{openJobs + "ORDER BY -j.id LIMIT 1 OFFSET 1 FOR UPDATE OF j SKIP LOCKED FOR SHARE OF q", "<4><6>", "<0>"},
			{openJobs + "ORDER BY j.id / 5 FETCH FIRST ROW WITH TIES FOR UPDATE OF j", "<2><4>", ""},
			{openJobs + "LIMIT 0 FOR UPDATE", "", ""},
			{"SELECT count(*) FROM (" + openJobs + "FOR SHARE OF j) s", "<2><4><6>", ""},
			{"SELECT 'x' UNION ALL (" + openJobs + "ORDER BY j.id LIMIT 1 FOR UPDATE OF j)", "<2>", ""},
			{"SELECT FROM job j LEFT JOIN queue q ON q.id = j.queue ORDER BY j.id DESC LIMIT 2 FOR UPDATE OF j", "<5><6>", ""},
			{"SELECT FROM job j WHERE NOT EXISTS (SELECT FROM queue WHERE id = j.queue AND NOT open) ORDER BY id LIMIT 1 FOR UPDATE", "<2>", ""},
			{"UPDATE job SET n = 1 FROM queue q WHERE q.id = job.queue AND q.open", "<2><4><6>", ""},
			{"UPDATE job SET n = 1 FROM (VALUES (1, 5), (2, 0)) v (id, n) WHERE v.id = job.id AND v.n = job.n", "<2>", ""},
			{"DELETE FROM job USING queue q WHERE q.id = job.queue AND q.open AND job.id < 5", "<2><4>", ""},
			{"MERGE INTO job USING queue q ON q.id = job.queue WHEN MATCHED AND q.open THEN UPDATE SET n = 1", "<2><4><6>", ""},
			{"EXPLAIN ANALYZE " + openJobs + "ORDER BY j.id LIMIT 1 FOR UPDATE OF j", "<2>", ""},
		} {
			other, x := j.started(), j.started()
			other.do(j, "SELECT FROM job WHERE id = 1 FOR UPDATE")
			x.do(j, "SET lock_timeout = '10s'; "+c.statement)
			other.do(j, "ROLLBACK")
			if jobs, queues := j.locked("job"), j.locked("queue"); jobs != c.jobs || queues != c.queues {
				j.Errorf("%s locks jobs %q and queues %q, want %q and %q", c.statement, jobs, queues, c.jobs, c.queues)
			}
			x.do(j, "ROLLBACK")
		}
	})
}

// TestFilteredQueue checks a SKIP LOCKED query whose condition the coordinator evaluates. It finds the first free job even
// if more jobs are locked or rejected than it reads at first, and locks no other.
func TestFilteredQueue(t *testing.T) {
	const next = `SELECT '<' || id || '>' FROM job WHERE n = 0 AND (queue IS NULL OR queue IN (SELECT id FROM queue WHERE open FOR UPDATE SKIP LOCKED))
		ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED`
	withJobs(t, func(j *jobQueue) {
		j.connect().do(j, "INSERT INTO job SELECT g, CASE WHEN g < 100 THEN 1 END, 0 FROM generate_series(7, 200) g")
		x, y, z := j.started(), j.started(), j.started()
		j.want(x, next, "<2>")
		j.want(y, next, "<100>") // x has locked the open queue
		if got := j.locked("job"); got != "<2><100>" {
			j.Errorf("the locked jobs are %s", got)
		}
		y.do(j, "SELECT FROM job WHERE id BETWEEN 100 AND 199 FOR UPDATE")
		j.want(z, next, "<200>")
		j.want(j.connect(), next, "")
	})
}

// TestJoinWithNoWaitAndSkipLocked checks how NOWAIT and SKIP LOCKED in a join treat rows that other transactions have locked.
func TestJoinWithNoWaitAndSkipLocked(t *testing.T) {
	withJobs(t, func(j *jobQueue) {
		x, y, z := j.started(), j.started(), j.started()
		j.want(x, openJobs+"ORDER BY j.id LIMIT 1 FOR UPDATE OF j SKIP LOCKED", "<2>")
		j.want(y, openJobs+"ORDER BY j.id LIMIT 1 FOR SHARE OF j SKIP LOCKED", "<4>")
		j.want(j.connect(), openJobs+"ORDER BY j.id FOR SHARE OF j SKIP LOCKED", "<4><6>")
		if e := pgerror.As(j.connect().query(context.Background(), openJobs+"FOR UPDATE OF j NOWAIT")); e == nil || e.Code != pgerror.LockNotAvailable || !strings.Contains(e.Message, `"job"`) {
			j.Errorf("NOWAIT: %v", e)
		}
		y.do(j, "SELECT FROM queue WHERE id = 0 FOR SHARE")
		j.want(z, openJobs+"FOR UPDATE SKIP LOCKED", "")
		if got := j.locked("job"); got != "<2><4>" {
			j.Errorf("a job stays locked although its queue was skipped: %s", got)
		}
		x.do(j, "DELETE FROM job WHERE id = 2; COMMIT")
		y.do(j, "UPDATE job SET n = 1 WHERE id = 4; COMMIT")
		z.do(j, "UPDATE job SET n = 1 WHERE id = 6; COMMIT")
	})
}

// TestLockingJoinWithConcurrentWrite commits a concurrent write before each step of a statement that locks rows of a join.
// The statement must be ordered entirely before or after the write. It must not fail, even though its transaction
// cannot be replayed.
func TestLockingJoinWithConcurrentWrite(t *testing.T) {
	bubble.Test(t, testLockingJoinWithConcurrentWrite)
}

func testLockingJoinWithConcurrentWrite(t *testing.T) {
	const (
		first = "SELECT '<' || j.id || ':' || n || '>' FROM job j JOIN queue q ON q.id = j.queue WHERE q.open AND n < 9 ORDER BY j.id LIMIT 1 FOR UPDATE OF j"
		add   = "WITH u AS (UPDATE job SET n = n + 1 FROM queue q WHERE q.id = job.queue AND q.open AND job.id IN (2, 8) RETURNING job.id, n) " +
			"SELECT '<' || id || ':' || n || '>' FROM u"
	)
	for _, level := range []string{"SERIALIZABLE", "READ COMMITTED"} {
		j := newJobs(t, level)
		for _, c := range []struct{ statement, other, want string }{
			{first, "UPDATE job SET n = 5 WHERE id = 2", "<2:5>"},
			{first, "UPDATE job SET n = 9 WHERE id = 2", "<4:0>"},
			{first, "UPDATE job SET queue = 1 WHERE id = 2", "<4:0>"},
			{first, "DELETE FROM job WHERE id = 2", "<4:0>"},
			{first + " SKIP LOCKED", "UPDATE job SET n = 5 WHERE id = 2", "<2:5>"},
			{first + " SKIP LOCKED", "UPDATE job SET n = 9 WHERE id = 2", "<4:0>"},
			{first + " SKIP LOCKED", "UPDATE job SET queue = 1 WHERE id = 2", "<4:0>"},
			{add, "UPDATE job SET n = 5 WHERE id = 2", "<2:6>"},
			{add, "UPDATE job SET queue = 1 WHERE id = 2", ""},
			{add, "UPDATE job SET id = 8 WHERE id = 2", "<8:1>"},
		} {
			for before, met := int64(1), true; met; before++ {
				x, y := j.started(), j.connect()
				y.do(t, "DELETE FROM job;"+insertJobs)
				x.do(t, "SELECT FROM job WHERE id = 5 FOR UPDATE")
				var steps atomic.Int64
				met = false
				j.world.SetHook(func(string, object.PartitionID) error {
					if steps.Add(1) == before {
						met = y.query(context.Background(), "SELECT FROM job WHERE id = 2 FOR UPDATE NOWAIT; "+c.other) == nil
					}
					return nil
				})
				got := j.values(x, c.statement)
				j.world.SetHook(nil)
				if x.do(t, "UPDATE job SET n = 1 WHERE id = 5; COMMIT"); met && got != c.want {
					t.Errorf("%s: %s\nwith %s before step %d: %q, want %q", level, c.statement, c.other, before, got, c.want)
				}
			}
		}
	}
}

// TestLockedJoinIsSerializable checks that the result of a locking join is part of the read set, and that the
// transaction's earlier reads are still validated.
func TestLockedJoinIsSerializable(t *testing.T) { bubble.Test(t, testLockedJoinIsSerializable) }

func testLockedJoinIsSerializable(t *testing.T) {
	const notes = "SELECT FROM job j JOIN note ON note.job = j.id FOR UPDATE OF j SKIP LOCKED"
	for _, c := range []struct{ before, other, behind string }{
		{openJobs + "FOR UPDATE OF j", "INSERT INTO job VALUES (8, 0, 0)", ""},
		{openJobs + "FOR UPDATE OF j", "UPDATE job SET queue = 0 WHERE id = 1", ""},
		{openJobs + "LIMIT 1 FOR UPDATE OF j SKIP LOCKED", "UPDATE queue SET open = false", ""},
		{"SELECT id FROM job WHERE queue = 0 ORDER BY n, id LIMIT 1 FOR UPDATE", "INSERT INTO job VALUES (8, 0, -1)", ""},
		{"SELECT id FROM job WHERE queue = 0 ORDER BY n, id FOR UPDATE", "INSERT INTO job VALUES (8, 0, -1)", ""},
		{"SELECT id FROM job WHERE id IN (2, 8) ORDER BY id DESC FOR UPDATE", "INSERT INTO job VALUES (8, 0, -1)", ""},
		{notes, "INSERT INTO note VALUES (2, 2)", ""},
		{"SELECT n FROM job WHERE id = 1", "UPDATE job SET n = 1 WHERE id = 1", openJobs + "FOR UPDATE OF j; "},
	} {
		j := newJobs(t, "SERIALIZABLE")
		j.connect().do(t, "CREATE TABLE note (id int PRIMARY KEY, job int); INSERT INTO note VALUES (1, 2)")
		x := j.started()
		x.do(t, c.before)
		j.connect().do(t, c.other)
		err := x.query(context.Background(), c.behind+"UPDATE job SET n = 1 WHERE id = 2; COMMIT")
		if e := pgerror.As(err); e == nil || e.Code != pgerror.SerializationFailure {
			t.Errorf("%s, then %s: %v", c.before, c.other, err)
		}
	}
}

// TestJoinIsNotStarved checks that a join update completes even if all unlocked rows change before each of its lock
// requests.
func TestJoinIsNotStarved(t *testing.T) { bubble.Test(t, testJoinIsNotStarved) }

func testJoinIsNotStarved(t *testing.T) {
	j := newJobs(t, "SERIALIZABLE")
	x, y := j.connect(), j.connect()
	var busy atomic.Bool
	j.world.SetHook(func(step string, _ object.PartitionID) error {
		if step == "lock" && busy.CompareAndSwap(false, true) {
			defer busy.Store(false)
			return y.query(context.Background(), "UPDATE job SET n = n + 1 WHERE id IN (SELECT id FROM job FOR UPDATE SKIP LOCKED)")
		}
		return nil
	})
	x.do(t, "UPDATE job SET n = -n - 1 FROM queue q WHERE q.id = job.queue AND q.open")
	j.world.SetHook(nil)
	j.want(x, "SELECT '<' || id || '>' FROM job WHERE n < 0 ORDER BY id", "<2><4><6>")
}

// TestDisjointJoinUpdatesSucceed checks that concurrent transactions succeed if they update disjoint rows through
// joins that read all rows. At SERIALIZABLE these reads do conflict with the other writers. Replay must hide that.
func TestDisjointJoinUpdatesSucceed(t *testing.T) {
	withJobs(t, func(j *jobQueue) {
		var wait sync.WaitGroup
		for n := range 6 {
			c := j.connect()
			update := fmt.Sprintf("; UPDATE job SET n = n + 1 FROM queue q WHERE q.id + 0 = job.queue + 0 AND q.open = %t; COMMIT", n%2 == 0)
			wait.Go(func() {
				for range 30 {
					if err := c.query(context.Background(), j.begin+update); err != nil {
						j.Errorf("writer %d: %v", n, err)
						return
					}
				}
			})
		}
		wait.Wait()
		j.want(j.connect(), "SELECT DISTINCT '<' || n || '>' FROM job", "<90>")
	})
}

// TestWorkersTakeEachJobOnce runs concurrent workers that drain a job queue through a join with other tables. No
// worker may fail because of the others.
func TestWorkersTakeEachJobOnce(t *testing.T) {
	const next = "SELECT j.id FROM job j JOIN queue q ON q.id = j.queue JOIN payload p ON p.job = j.id WHERE q.open AND n = 0 " +
		"ORDER BY j.id LIMIT 1 FOR UPDATE OF j SKIP LOCKED"
	withJobs(t, func(j *jobQueue) {
		setup := j.connect()
		setup.do(j, `INSERT INTO job SELECT g, g % 2, 0 FROM generate_series(7, 200) g;
			CREATE TABLE payload (job int PRIMARY KEY); INSERT INTO payload SELECT id FROM job`)
		taken := make([][]string, 6)
		var wait sync.WaitGroup
		for n := range taken {
			c := j.connect()
			wait.Go(func() {
				for {
					take := "; SELECT '<' || id || '>' FROM (" + next + ") s"
					if n%2 == 1 {
						take = "; UPDATE job SET n = 1 WHERE id = (" + next + ") RETURNING '<' || id || '>'"
					}
					err := c.query(context.Background(), j.begin+take)
					id := strings.Trim(marked.FindString(c.take()), "<>")
					if err == nil && id != "" {
						taken[n] = append(taken[n], id)
						err = c.query(context.Background(), fmt.Sprintf("UPDATE job SET n = 2 WHERE id = %s; DELETE FROM payload WHERE job = %[1]s; COMMIT", id))
					}
					if err != nil {
						j.Errorf("worker %d: %v", n, err)
					}
					if err != nil || id == "" {
						return
					}
				}
			})
		}
		wait.Wait()
		all := slices.Sorted(slices.Values(slices.Concat(taken...)))
		if count := len(all); count != 100 || len(slices.Compact(all)) != 100 {
			j.Errorf("%d jobs were claimed: %v", count, taken)
		}
	})
}

// TestRowsAreLockedInOrder checks that a statement that waits for a row holds locks on the preceding rows in its
// sort order and on none of the following ones. Sessions that use the same order therefore cannot deadlock.
func TestRowsAreLockedInOrder(t *testing.T) {
	const joined = "SELECT FROM job j JOIN queue q ON q.id = j.queue ORDER BY "
	withJobs(t, func(j *jobQueue) {
		for _, c := range []struct{ statement, locked, behind string }{
			{"SELECT FROM job ORDER BY id FOR UPDATE", "<1><2><3>", "4, 5, 6"},
			{"SELECT FROM job ORDER BY id DESC FOR UPDATE", "<3><4><5><6>", "1, 2"},
			{"SELECT FROM job WHERE id IN (1, 2, 3, 4, 5) ORDER BY id FOR UPDATE", "<1><2><3>", "4, 5"},
			{"SELECT FROM job WHERE id IN (1, 2, 3, 4, 5) ORDER BY id DESC FOR UPDATE", "<3><4><5>", "1, 2"},
			{"SELECT FROM job WHERE id IN (1, 2, 3, 4, 5) ORDER BY queue, id FOR UPDATE", "<1><2><3><4>", "5"},
			{"SELECT FROM job ORDER BY -id FOR UPDATE", "<3><4><5><6>", "1, 2"},
			{"SELECT FROM job ORDER BY -id LIMIT 5 FOR UPDATE", "<3><4><5><6>", "1, 2"},
			{joined + "j.id FOR UPDATE OF j", "<1><2><3>", "4, 5, 6"},
			{joined + "q.id, j.id FOR UPDATE OF j", "<1><2><3><4><6>", "5"},
		} {
			first, second := j.started(), j.started()
			first.do(j, "SELECT FROM job WHERE id = 3 FOR UPDATE")
			var waiting sync.WaitGroup
			waiting.Go(func() { second.do(j, c.statement+"; ROLLBACK") })
			got := ""
			for deadline := time.Now().Add(10 * time.Second); got != c.locked && time.Now().Before(deadline); time.Sleep(time.Millisecond) {
				got = j.locked("job")
			}
			if got == c.locked {
				first.do(j, "SELECT FROM job WHERE id IN ("+c.behind+") FOR UPDATE")
			} else {
				j.Errorf("%s waits while %q are locked, want %q", c.statement, got, c.locked)
			}
			first.do(j, "ROLLBACK")
			waiting.Wait()
		}
	})
}

// TestMergeCanBeReplayed checks that the implicit row locks of MERGE do not prevent its transaction from being
// replayed after a conflict.
func TestMergeCanBeReplayed(t *testing.T) { bubble.Test(t, testMergeCanBeReplayed) }

func testMergeCanBeReplayed(t *testing.T) {
	for before, met := int64(1), true; met; before++ {
		j := newJobs(t, "SERIALIZABLE")
		x, other := j.started(), j.connect()
		other.do(j, "SET lock_timeout = '1ms'")
		var steps atomic.Int64
		j.world.SetHook(func(string, object.PartitionID) error {
			if steps.Add(1) == before {
				_ = other.query(context.Background(), "UPDATE job SET n = n + 10 WHERE id = 1") // fails if the row is already locked
			}
			return nil
		})
		x.do(j, "MERGE INTO job USING queue q ON q.id = job.id WHEN MATCHED THEN UPDATE SET n = n + 1 WHEN NOT MATCHED THEN INSERT VALUES (q.id, 0, 0)")
		j.world.SetHook(nil)
		met = steps.Load() >= before
		j.want(x, "COMMIT; SELECT '<' || n % 10 || '>' FROM job WHERE id <= 1 ORDER BY id", "<0><1>")
	}
}

// TestRestartedJoinLocksInOrder checks that a restarted statement that finds a new, earlier row does not hold locks
// on later rows while it waits for that row.
func TestRestartedJoinLocksInOrder(t *testing.T) {
	withJobs(t, func(j *jobQueue) {
		x, y := j.started(), j.connect()
		var changed atomic.Bool
		met := make(chan struct{})
		j.world.SetHook(func(step string, _ object.PartitionID) error {
			if step == "lock" && changed.CompareAndSwap(false, true) {
				y.do(j, "UPDATE job SET queue = 0, n = 1 WHERE id IN (1, 2); COMMIT; BEGIN; SELECT FROM job WHERE id = 1 FOR UPDATE")
				close(met)
			}
			return nil
		})
		var waiting sync.WaitGroup
		waiting.Go(func() {
			j.want(x, strings.Replace(openJobs, "j.id", "j.id + n", 1)+"ORDER BY j.id FOR UPDATE OF j", "<2><3><4><6>")
		})
		<-met
		poll.Until(j, "the statement waits for a lock", func() bool { return j.world.HasWaiter() || j.Failed() })
		if got := j.locked("job"); got != "<1>" {
			j.Errorf("%q are locked while the statement waits for the first row", got)
		}
		y.do(j, "ROLLBACK")
		waiting.Wait()
	})
}
