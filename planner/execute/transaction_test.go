package execute_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// bank is a fixture with a table of accounts spread over several partitions. Each account starts with a balance of
// 100.
type bank struct{ *fixture }

const accounts = 6

// newBank creates a bank with the given placement policy. The special name "founded" means the policy "chosen" with
// an AtomicCreator, as when the oracle and the partitions share a Raft log.
func newBank(t *testing.T, placement string) *bank {
	w := memcluster.NewDistributed(t, 3)
	deps := w.Dependencies()
	if placement == "founded" {
		deps.AtomicCreator, placement = w, "chosen"
	}
	x, err := execute.New(execute.Config{}, deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.Close)
	b := &bank{&fixture{t: t, w: w, x: x, s: stmt.Settings{Session: &sqlfn.Session{}}}}
	b.w.Choose = func(r routing.PlacementRequest) ([]object.PartitionID, error) {
		out := make([]object.PartitionID, len(r.Rows))
		for i, row := range r.Rows {
			out[i] = object.PartitionID(row[0].Int()%3 + 1)
		}
		return out, nil
	}
	b.open(placement)
	return b
}

// open creates the table of accounts.
func (b *bank) open(placement string) {
	b.run("CREATE TABLE a (id int PRIMARY KEY, n int) WITH (placement = '" + placement + "')")
	b.insertAccounts()
}

// insertAccounts also waits for the second phase of its commit, with which the test's first write would conflict.
func (b *bank) insertAccounts() {
	b.run(insertAccounts)
	b.w.SettleCommits()
}

var insertAccounts = fmt.Sprintf("INSERT INTO a SELECT g, 100 FROM generate_series(1, %d) AS g", accounts)

// reset restores the initial accounts under a new table ID, of which neither the oracle nor the node knows anything.
// That is several times faster than a new cluster.
func (b *bank) reset() {
	t := b.w.Catalog().Relation("public", "a")
	if len(t.Columns) > 2 {
		b.run("DROP TABLE a")
		b.open(t.Placement.Policy)
		return
	}
	b.truncate(t)
	b.insertAccounts()
}

func (f *fixture) truncate(t *catalog.Table) {
	if err := f.w.TruncateTables(f.t.Context(), catalog.TruncateRequest{Tables: []catalog.TableRef{refTo(t)}}); err != nil {
		f.t.Fatal(err)
	}
}

// id returns the object ID of account n.
func (b *bank) id(n int64) object.ID {
	t := b.w.Catalog().Relation("public", "a")
	key, err := datum.AppendKey(nil, datum.NewInt(n), t.Columns[0].Type)
	if err != nil {
		b.t.Fatal(err)
	}
	return object.NewID(t.ID, key)
}

// in runs a statement in tx, or in autocommit mode if tx is nil. Like a session, it retries after ErrReplan and
// ErrRestart.
func (f *fixture) in(tx *txn.Transaction, sql string) (out []string, tag string, err error) {
	f.t.Helper()
	for range 100 {
		e, err := f.startIn(context.Background(), sql, tx)
		if err == nil {
			out, tag, err = drain(e)
			e.Close()
		}
		switch {
		case errors.Is(err, routing.ErrReplan):
			if err := f.w.Refresh(context.Background()); err != nil {
				return nil, "", err
			}
		case errors.Is(err, routing.ErrRestart):
		default:
			return out, tag, err
		}
	}
	f.t.Fatalf("%s: restarted too many times", sql)
	return nil, "", nil
}

func drain(e *execute.Execution) (out []string, tag string, err error) {
	for {
		row, ok, err := e.Next(context.Background())
		if err != nil {
			return nil, "", err
		}
		if !ok {
			return out, e.Tag(int64(len(out))), nil
		}
		cells := make([]string, len(row))
		for i, v := range row {
			if cells[i] = fmt.Sprint(v.Int()); v.IsNull() {
				cells[i] = "NULL"
			}
		}
		out = append(out, strings.Join(cells, ","))
	}
}

// must runs a statement that must succeed, and returns its rows separated by spaces.
func (f *fixture) must(tx *txn.Transaction, sql string) string {
	f.t.Helper()
	out, _, err := f.in(tx, sql)
	if err != nil {
		f.t.Fatalf("%s: %v", sql, err)
	}
	return strings.Join(out, " ")
}

// fails runs a statement that must fail with the SQLSTATE want, and returns the error.
func (f *fixture) fails(tx *txn.Transaction, sql, want string) *pgerror.Error {
	f.t.Helper()
	_, _, err := f.in(tx, sql)
	if code(err) != want {
		f.t.Fatalf("%s: %v, want %s", sql, err, want)
	}
	return pgerror.As(err)
}

func (f *fixture) commit(tx *txn.Transaction) {
	f.t.Helper()
	if err := tx.Commit(context.Background()); err != nil {
		f.t.Fatalf("COMMIT: %v", err)
	}
}

func (f *fixture) commitFails(tx *txn.Transaction, want string) *pgerror.Error {
	f.t.Helper()
	err := tx.Commit(context.Background())
	if code(err) != want {
		f.t.Fatalf("COMMIT: %v, want %s", err, want)
	}
	return pgerror.As(err)
}

func (f *fixture) want(tx *txn.Transaction, sql, want string) {
	f.t.Helper()
	if got := f.must(tx, sql); got != want {
		f.t.Errorf("%s: %q, want %q", sql, got, want)
	}
}

// clean checks that no cursors, snapshots or locks remain.
func (f *fixture) clean() {
	f.t.Helper()
	if c, s, l := f.w.Cursors(), f.w.Snapshots(), f.w.Locks(); c+s+l != 0 {
		f.t.Errorf("%d cursors, %d snapshots and %d locks are left", c, s, l)
	}
}

var placements = []string{"hash", "chosen", "founded"}

// both runs a test on a new bank for each entry of placements, which covers static and policy-chosen placement.
func both(t *testing.T, run func(t *testing.T, b *bank)) {
	for _, placement := range placements {
		bubble.Run(t, placement, func(t *testing.T) {
			b := newBank(t, placement)
			run(t, b)
			b.clean()
		})
	}
}

func TestOwnWrites(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{})
		if !tx.Empty() {
			t.Error("the transaction is not empty")
		}
		b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 1")
		b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 1")
		b.must(tx, "DELETE FROM a WHERE id = 2")
		b.must(tx, "INSERT INTO a VALUES (7, 7), (8, 8)")
		b.must(tx, "DELETE FROM a WHERE id IN (3, 8)")
		b.must(tx, "INSERT INTO a VALUES (3, 33)")
		b.must(tx, "UPDATE a SET n = n * 2 WHERE n < 100")
		b.want(tx, "SELECT id, n FROM a ORDER BY id", "1,102 3,66 4,100 5,100 6,100 7,14")
		b.want(tx, "SELECT id, n FROM a ORDER BY id DESC LIMIT 2", "7,14 6,100")
		b.want(tx, "SELECT n FROM a WHERE id = 1", "102")
		b.want(tx, "SELECT n FROM a WHERE id = 2", "")
		b.want(tx, "SELECT n FROM a WHERE id IN (2, 3, 7, 8) ORDER BY id", "66 14")
		b.want(tx, "SELECT count(*), sum(n) FROM a", "6,482")
		b.want(tx, "INSERT INTO a VALUES (3, 1) ON CONFLICT (id) DO UPDATE SET n = a.n + 1 RETURNING n", "67")
		b.want(nil, "SELECT count(*), sum(n) FROM a", "6,600")
		b.commit(tx)
		b.want(nil, "SELECT id, n FROM a ORDER BY id", "1,102 3,67 4,100 5,100 6,100 7,14")
		b.want(nil, "SELECT n FROM a WHERE id = 3", "67")
	})
}

func TestRollback(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		transacts := b.count("transact", "write")
		tx := b.x.Begin(txn.Options{})
		b.must(tx, "UPDATE a SET n = 0")
		b.must(tx, "INSERT INTO a VALUES (9, 9)")
		tx.Rollback()
		tx.Rollback()
		b.want(nil, "SELECT count(*), sum(n) FROM a", "6,600")
		tx = b.x.Begin(txn.Options{})
		b.must(tx, "SELECT * FROM a")
		b.commit(tx)
		if transacts.Load() != 0 {
			t.Errorf("%d writes were sent", transacts.Load())
		}
	})
}

// TestConflicts changes rows that a transaction has read. The transaction must not commit a write, and its later
// reads must not see an inconsistent state.
func TestConflicts(t *testing.T) {
	for _, c := range []struct{ name, first, other, then, want string }{
		{"lost update", "SELECT n FROM a WHERE id = 1", "UPDATE a SET n = 5 WHERE id = 1", "UPDATE a SET n = 101 WHERE id = 1", "key (1) of table \"a\""},
		{"read skew", "SELECT n FROM a WHERE id = 1", "UPDATE a SET n = 5 WHERE id IN (1, 2)", "SELECT n FROM a WHERE id = 2", "key (1)"},
		{"read skew of a range", "SELECT n FROM a WHERE id < 3", "UPDATE a SET n = 5 WHERE id IN (1, 4)", "SELECT n FROM a WHERE id = 4", "rows of table \"a\""},
		{"read skew in a scan", "SELECT n FROM a WHERE id = 1", "UPDATE a SET n = 5 WHERE id IN (1, 4)", "SELECT sum(n) FROM a", "key (1)"},
		{"write skew", "SELECT n FROM a WHERE id = 1; UPDATE a SET n = 0 WHERE id = 2", "UPDATE a SET n = 0 WHERE id = 1", "COMMIT", "key (1)"},
		{"phantom", "SELECT count(*) FROM a WHERE n = 100; UPDATE a SET n = 7 WHERE id = 1", "INSERT INTO a VALUES (77, 100)", "COMMIT", "rows of table"},
		{"vanished", "SELECT n FROM a WHERE id = 1; UPDATE a SET n = 0 WHERE id = 2", "DELETE FROM a WHERE id = 1", "COMMIT", "key (1)"},
		{"appeared", "SELECT n FROM a WHERE id = 50; UPDATE a SET n = 0 WHERE id = 2", "INSERT INTO a VALUES (50, 1)", "COMMIT", "key (50)"},
		{"appeared, then read", "SELECT n FROM a WHERE id = 50", "INSERT INTO a VALUES (50, 1)", "SELECT n FROM a WHERE id = 1", "key (50)"},
		{"update of a range", "UPDATE a SET n = 0 WHERE n > 50", "INSERT INTO a VALUES (50, 70)", "COMMIT", "rows of table"},
		{"changed and changed back", "SELECT * FROM a WHERE id = 1; UPDATE a SET n = 0 WHERE id = 2", "UPDATE a SET n = 5 WHERE id = 1; UPDATE a SET n = 100 WHERE id = 1", "COMMIT", "key (1)"},
	} {
		t.Run(c.name, func(t *testing.T) {
			both(t, func(t *testing.T, b *bank) {
				tx := b.x.Begin(txn.Options{})
				for _, sql := range strings.Split(c.first, "; ") {
					b.must(tx, sql)
				}
				for _, sql := range strings.Split(c.other, "; ") {
					b.must(nil, sql)
				}
				before := b.must(nil, "SELECT id, n FROM a ORDER BY id")
				var e *pgerror.Error
				if c.then == "COMMIT" {
					e = b.commitFails(tx, pgerror.SerializationFailure)
				} else {
					e = b.fails(tx, c.then, pgerror.SerializationFailure)
					b.fails(tx, "SELECT 1", pgerror.SerializationFailure)
					if tx.Err() == nil {
						t.Error("the query continued")
					}
					b.commitFails(tx, pgerror.SerializationFailure)
				}
				if !strings.Contains(e.Message, c.want) || !strings.Contains(e.Message, "could not serialize access") {
					t.Errorf("error is %q", e.Message)
				}
				if after := b.must(nil, "SELECT id, n FROM a ORDER BY id"); after != before {
					t.Errorf("was %q, is %q", before, after)
				}
			})
		})
	}
}

// TestNoConflict checks that a transaction commits if concurrent writes affect only rows that it has not read.
func TestNoConflict(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{})
		b.must(tx, "SELECT n FROM a WHERE id = 1")
		b.must(tx, "SELECT count(*) FROM a WHERE n > 1000")
		b.must(tx, "SELECT n FROM a WHERE id BETWEEN 2 AND 3")
		b.must(nil, "UPDATE a SET n = 5 WHERE id = 4")
		b.must(nil, "INSERT INTO a VALUES (9, 9)")
		b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 1")
		b.want(tx, "SELECT n FROM a WHERE id = 4", "5")
		b.must(nil, "DELETE FROM a WHERE id = 9")
		b.commit(tx)
		b.want(nil, "SELECT n FROM a WHERE id = 1", "101")
	})
}

// TestUncommittedRowLosesDirectoryEntry makes the oracle drop the directory entry of a row that a transaction has inserted but
// not committed. The transaction must still see the row. tests/fault found this bug.
func TestUncommittedRowLosesDirectoryEntry(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{})
		b.must(tx, "INSERT INTO a VALUES (20, 7)")
		b.w.Release([]object.ID{b.id(20)})
		b.w.Sweep()
		b.w.SetCached(b.id(20), object.Location{})
		b.want(tx, "SELECT id, n FROM a WHERE id IN (1, 4, 20) ORDER BY id", "1,100 4,100 20,7")
		b.want(tx, "SELECT n FROM a WHERE id = 20", "7")
		b.want(tx, "SELECT id, n FROM a WHERE n < 50", "20,7")
		b.must(tx, "UPDATE a SET n = n + 1 WHERE id IN (1, 20)")
		b.want(tx, "SELECT id, n FROM a WHERE id IN (1, 20) ORDER BY id", "1,101 20,8")
		b.commit(tx)
		b.want(nil, "SELECT id, n FROM a WHERE id IN (1, 20) ORDER BY id", "1,101 20,8")
	})
}

// TestWritesToOneRowCollapse checks that several writes to a row in one transaction collapse into one write, which is validated
// against the row's original state.
func TestWritesToOneRowCollapse(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{})
		b.must(tx, "DELETE FROM a WHERE id = 1")
		b.must(tx, "INSERT INTO a VALUES (1, 11)")
		b.must(tx, "INSERT INTO a VALUES (20, 20)")
		b.must(tx, "DELETE FROM a WHERE id = 20")
		b.must(tx, "INSERT INTO a VALUES (21, 21)")
		b.must(tx, "DELETE FROM a WHERE id = 21")
		b.must(tx, "INSERT INTO a VALUES (21, 22)")
		b.commit(tx)
		b.want(nil, "SELECT id, n FROM a WHERE id IN (1, 20, 21) ORDER BY id", "1,11 21,22")
		tx = b.x.Begin(txn.Options{})
		b.must(tx, "INSERT INTO a VALUES (30, 1)")
		b.must(tx, "DELETE FROM a WHERE id = 30")
		b.must(tx, "UPDATE a SET n = 1 WHERE id = 2")
		b.s.LockTimeout = time.Millisecond // the transaction still holds the lock on key 30
		b.fails(nil, "INSERT INTO a VALUES (30, 2)", pgerror.LockNotAvailable)
		b.s.LockTimeout = 0
		b.commit(tx)
	})
}

func TestSavepoints(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{})
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		b.must(tx, "UPDATE a SET n = 1 WHERE id = 1")
		check(tx.Savepoint("x"))
		b.must(tx, "UPDATE a SET n = 2 WHERE id = 1")
		b.must(tx, "DELETE FROM a WHERE id = 2")
		check(tx.Savepoint("x")) // shadows the first savepoint x
		b.must(tx, "INSERT INTO a VALUES (2, 22), (40, 40)")
		b.fails(tx, "INSERT INTO a VALUES (40, 41)", pgerror.UniqueViolation)
		check(tx.RollbackTo("x"))
		b.want(tx, "SELECT id, n FROM a WHERE id IN (1, 2, 40)", "1,2")
		check(tx.RollbackTo("x")) // the savepoint survives ROLLBACK TO
		check(tx.Savepoint("y"))
		b.must(tx, "UPDATE a SET n = 3 WHERE id = 1")
		check(tx.ReleaseSavepoint("y"))
		b.want(tx, "SELECT n FROM a WHERE id = 1", "3")
		check(tx.ReleaseSavepoint("x"))
		check(tx.RollbackTo("x")) // the first savepoint x
		b.want(tx, "SELECT id, n FROM a WHERE id IN (1, 2, 40) ORDER BY id", "1,1 2,100")
		for _, err := range []error{tx.RollbackTo("y"), tx.ReleaseSavepoint("z")} {
			if code(err) != "3B001" {
				t.Errorf("error is %v", err)
			}
		}
		check(tx.ReleaseSavepoint("x"))
		if code(tx.RollbackTo("x")) != "3B001" {
			t.Error("the savepoint still exists after it was released")
		}
		b.commit(tx)
		b.want(nil, "SELECT id, n FROM a ORDER BY id", "1,1 2,100 3,100 4,100 5,100 6,100")

		// Rolling back to a savepoint does not remove reads from the read set.
		tx = b.x.Begin(txn.Options{})
		check(tx.Savepoint("x"))
		b.must(tx, "SELECT n FROM a WHERE id = 1")
		check(tx.RollbackTo("x"))
		b.must(tx, "UPDATE a SET n = 1 WHERE id = 2")
		b.must(nil, "UPDATE a SET n = 9 WHERE id = 1")
		b.commitFails(tx, pgerror.SerializationFailure)
	})
}

func TestNotAllowedInTransactionBlock(t *testing.T) { bubble.Test(t, testNotAllowedInTransactionBlock) }

func testNotAllowedInTransactionBlock(t *testing.T) {
	b := newBank(t, "hash")
	tx := b.x.Begin(txn.Options{})
	for _, sql := range []string{"ALTER PARTITION 1 SET (accepting = true)",
		"MOVE a WHERE id = 1 TO PARTITION 1", "EXPLAIN ANALYZE MOVE a WHERE id = 1 TO PARTITION 1"} {
		if e := b.fails(tx, sql, pgerror.ActiveSQLTransaction); !strings.Contains(e.Message, "cannot run inside a transaction block") {
			t.Errorf("%s: %q", sql, e.Message)
		}
	}
	tx.Rollback()
	tx = b.x.Begin(txn.Options{ReadOnly: true})
	b.fails(tx, "UPDATE a SET n = 1", pgerror.ReadOnlySQLTransaction)
	b.fails(tx, "INSERT INTO a VALUES (9, 9)", pgerror.ReadOnlySQLTransaction)
	b.want(tx, "SELECT sum(n) FROM a", "600")
	b.commit(tx)
}

// TestTransactionMemoryLimit checks that both writes and reads count toward a transaction's memory limit.
func TestTransactionMemoryLimit(t *testing.T) { bubble.Test(t, testTransactionMemoryLimit) }

func testTransactionMemoryLimit(t *testing.T) {
	b := newBank(t, "hash")
	tx := b.x.Begin(txn.Options{MaxBytes: 20000})
	b.fails(tx, "INSERT INTO a SELECT g, g FROM generate_series(100, 1000) AS g", pgerror.ProgramLimitExceeded)
	tx.Rollback()
	tx = b.x.Begin(txn.Options{MaxBytes: 20000})
	var err error
	for i := 0; err == nil && i < 1000; i++ {
		_, _, err = b.in(tx, fmt.Sprintf("SELECT n FROM a WHERE id = %d", i))
	}
	if code(err) != pgerror.ProgramLimitExceeded {
		t.Errorf("error is %v", err)
	}
	tx.Rollback()
}

// TestOpenScan resumes an open query after other statements of its transaction have run. The query must return rows
// consistent with the transaction's other reads, or fail.
func TestOpenScan(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, change := range []bool{false, true} {
			b.w.ChunkBytes = 1
			tx := b.x.Begin(txn.Options{})
			e, err := b.startIn(context.Background(), "SELECT id FROM a ORDER BY id", tx)
			if err != nil {
				t.Fatal(err)
			}
			if _, _, err := e.Next(context.Background()); err != nil {
				t.Fatal(err)
			}
			if change {
				b.must(nil, "UPDATE a SET n = n + 1 WHERE id = 6")
			}
			// If change is true, this read sees a state in which the scan's last row has been updated.
			b.must(tx, "SELECT n FROM a WHERE id = 1000")
			n := 0
			for err == nil {
				var ok bool
				if _, ok, err = e.Next(context.Background()); !ok {
					break
				}
				n++
			}
			e.Close()
			if change && code(err) != pgerror.SerializationFailure || !change && (err != nil || n != accounts-1) {
				t.Errorf("change %v: %d rows, error %v", change, n, err)
			}
			tx.Rollback()
		}
	})
}

// TestInsertSelectIsAtomic checks that INSERT ... SELECT is atomic when its source table changes concurrently.
func TestInsertSelectIsAtomic(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		b.run("CREATE TABLE copy (id int PRIMARY KEY, n int)")
		changes := 0
		b.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "transact" && changes < 2 {
				changes++
				b.w.SetHook(nil)
				b.must(nil, fmt.Sprintf("UPDATE a SET n = %d WHERE id = 1", changes))
			}
			return nil
		})
		b.must(nil, "INSERT INTO copy SELECT id, n FROM a")
		b.w.SetHook(nil)
		b.want(nil, "SELECT n FROM copy WHERE id = 1", "1")
		b.want(nil, "SELECT count(*), sum(n) FROM copy", "6,501")
	})
}

func TestExplainShowsPartitions(t *testing.T) { bubble.Test(t, testExplainShowsPartitions) }

func testExplainShowsPartitions(t *testing.T) {
	b := newBank(t, "hash")
	for sql, want := range map[string]string{
		"EXPLAIN SELECT n FROM a WHERE id = 1":                  "Atomicity: one partition",
		"EXPLAIN SELECT n FROM a":                               "Atomicity: consistent read across partitions",
		"EXPLAIN UPDATE a SET n = 1":                            "Atomicity: atomic write across partitions",
		"EXPLAIN UPDATE a SET n = 1 WHERE id IN (1, 2, 3, 4)":   "Atomicity: atomic write across partitions",
		"EXPLAIN ANALYZE UPDATE a SET n = 1 WHERE id = 1":       "Rows Scanned: 1",
		"EXPLAIN ANALYZE DELETE FROM a WHERE id IN (5, 6, 777)": "Rows Scanned: 2",
	} {
		for _, tx := range []*txn.Transaction{nil, b.x.Begin(txn.Options{})} {
			e, err := b.startIn(context.Background(), sql, tx)
			if err != nil {
				t.Fatal(err)
			}
			var lines []string
			for {
				row, ok, err := e.Next(context.Background())
				if err != nil {
					t.Fatal(err)
				}
				if !ok {
					break
				}
				lines = append(lines, row[0].Text())
			}
			if !slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, want) }) && (tx == nil || !strings.Contains(sql, "DELETE")) {
				t.Errorf("%s: %s", sql, strings.Join(lines, "\n"))
			}
		}
	}
}

// TestExplainAnalyzeRunsModifyingCTEOnce checks that EXPLAIN ANALYZE executes a data-modifying CTE exactly once, whether or not
// its rows are read.
func TestExplainAnalyzeRunsModifyingCTEOnce(t *testing.T) {
	bubble.Test(t, testExplainAnalyzeRunsModifyingCTEOnce)
}

func testExplainAnalyzeRunsModifyingCTEOnce(t *testing.T) {
	b := newBank(t, "hash")
	b.must(nil, "EXPLAIN ANALYZE WITH w AS (INSERT INTO a (id, n) VALUES (1001, 1) RETURNING id) SELECT 1")
	b.must(nil, "EXPLAIN ANALYZE WITH w AS (UPDATE a SET n = n + 1 WHERE id = 1001) UPDATE a SET n = 7 WHERE id = 1")
	b.must(nil, "EXPLAIN ANALYZE WITH w AS (UPDATE a SET n = n + 1 WHERE id = 1001 RETURNING n) SELECT * FROM w")
	b.want(nil, "SELECT n FROM a WHERE id = 1001", "3")
}

// TestRestartUndoesEarlierAttempt checks that a restarted statement does not see the writes of its previous attempt.
func TestRestartUndoesEarlierAttempt(t *testing.T) { bubble.Test(t, testRestartUndoesEarlierAttempt) }

func testRestartUndoesEarlierAttempt(t *testing.T) {
	b := newBank(t, "chosen")
	b.run("CREATE TABLE u (id int PRIMARY KEY, label int UNIQUE)")
	for _, sql := range []string{
		"INSERT INTO u VALUES (%[1]d, %[1]d)",
		"WITH w AS (INSERT INTO u VALUES (%[1]d, NULL) RETURNING id) UPDATE a SET n = n + 1 WHERE id IN (SELECT id FROM w)",
	} {
		for step, reached := 1, true; reached; step++ {
			sql := fmt.Sprintf(sql, step)
			var calls atomic.Int32 // hooks run concurrently
			b.w.SetHook(func(call string, _ object.PartitionID) error {
				if call == "locate" || call == "confirm" { // directory lookups do not depend on the plan
					return nil
				}
				if calls.Add(1) == int32(step) {
					return routing.ErrReplan
				}
				return nil
			})
			tx := b.x.Begin(txn.Options{})
			b.must(tx, sql)
			reached = calls.Load() >= int32(step)
			b.w.SetHook(nil)
			if rows := b.must(tx, "SELECT id FROM u"); rows != fmt.Sprint(step) {
				t.Errorf("%s, restarted at step %d: %v", sql, step, rows)
			}
			tx.Rollback()
		}
	}
}

// TestRangeAtHomeNeedsNoSnapshot checks that a range update in a transaction takes no snapshot if all its rows have
// the same home partition.
func TestRangeAtHomeNeedsNoSnapshot(t *testing.T) { bubble.Test(t, testRangeAtHomeNeedsNoSnapshot) }

func testRangeAtHomeNeedsNoSnapshot(t *testing.T) {
	b := newBank(t, placements[0])
	b.must(nil, "CREATE TABLE line (o int, n int, v int, PRIMARY KEY (o, n)) WITH (placement = 'column', 'placement.columns' = 'o')")
	b.must(nil, "INSERT INTO line VALUES (1, 1, 0), (1, 2, 0), (2, 1, 0)")
	b.w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "snapshot" {
			t.Error("the statement took a snapshot")
		}
		return nil
	})
	tx := b.x.Begin(txn.Options{})
	b.must(tx, "INSERT INTO line VALUES (1, 3, 5)")
	b.must(tx, "UPDATE line SET v = v + 1 WHERE o = 1")
	b.commit(tx)
	b.w.SetHook(nil)
	b.want(nil, "SELECT v FROM line ORDER BY o, n", "1 1 6 0")
}
