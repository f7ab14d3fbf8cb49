package execute_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// changing is a bank whose accounts are randomly changed, changed back and moved while a transaction reads them.
type changing struct {
	*bank
	rnd    *rand.Rand
	states []map[int]string // every committed state so far; "" means no such account
	busy   sync.Mutex       // held during a change, because hooks run concurrently
	moving object.ID        // the account being moved, if any
}

const changingIDs = 40

func newChanging(b *bank, seed uint64) *changing {
	b.reset()
	c := &changing{bank: b, rnd: rand.New(rand.NewPCG(seed, 0))}
	c.run(fmt.Sprintf("INSERT INTO a SELECT g, 100 FROM generate_series(%d, %d) AS g", accounts+1, changingIDs-5))
	now := make(map[int]string)
	for id := 1; id <= changingIDs-5; id++ {
		now[id] = "100"
	}
	c.states = append(c.states, now)
	return c
}

// change inserts, deletes or updates a random account. An existing account alternates between two values.
func (c *changing) change() {
	id := c.rnd.IntN(changingIDs) + 1
	if c.id(int64(id)) == c.moving {
		return
	}
	now := maps.Clone(c.states[len(c.states)-1])
	switch {
	case now[id] == "":
		now[id] = "100"
		c.run(fmt.Sprintf("INSERT INTO a VALUES (%d, 100)", id))
	case c.rnd.IntN(3) == 0:
		delete(now, id)
		c.run(fmt.Sprintf("DELETE FROM a WHERE id = %d", id))
	case now[id] == "100":
		now[id] = "101"
		c.run(fmt.Sprintf("UPDATE a SET n = 101 WHERE id = %d", id))
	default:
		now[id] = "100"
		c.run(fmt.Sprintf("UPDATE a SET n = 100 WHERE id = %d", id))
	}
	c.states = append(c.states, now)
}

// move finishes the move in progress, or starts moving a random account. During a move the account is in no
// partition and must not be changed.
func (c *changing) move() {
	if c.moving != "" {
		c.w.Arrive(c.moving)
		c.moving = ""
		return
	}
	c.moving = c.id(int64(c.rnd.IntN(changingIDs) + 1))
	c.w.Depart(c.moving, object.PartitionID(c.rnd.IntN(3)+1))
}

// hook returns a hook that changes or moves an account with probability 1/seldom at each step.
func (c *changing) hook(seldom int) func(string, object.PartitionID) error {
	return func(string, object.PartitionID) error {
		if !c.busy.TryLock() {
			return nil
		}
		defer c.busy.Unlock()
		switch {
		case c.rnd.IntN(seldom) > 0:
		case c.rnd.IntN(3) == 0:
			c.move()
		default:
			c.change()
		}
		return nil
	}
}

// seen reports whether any state from index since onward matches all the values in reads.
func (c *changing) seen(since int, reads map[int]string) bool {
	return slices.ContainsFunc(c.states[since:], func(state map[int]string) bool {
		for id, n := range reads {
			if state[id] != n {
				return false
			}
		}
		return true
	})
}

// TestReadsMatchOneCommittedState checks that, after each statement, everything that a transaction has read matches a
// single committed state, even if rows change and change back concurrently.
func TestReadsMatchOneCommittedState(t *testing.T) {
	bubble.Test(t, testReadsMatchOneCommittedState)
}

func testReadsMatchOneCommittedState(t *testing.T) {
	seeds := effort.Pick[uint64](24, 150)
	whole := 0
	for _, placement := range []string{"hash", "chosen"} {
		b := newBank(t, placement)
		for seed := range seeds {
			c := newChanging(b, seed)
			c.w.SetHook(c.hook(20 << (seed % 6)))
			if c.transaction(fmt.Sprintf("%s, seed %d", placement, seed), true) {
				whole++
			}
			c.w.SetHook(c.hook(1 + int(seed%4)))
			for range 4 {
				c.transaction(fmt.Sprintf("%s, seed %d, by keys", placement, seed), false)
			}
			c.w.SetHook(nil)
			if c.moving != "" {
				c.move()
			}
		}
	}
	if whole == 0 {
		t.Error("no transaction finished")
	}
}

// transaction reads random accounts by key and, if ranges is true, also by key range. It reports whether all of its
// statements succeeded.
func (c *changing) transaction(name string, ranges bool) bool {
	tx := c.x.Begin(txn.Options{})
	defer tx.Rollback()
	since, reads := len(c.states)-1, make(map[int]string)
	for step := range 40 {
		from := c.rnd.IntN(changingIDs) + 1
		to := from
		where := fmt.Sprintf("id = %d", from)
		if ranges && c.rnd.IntN(3) == 0 {
			to = min(from+5, changingIDs)
			where = fmt.Sprintf("id >= %d AND id <= %d", from, to)
		}
		out, _, err := c.in(tx, "SELECT id, n FROM a WHERE "+where)
		if code(err) == pgerror.SerializationFailure {
			return false
		}
		if err != nil {
			c.t.Fatalf("%s, step %d: %v", name, step, err)
		}
		for id := from; id <= to; id++ {
			reads[id] = ""
		}
		for _, row := range out {
			id, n, _ := strings.Cut(row, ",")
			var key int
			if _, err := fmt.Sscan(id, &key); err != nil {
				c.t.Fatal(err)
			}
			reads[key] = n
		}
		if !c.seen(since, reads) {
			c.t.Fatalf("%s, step %d: the reads match no committed state: %v", name, step, reads)
		}
	}
	return true
}

// TestAbsentRowInsertedAndDeletedElsewhere checks validation of a row that was read as absent and was then inserted and deleted in
// another partition. The transaction must not conclude that the row was absent throughout just because that
// partition responds last.
func TestAbsentRowInsertedAndDeletedElsewhere(t *testing.T) {
	bubble.Test(t, testAbsentRowInsertedAndDeletedElsewhere)
}

func testAbsentRowInsertedAndDeletedElsewhere(t *testing.T) {
	b := newBank(t, "chosen")                                                 // row n is in partition n % 3 + 1
	x, err := execute.New(execute.Config{Parallelism: 1}, b.w.Dependencies()) // query partitions sequentially
	if err != nil {
		t.Fatal(err)
	}
	b.x = x
	tx := b.x.Begin(txn.Options{})
	defer tx.Rollback()
	for _, id := range []int{3, 4, 7} {
		b.must(tx, fmt.Sprintf("SELECT * FROM a WHERE id = %d", id))
	}
	b.run("INSERT INTO a VALUES (7, 100)")
	b.w.SetCached(b.id(7), object.Location{}) // as if another node had inserted it
	b.run("UPDATE a SET n = 101 WHERE id = 5")
	reached := false
	b.w.SetHook(func(step string, p object.PartitionID) error {
		if step == "validate" && p == 2 && !reached {
			reached = true
			b.run("UPDATE a SET n = 101 WHERE id = 3")
			b.run("DELETE FROM a WHERE id = 7")
		}
		return nil
	})
	// Row 7 existed from before the update of row 5 until after the update of row 3, so no state matches all the
	// reads.
	b.fails(tx, "SELECT * FROM a WHERE id = 5", pgerror.SerializationFailure)
	if !reached {
		t.Error("nothing was validated")
	}
}

// TestStatementsValidateOnlyChangedReads checks that a statement validates only the earlier reads whose rows have
// changed, not the whole read set.
func TestStatementsValidateOnlyChangedReads(t *testing.T) {
	bubble.Test(t, testStatementsValidateOnlyChangedReads)
}

func testStatementsValidateOnlyChangedReads(t *testing.T) {
	f := newFixture(t)
	tx := f.x.Begin(txn.Options{})
	defer tx.Rollback()
	for id := range 150 {
		f.must(tx, fmt.Sprintf("SELECT a FROM t WHERE id = %d", id+1))
	}
	compared := f.w.Compared()
	f.must(nil, "UPDATE t SET a = a WHERE id = 7")
	f.must(tx, "SELECT a FROM t WHERE id = 160")
	if n := f.w.Compared() - compared; n > 2 {
		t.Errorf("%d objects were validated after one was written", n)
	}
	f.must(nil, "UPDATE t SET a = a + 1 WHERE id IN (7, 161)")
	f.fails(tx, "SELECT a FROM t WHERE id = 161", pgerror.SerializationFailure)
}

// TestLockedRowsAreNotValidated checks that a transaction that has locked every row it read sends no validation
// requests while it holds the locks, and that it validates again after losing them.
func TestLockedRowsAreNotValidated(t *testing.T) { bubble.Test(t, testLockedRowsAreNotValidated) }

func testLockedRowsAreNotValidated(t *testing.T) {
	f := newFixture(t)
	asked := f.count("validate", "snapshot")
	tx := f.x.Begin(txn.Options{})
	defer tx.Rollback()
	for id := range 10 {
		f.must(tx, fmt.Sprintf("UPDATE t SET a = a + 1 WHERE id = %d", id+1))
	}
	if n := asked.Load(); n != 0 {
		t.Errorf("%d questions", n)
	}
	f.w.LoseLocks(f.w.Held()[0].Transaction)
	f.must(nil, "UPDATE t SET a = 7 WHERE id IN (1, 11)")
	f.fails(tx, "UPDATE t SET a = a + 1 WHERE id = 11", pgerror.SerializationFailure)
}

// TestUnchangedRowContactsOnlyItsPartition checks that, once a transaction has read from every partition, reading another row
// contacts only that row's partition if the row has not changed since the earlier reads. A change to an earlier
// read is then detected at COMMIT.
func TestUnchangedRowContactsOnlyItsPartition(t *testing.T) {
	bubble.Test(t, testUnchangedRowContactsOnlyItsPartition)
}

func testUnchangedRowContactsOnlyItsPartition(t *testing.T) {
	f := newFixture(t)
	b := &bank{f}
	f.run("ALTER TABLE t RENAME TO a")
	tx := f.x.Begin(txn.Options{})
	for id := range 20 {
		f.must(tx, fmt.Sprintf("SELECT a FROM a WHERE id = %d", id+1))
	}
	f.must(nil, "UPDATE a SET a = a + 1 WHERE id = 7")
	asked, changed := f.count("validate", "snapshot"), f.w.Where(b.id(7))[0]
	for id := int64(21); id < 60; id++ {
		if f.w.Where(b.id(id))[0] != changed {
			f.must(tx, fmt.Sprintf("SELECT a FROM a WHERE id = %d", id))
			f.must(tx, fmt.Sprintf("UPDATE a SET a = 0 WHERE id = %d", id))
		}
	}
	if n := asked.Load(); n != 0 {
		t.Errorf("%d questions", n)
	}
	f.commitFails(tx, pgerror.SerializationFailure)
}

// TestRowAbsentOnlyAfterReadView checks that a row is not treated as absent in the transaction's read view just because the
// queried partition has not stored it since then. Another partition stored the row at the time of the read view.
func TestRowAbsentOnlyAfterReadView(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		b.run("INSERT INTO a SELECT g, 100 FROM generate_series(10, 30) AS g")
		home := b.w.Where(b.id(5))[0]
		local, remote := int64(10), int64(10)
		for b.w.Where(b.id(local))[0] != home {
			local++
		}
		for b.w.Where(b.id(remote))[0] == home {
			remote++
		}
		b.move(5)
		tx := b.x.Begin(txn.Options{})
		defer tx.Rollback()
		b.must(tx, fmt.Sprintf("SELECT n FROM a WHERE id = %d", local))
		b.must(tx, fmt.Sprintf("SELECT n FROM a WHERE id = %d", remote))
		b.run(fmt.Sprintf("DELETE FROM a WHERE id IN (5, %d)", remote))
		b.releaseLocations(5)
		if !b.w.Catalog().Relation("public", "a").Placement.Static { // simulate a pending insert into that partition
			if _, err := b.w.Assign(context.Background(), []catalog.LocationAssignment{{ID: b.id(5), Partition: home}}); err != nil {
				t.Fatal(err)
			}
		}
		b.fails(tx, "SELECT n FROM a WHERE id = 5", pgerror.SerializationFailure)
	})
}

// cursor is an open query whose rows are fetched between other statements of its transaction. It uses small chunks.
type cursor struct {
	*fixture
	tx *txn.Transaction
	e  *execute.Execution
}

// newCursor opens a cursor on table d, whose rows are all in partition 4, and fetches the first row. The
// transaction has also read column a of rows 1 to 4 of table u, one row in each partition.
func newCursor(t *testing.T) *cursor {
	f := newFixture(t)
	f.w.ChunkBytes = 8
	f.w.Choose = func(r routing.PlacementRequest) (parts []object.PartitionID, _ error) {
		for _, row := range r.Rows {
			parts = append(parts, object.PartitionID((row[0].Int()-1)%4+1))
		}
		return parts, nil
	}
	f.run("CREATE TABLE u (id int PRIMARY KEY, a int, b int) WITH (placement = 'chosen')")
	f.run("INSERT INTO u SELECT g, 0, 0 FROM generate_series(1, 12) AS g")
	f.run("INSERT INTO d SELECT 4 * g, 0 FROM generate_series(1, 50) AS g")
	c := &cursor{fixture: f, tx: f.x.Begin(txn.Options{})}
	t.Cleanup(c.tx.Rollback)
	f.must(c.tx, "SELECT a FROM u WHERE id IN (1, 2, 3, 4)")
	var err error
	if c.e, err = f.startIn(context.Background(), "SELECT id, a FROM d ORDER BY id", c.tx); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.e.Close)
	if _, _, err := c.e.Next(context.Background()); err != nil {
		t.Fatal(err)
	}
	return c
}

// TestCursorKeepsItsReadView checks that a cursor keeps returning rows from the state in which it was opened, even
// after the transaction has validated its earlier reads against a later state.
func TestCursorKeepsItsReadView(t *testing.T) { bubble.Test(t, testCursorKeepsItsReadView) }

func testCursorKeepsItsReadView(t *testing.T) {
	c := newCursor(t)
	c.run("UPDATE d SET a = 1 WHERE id = 200")
	c.run("UPDATE u SET a = 1 WHERE id > 4")
	c.must(c.tx, "SELECT a FROM u WHERE id IN (1, 2, 3, 4)")
	if rows, _, err := drain(c.e); err != nil || rows[len(rows)-1] != "200,0" {
		t.Fatal(rows, err)
	}
	c.fails(c.tx, "SELECT a FROM u WHERE id = 5", pgerror.SerializationFailure)
}

// TestCursorFailsAfterNewerColumnIsRead checks that a cursor fails instead of continuing in its old state once the
// transaction has seen a newer value in another column of a row that it had already read.
func TestCursorFailsAfterNewerColumnIsRead(t *testing.T) {
	bubble.Test(t, testCursorFailsAfterNewerColumnIsRead)
}

func testCursorFailsAfterNewerColumnIsRead(t *testing.T) {
	c := newCursor(t)
	c.run("UPDATE d SET a = 1 WHERE id = 200")
	c.run("UPDATE u SET b = 1 WHERE id = 1")
	if b := c.must(c.tx, "SELECT b FROM u WHERE id = 1"); b != "1" {
		t.Fatalf("b is %s", b)
	}
	if _, _, err := drain(c.e); code(err) != pgerror.SerializationFailure {
		t.Errorf("saw rows from both before and after the write: %v", err)
	}
}

// TestLockingScanErrorIsConsistent checks that a locking scan does not report an error caused by an old row version
// after it has already read a newer version of another row.
func TestLockingScanErrorIsConsistent(t *testing.T) { bubble.Test(t, testLockingScanErrorIsConsistent) }

func testLockingScanErrorIsConsistent(t *testing.T) {
	b := newBank(t, "chosen") // row n is in partition n % 3 + 1
	b.w.ChunkBytes = 1
	other, tx := b.x.Begin(txn.Options{}), b.x.Begin(txn.Options{})
	defer other.Rollback()
	defer tx.Rollback()
	b.must(other, "SELECT n FROM a WHERE id IN (2, 3, 4, 5) FOR UPDATE")
	var changed atomic.Bool
	b.w.SetHook(func(step string, p object.PartitionID) error {
		if step == "lock" && !changed.Swap(true) {
			b.run("UPDATE a SET n = 1 WHERE id IN (1, 6)")
		}
		if step == "next" && p == 1 { // an error caused by the old version of row 6
			return pgerror.New(pgerror.DivisionByZero, "division by zero")
		}
		return nil
	})
	b.fails(tx, "SELECT n FROM a ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED", pgerror.SerializationFailure)
}

// TestScanSnapshotMustMatchEarlierReads checks that a scan returns no rows from a snapshot in which an earlier read was out of
// date, even if that row has changed back by the time it is validated.
func TestScanSnapshotMustMatchEarlierReads(t *testing.T) {
	bubble.Test(t, testScanSnapshotMustMatchEarlierReads)
}

func testScanSnapshotMustMatchEarlierReads(t *testing.T) {
	for _, chunkBytes := range []int{1, 1000} {
		b := newBank(t, "chosen") // row n is in partition n % 3 + 1
		b.w.ChunkBytes = chunkBytes
		b.run("CREATE TABLE other (id int PRIMARY KEY, n int) WITH (placement = 'chosen')")
		b.run("INSERT INTO other SELECT g, 0 FROM generate_series(1, 9) AS g")
		tx := b.x.Begin(txn.Options{})
		defer tx.Rollback()
		b.must(tx, "SELECT n FROM a WHERE id = 1")
		b.run("UPDATE a SET n = 0 WHERE id = 1")
		b.run("UPDATE other SET n = 1 WHERE id = 9")
		var changed atomic.Bool
		b.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "validate" && !changed.Swap(true) {
				b.run("UPDATE other SET n = 0 WHERE id = 9")
				b.run("UPDATE a SET n = 100 WHERE id = 1")
			}
			return nil
		})
		b.fails(tx, "SELECT sum(n) FROM other", pgerror.SerializationFailure)
		b.w.SetHook(nil)
	}
}

// TestNewLockDoesNotHideLostLock checks that a transaction cannot continue after a lost lock, although it can acquire other
// locks in the same partition.
func TestNewLockDoesNotHideLostLock(t *testing.T) {
	bubble.Test(t, testNewLockDoesNotHideLostLock)
}

func testNewLockDoesNotHideLostLock(t *testing.T) {
	b := newBank(t, "chosen") // row n is in partition n % 3 + 1
	tx := b.x.Begin(txn.Options{})
	defer tx.Rollback()
	b.must(tx, "UPDATE a SET n = n WHERE id = 3 RETURNING n")
	b.w.LoseLocks(tx.ID())
	b.fails(tx, "UPDATE a SET n = n WHERE id = 6", pgerror.SerializationFailure)
	b.run("UPDATE a SET n = 1 WHERE id IN (3, 4)")
	b.fails(tx, "UPDATE a SET n = n WHERE id = 4 RETURNING n", pgerror.SerializationFailure)
}

// changeTable adds a column to a table directly in the catalog.
func (f *fixture) changeTable(name string) {
	t := f.w.Catalog().Relation("public", name)
	next := *t
	next.Columns = append(slices.Clone(t.Columns), catalog.Column{Name: "x", Type: datum.Int4})
	if _, err := f.w.AlterTable(context.Background(), catalog.TableChange{Base: refTo(t), Table: &next}); err != nil {
		f.t.Errorf("%s: %v", name, err)
	}
}

func refTo(t *catalog.Table) catalog.TableRef {
	return catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}
}

// TestLockedRowsAreRevalidatedAfterSchemaChange checks that locked rows are no longer assumed to be unchanged after their table is
// altered, truncated or dropped. Later writes by other transactions belong to a different state.
func TestLockedRowsAreRevalidatedAfterSchemaChange(t *testing.T) {
	bubble.Test(t, testLockedRowsAreRevalidatedAfterSchemaChange)
}

func testLockedRowsAreRevalidatedAfterSchemaChange(t *testing.T) {
	for name, change := range map[string]func(*fixture) error{
		"changed": func(f *fixture) error { f.changeTable("t"); return nil },
		"emptied": func(f *fixture) error {
			return f.w.TruncateTables(context.Background(), catalog.TruncateRequest{Tables: []catalog.TableRef{refTo(f.w.Catalog().Relation("public", "t"))}})
		},
		"dropped": func(f *fixture) error {
			return f.w.Drop(context.Background(), catalog.DropRequest{Tables: []catalog.TableRef{refTo(f.w.Catalog().Relation("public", "t"))}})
		},
	} {
		for id := range 8 { // some of these rows share a partition with the row of table d
			f := newFixture(t)
			f.must(nil, "INSERT INTO d VALUES (1, 1)")
			tx := f.x.Begin(txn.Options{})
			f.must(tx, fmt.Sprintf("UPDATE t SET a = a + 1 WHERE id = %d", id+1))
			if err := change(f); err != nil {
				t.Fatal(err)
			}
			f.must(nil, "UPDATE d SET a = 2 WHERE id = 1")
			if _, _, err := f.in(tx, "UPDATE d SET a = a + 1 WHERE id = 1"); code(err) != pgerror.SerializationFailure {
				t.Errorf("%s, row %d: saw rows from both before and after the write: %v", name, id+1, err)
			}
			tx.Rollback()
		}
	}
}
