package planner

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// newSpillingJobs returns a cluster in which the rows of evenRows spill and exceed the limit on row locks.
func newSpillingJobs(t *testing.T, placement string) *jobQueue {
	j := &jobQueue{T: t, world: memcluster.NewDistributed(t, 2), begin: "BEGIN"}
	disk, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	x, err := execute.New(execute.Config{TransactionBytes: 1 << 20, RowLocks: 64}, j.world.Dependencies())
	if err != nil {
		t.Fatal(err)
	}
	cfg := atLevel("READ COMMITTED")
	cfg.Disk = disk
	cfg.DefaultPlacement = j.world.DefaultPlacement
	if j.backend, err = New(cfg, Dependencies{Executor: x, Catalog: j.world, Policies: j.world}); err != nil {
		t.Fatal(err)
	}
	j.connect().do(t, fmt.Sprintf("CREATE TABLE t (id int PRIMARY KEY, n int, pad text) WITH (placement = '%s')", placement))
	return j
}

const evenRows = "INSERT INTO t SELECT 2 * g, 1, repeat('x', 1000) FROM generate_series(1, 600) g"

// TestLargeMigrationIgnoresUnrelatedLocks checks that the commit of a large transaction with a schema change waits only for
// the keys that it writes. Any other wait could be part of a deadlock that PostgreSQL does not have.
func TestLargeMigrationIgnoresUnrelatedLocks(t *testing.T) {
	bubble.Test(t, testLargeMigrationIgnoresUnrelatedLocks)
}

func testLargeMigrationIgnoresUnrelatedLocks(t *testing.T) {
	for _, placement := range []string{"hash", "chosen"} {
		for _, c := range []struct{ before, write, other string }{
			{"", evenRows, "INSERT INTO t VALUES (101, 0)"},
			{"", evenRows + " RETURNING id", "INSERT INTO t VALUES (101, 0)"},
			{evenRows, "UPDATE t SET n = 1", "SELECT FROM t WHERE id = 100 FOR KEY SHARE"},
			{evenRows, "CREATE INDEX ON t (n); UPDATE t SET n = 1", "SELECT FROM t WHERE id = 100 FOR KEY SHARE"},
		} {
			j := newSpillingJobs(t, placement)
			j.connect().do(t, c.before)
			migration, other := j.started(), j.started()
			migration.do(t, "SET lock_timeout = '5s'; CREATE TABLE u (id int); "+c.write)
			other.do(t, c.other)
			if err := migration.query(t.Context(), "COMMIT"); err != nil {
				t.Fatalf("%s with placement %s, after %s: %v", c.write, placement, c.other, err)
			}
			other.do(t, "COMMIT")
			j.want(other, "SELECT '<' || sum(n) || '>' FROM t", "<600>")
		}
	}
}

// TestLargeMigrationLocksInsertedKeys checks that such a commit waits for a writer of one of its keys before it prepares the catalog.
func TestLargeMigrationLocksInsertedKeys(t *testing.T) {
	bubble.Test(t, testLargeMigrationLocksInsertedKeys)
}

func testLargeMigrationLocksInsertedKeys(t *testing.T) {
	j := newSpillingJobs(t, "hash")
	migration, other := j.started(), j.started()
	migration.do(t, "CREATE TABLE u (id int); "+evenRows)
	other.do(t, "INSERT INTO t VALUES (100, 0)")
	var committing sync.WaitGroup
	committing.Go(func() {
		if err := migration.query(t.Context(), "COMMIT"); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.UniqueViolation {
			t.Errorf("COMMIT returned %v, want a unique violation", err)
		}
	})
	poll.Until(t, "the commit waits", j.world.HasWaiter)
	other.do(t, "CREATE TABLE v (id int); COMMIT")
	committing.Wait()
}

// TestLargeUpsertMeetsInsert checks that ON CONFLICT also resolves a conflict with a row that is inserted after the statement has
// released its lock on the key. The second attempt must keep its locks, or it could meet such rows forever.
func TestLargeUpsertMeetsInsert(t *testing.T) { bubble.Test(t, testLargeUpsertMeetsInsert) }

func testLargeUpsertMeetsInsert(t *testing.T) {
	const upsert = evenRows + " ON CONFLICT (id) DO UPDATE SET n = t.n + 1"
	for _, statements := range [][]string{{upsert}, {"BEGIN", upsert, "COMMIT"}} {
		j := newSpillingJobs(t, "hash")
		large, other := j.connect(), j.connect()
		var inside atomic.Bool
		attempts := 0
		j.world.SetHook(func(step string, _ object.PartitionID) error {
			if step != "transact" || !inside.CompareAndSwap(false, true) {
				return nil
			}
			defer inside.Store(false)
			if attempts++; attempts == 1 {
				other.do(t, "INSERT INTO t VALUES (100, 1)")
			} else if other.query(t.Context(), "SET lock_timeout = '10ms'; INSERT INTO t VALUES (4, 1)") == nil {
				t.Error("the second attempt has released a key")
			}
			return nil
		})
		for _, sql := range statements {
			large.do(t, sql)
		}
		j.world.SetHook(nil)
		j.want(other, "SELECT '<' || sum(n) || '>' FROM t", "<601>")
	}
}

// TestLookupSeesWritesThatItEvicts checks that an index lookup returns a buffered row even if the lookup itself makes that row spill.
func TestLookupSeesWritesThatItEvicts(t *testing.T) {
	bubble.Test(t, testLookupSeesWritesThatItEvicts)
}

func testLookupSeesWritesThatItEvicts(t *testing.T) {
	const groups, groupRows = 30, 50
	j := newSpillingJobs(t, "hash")
	j.connect().do(t, "CREATE INDEX ON t (n)")
	c := j.started()
	c.do(t, fmt.Sprintf("INSERT INTO t SELECT g, g %% %d, repeat('x', 2000) FROM generate_series(1, %d) g", groups, groups*groupRows))
	for n := range groups {
		c.do(t, fmt.Sprintf("INSERT INTO t VALUES (%d, %d)", 100000+n, n))
		j.want(c, fmt.Sprintf("SELECT '<' || count(*) || '>' FROM t WHERE n = %d", n), fmt.Sprintf("<%d>", groupRows+1))
	}
}

// TestLockTimeoutIgnoresSlowWrites checks that lock_timeout does not limit the work of a long search or of a large commit.
func TestLockTimeoutIgnoresSlowWrites(t *testing.T) { bubble.Test(t, testLockTimeoutIgnoresSlowWrites) }

func testLockTimeoutIgnoresSlowWrites(t *testing.T) {
	spilling, inMemory := newSpillingJobs(t, "hash"), newJobs(t, "READ COMMITTED")
	inMemory.connect().do(t, "CREATE TABLE t (id int PRIMARY KEY, n int, pad text)")
	for _, c := range []struct {
		j        *jobQueue
		sql, sum string
	}{
		{spilling, "UPDATE t SET n = 2 WHERE n = 1", "<1200>"},
		{spilling, "DELETE FROM t WHERE id > 200", "<100>"},
		{inMemory, "BEGIN; UPDATE t SET n = 3, pad = repeat('y', 5000); COMMIT", "<1800>"},
	} {
		j := c.j
		writer := j.connect()
		writer.do(t, "TRUNCATE t")
		writer.do(t, evenRows)
		writer.do(t, "SET lock_timeout = '1s'")
		var once sync.Once
		j.world.SetHook(func(step string, _ object.PartitionID) error {
			if step == "transact" {
				once.Do(func() { time.Sleep(2 * time.Second) })
			}
			return nil
		})
		if err := writer.query(t.Context(), c.sql); err != nil {
			t.Errorf("%s: %v", c.sql, err)
			continue
		}
		j.want(writer, "SELECT '<' || sum(n) || '>' FROM t", c.sum)
	}
}

// TestLockTimeoutEndsWaitsOfLargeWrites checks that such writes still fail if they wait for a row lock.
func TestLockTimeoutEndsWaitsOfLargeWrites(t *testing.T) {
	bubble.Test(t, testLockTimeoutEndsWaitsOfLargeWrites)
}

func testLockTimeoutEndsWaitsOfLargeWrites(t *testing.T) {
	j := newSpillingJobs(t, "hash")
	writer, holder := j.connect(), j.started()
	writer.do(t, evenRows)
	writer.do(t, "SET lock_timeout = '1s'")
	holder.do(t, "UPDATE t SET n = 0 WHERE id = 100; INSERT INTO t VALUES (-100, 0)")
	for _, sql := range []string{
		"UPDATE t SET n = 2 WHERE n = 1",
		"DELETE FROM t WHERE id < 110",
		"INSERT INTO t SELECT -id, n, pad FROM t WHERE id <= 400",
	} {
		start := time.Now()
		err := writer.query(t.Context(), sql)
		if took := time.Since(start); !pgerror.HasCode(err, pgerror.LockNotAvailable) || took < time.Second || took > 1500*time.Millisecond {
			t.Errorf("%s returned %v after %v, want a lock timeout after 1s to 1.5s", sql, err, took)
		}
	}
	holder.do(t, "ROLLBACK")
	j.want(writer, "SELECT '<' || sum(n) || '>' FROM t", "<600>")
}
