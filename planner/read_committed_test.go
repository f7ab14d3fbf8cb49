package planner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestReadCommittedWriteUsesConsistentReads runs READ COMMITTED statements that read several times and then write. Another
// transaction commits before each step in turn. The statement must see either all of that transaction's changes or
// none.
func TestReadCommittedWriteUsesConsistentReads(t *testing.T) {
	bubble.Test(t, testReadCommittedWriteUsesConsistentReads)
}

func testReadCommittedWriteUsesConsistentReads(t *testing.T) {
	const (
		family = "SELECT FROM parent WHERE id = 3 FOR UPDATE NOWAIT; INSERT INTO parent VALUES (3, 0); INSERT INTO child VALUES (3, 3)"
		lock   = "SELECT FROM parent WHERE id = 2 FOR UPDATE NOWAIT; "
		merge  = "MERGE INTO parent USING (VALUES (2)) s (id) ON parent.id = s.id "
	)
	for _, c := range []struct {
		statement, other string
		want             []string // the allowed contents of table parent
	}{
		{"DELETE FROM parent WHERE id <> ALL (ARRAY(SELECT parent FROM child))", family, []string{"1:0 3:0"}},
		{"DELETE FROM parent WHERE id IN (2, 3) AND id NOT IN (SELECT parent FROM child)", family, []string{"1:0 3:0"}},
		{"DELETE FROM parent WHERE NOT EXISTS (SELECT FROM child WHERE parent = parent.id)", family, []string{"1:0 3:0"}},
		{"UPDATE parent SET n = (SELECT count(*) FROM child)", family, []string{"1:1 2:1 3:0", "1:2 2:2 3:2"}},
		{"INSERT INTO parent SELECT 9, (SELECT count(*) FROM parent) - (SELECT count(*) FROM child)", family, []string{"1:0 2:0 3:0 9:1"}},
		{`WITH lonely AS (SELECT p.id FROM parent p LEFT JOIN child c ON c.parent = p.id WHERE c.id IS NULL FOR UPDATE OF p)
			UPDATE parent SET n = 7 FROM lonely WHERE lonely.id = parent.id`, family, []string{"1:0 2:7 3:0"}},
		{merge + "WHEN MATCHED AND n > 0 THEN UPDATE SET n = n - 1 WHEN MATCHED THEN DELETE",
			lock + "UPDATE parent SET n = 5 WHERE id = 2", []string{"1:0 2:4"}},
		{merge + "WHEN MATCHED AND n = 0 THEN UPDATE SET n = n + 1", lock + "UPDATE parent SET n = 5 WHERE id = 2", []string{"1:0 2:5"}},
		{merge + "WHEN MATCHED THEN UPDATE SET n = n + 1 WHEN NOT MATCHED THEN INSERT VALUES (s.id, 8)",
			lock + "DELETE FROM parent WHERE id = 2", []string{"1:0 2:8"}},
	} {
		for before := int64(1); ; before++ {
			got, met := runWithConcurrentTransaction(t, c.statement, c.other, before)
			if !met {
				break
			}
			if !slices.ContainsFunc(c.want, func(want string) bool { return strings.Contains(got, "["+want+"]") }) {
				t.Errorf("%s\nwith the concurrent commit before step %d: %s, want one of %q", c.statement, before, got, c.want)
			}
		}
	}
}

// runWithConcurrentTransaction executes a statement in READ COMMITTED, and runs another transaction before the given step. It returns the
// rows of table parent. met is false if there is no such step, or if the other transaction would have to wait.
func runWithConcurrentTransaction(t *testing.T, statement, other string, before int64) (rows string, met bool) {
	w := memcluster.New(t, 1)
	defer w.Close()
	b := newBackend(t, w, Config{})
	x, y := connect(t, b, nil), connect(t, b, nil)
	x.do(t, `CREATE TABLE parent (id int PRIMARY KEY, n int); CREATE TABLE child (id int PRIMARY KEY, parent int);
		INSERT INTO parent VALUES (1, 0), (2, 0); INSERT INTO child VALUES (1, 1)`)
	x.do(t, "BEGIN ISOLATION LEVEL READ COMMITTED")
	var steps atomic.Int64
	w.SetHook(func(string, object.PartitionID) error {
		if steps.Add(1) == before {
			err := y.query(context.Background(), other)
			if e := pgerror.As(err); err != nil && (e == nil || e.Code != pgerror.LockNotAvailable) {
				t.Errorf("%s: %v", other, err)
			}
			met = err == nil
		}
		return nil
	})
	x.do(t, statement)
	w.SetHook(nil)
	return x.do(t, "COMMIT; SELECT '[' || string_agg(id || ':' || n, ' ' ORDER BY id) || ']' FROM parent"), met
}

// A condition with random() is evaluated once per row, even though the row is read before it is locked and again
// afterwards.
func TestVolatileConditionIsEvaluatedOncePerLockedRow(t *testing.T) {
	bubble.Test(t, testVolatileConditionIsEvaluatedOncePerLockedRow)
}

func testVolatileConditionIsEvaluatedOncePerLockedRow(t *testing.T) {
	x := connect(t, newBackend(t, memcluster.NewDistributed(t, 3), Config{}), nil)
	x.do(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 2000)")
	rows := x.do(t, "SELECT 'drawn' FROM t WHERE random() < 0.5 FOR UPDATE SKIP LOCKED")
	if got := strings.Count(rows, "drawn"); got < 800 || got > 1200 {
		t.Errorf("%d of 2000 rows", got)
	}
}

// A READ COMMITTED statement finishes even if another session inserts a row before each of its steps.
func TestReadCommittedIsNotStarved(t *testing.T) { bubble.Test(t, testReadCommittedIsNotStarved) }

func testReadCommittedIsNotStarved(t *testing.T) {
	for _, statement := range []string{
		"UPDATE job SET n = 1",
		"UPDATE job SET code = -id",
		"DELETE FROM job WHERE n = 0",
		"SELECT FROM job FOR UPDATE",
		"SELECT FROM job ORDER BY id DESC LIMIT 1 FOR UPDATE",
		"WITH u AS (UPDATE job SET n = 1 RETURNING id) SELECT count(*) FROM u",
		"INSERT INTO queue SELECT -count(*), true FROM job",
		"UPDATE queue SET open = (SELECT sum(n) > 0 FROM job)",
	} {
		for _, form := range []string{"%s", "BEGIN; SELECT FROM queue FOR SHARE; %s; COMMIT"} {
			j := newJobs(t, "READ COMMITTED")
			x, y := j.connect(), j.connect()
			x.do(t, "ALTER TABLE job ADD code int UNIQUE")
			y.do(t, "SET lock_timeout = '10ms'")
			var busy sync.Mutex
			last := 6 // guarded by busy
			j.world.SetHook(func(step string, _ object.PartitionID) error {
				if step == "lookup" || !busy.TryLock() { // there is one lookup per row
					return nil
				}
				defer busy.Unlock()
				if last++; last > 500 {
					return errors.New("the statement does not finish")
				}
				_ = y.query(context.Background(), fmt.Sprintf("INSERT INTO job VALUES (%d, 0, 0)", last)) // fails if the table is locked
				return nil
			})
			if err := x.query(context.Background(), fmt.Sprintf(form, statement)); err != nil {
				t.Errorf(form+": %v", statement, err)
			}
			j.world.SetHook(nil)
		}
	}
}

// READ COMMITTED locks every row that it writes, even beyond the limit on row locks that applies to other
// transactions.
func TestReadCommittedLocksAllWrittenRows(t *testing.T) {
	bubble.Test(t, testReadCommittedLocksAllWrittenRows)
}

func testReadCommittedLocksAllWrittenRows(t *testing.T) {
	j := newJobs(t, "READ COMMITTED")
	x := j.started()
	x.do(t, "INSERT INTO queue SELECT generate_series(2, 65537); UPDATE job SET n = 1 WHERE id = 1; DELETE FROM job WHERE queue = 0")
	if got := j.locked("job"); got != "<1><2><4><6>" {
		t.Errorf("%q are locked", got)
	}
}

// A transaction locks a row before and after it moves, and then rolls back to a savepoint. Its commit must not fail
// because of lost locks.
func TestSavepointReleasesLockOnMovedRow(t *testing.T) {
	bubble.Test(t, testSavepointReleasesLockOnMovedRow)
}

func testSavepointReleasesLockOnMovedRow(t *testing.T) {
	j := newJobs(t, "READ COMMITTED")
	x, y := j.started(), j.connect()
	y.do(t, "MOVE job WHERE id = 1 TO PARTITION 1")
	x.do(t, "SAVEPOINT s; SELECT FROM job WHERE id = 1 FOR UPDATE")
	y.do(t, "MOVE job WHERE id = 1 TO PARTITION 2")
	x.do(t, "SELECT FROM job WHERE id = 1 FOR UPDATE; ROLLBACK TO s; COMMIT")
}
