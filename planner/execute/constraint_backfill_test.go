package execute_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// TestBuildReadsUnchangedRowsOnce checks that a unique index build reads the rows only once if there are no concurrent
// writes.
func TestBuildReadsUnchangedRowsOnce(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		var mu sync.Mutex // guards steps
		steps := map[string]int{}
		b.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "read" && len(b.w.Catalog().Relation("public", "a").Indexes) == 0 {
				step = "probe" // asks for one row, in case the table is empty
			}
			mu.Lock()
			defer mu.Unlock()
			steps[step]++
			return nil
		})
		b.must(nil, "CREATE UNIQUE INDEX u ON a (n, id)")
		b.w.SetHook(nil)
		if steps["probe"] > 3 || steps["read"] != 3 || steps["evaluate"] > 0 {
			t.Errorf("it took %v", steps)
		}
	})
}

// TestBuildWithConcurrentWrites changes rows after an index build has read them and before it commits.
func TestBuildWithConcurrentWrites(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		b.must(nil, "DELETE FROM a")
		b.must(nil, "INSERT INTO a VALUES (1, 1), (2, 2), (3, 3), (4, 4), (5, 5), (6, 6)")
		for _, change := range []struct{ sql, taken string }{
			{"UPDATE a SET n = n + 10", ""},
			{"DELETE FROM a WHERE id = 3", ""},
			{"INSERT INTO a VALUES (7, 7)", ""},
			{"UPDATE a SET n = 12 WHERE id = 1", "Key (n)=(12) is duplicated."},
			{"", "Key (n)=(12) is duplicated."},
		} {
			var changed atomic.Bool
			b.w.SetHook(func(step string, _ object.PartitionID) error {
				if change.sql != "" && step == "transact" && changed.CompareAndSwap(false, true) {
					b.move(2)
					b.must(nil, change.sql)
				}
				return nil
			})
			_, _, err := b.in(nil, "CREATE UNIQUE INDEX u ON a (n)")
			b.w.SetHook(nil)
			if change.taken != "" {
				if failed := pgerror.As(err); failed == nil || failed.Code != pgerror.UniqueViolation || !strings.HasPrefix(failed.Detail, change.taken) {
					t.Errorf("%s: %v", change.sql, err)
				}
				continue
			}
			if err != nil {
				t.Errorf("%s: %v", change.sql, err)
			}
			b.agrees(t, change.sql)
			b.must(nil, "DROP INDEX u")
		}
	})
}

// agrees fails the test if the indexes of table a are inconsistent with its rows.
func (b *bank) agrees(t *testing.T, when string) {
	t.Helper()
	a := b.w.Catalog().TablesByName.Get(catalog.QualifiedName{Schema: catalog.PublicSchema, Name: "a"})
	problems, err := b.x.CheckTable(t.Context(), a.OID, &b.s)
	for range 10 { // some partitions may still lack a table descriptor
		if err != nil {
			problems, err = b.x.CheckTable(t.Context(), a.OID, &b.s)
		}
	}
	if err != nil || len(problems) > 0 {
		t.Errorf("%s: %v %v", when, problems, err)
	}
}

// uniqueKinds holds two statements that add a unique constraint: the first immediate, the second deferred.
var uniqueKinds = []string{"ALTER TABLE a ADD CONSTRAINT u UNIQUE (n)", "ALTER TABLE a ADD CONSTRAINT u UNIQUE (n) DEFERRABLE INITIALLY DEFERRED"}

// TestBuildWithTransientDuplicates creates two rows with the same key during an index build, so that only one of
// them owns the index entry. The entry must remain when the other row is deleted or gets a different key.
func TestBuildWithTransientDuplicates(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, add := range uniqueKinds {
			for _, changes := range []string{
				"INSERT INTO a VALUES (9, 3); DELETE FROM a WHERE id = 3",
				"INSERT INTO a VALUES (9, 3); UPDATE a SET n = 30 WHERE id = 3",
				"UPDATE a SET n = 3 WHERE id = 1; DELETE FROM a WHERE id = 3",
				"INSERT INTO a VALUES (9, 3); DELETE FROM a WHERE n = 3; INSERT INTO a VALUES (8, 3)",
				"INSERT INTO a VALUES (9, 3); DELETE FROM a WHERE id = 9",
				"INSERT INTO a VALUES (9, 3); UPDATE a SET n = id WHERE n = 3",
			} {
				b.must(nil, "DELETE FROM a")
				b.must(nil, "INSERT INTO a VALUES (1, 1), (2, 2), (3, 3)")
				var changed atomic.Bool
				b.w.SetHook(func(step string, _ object.PartitionID) error {
					if step == "transact" && changed.CompareAndSwap(false, true) {
						for sql := range strings.SplitSeq(changes, "; ") {
							b.must(nil, sql)
						}
					}
					return nil
				})
				b.must(nil, add)
				b.w.SetHook(nil)
				b.agrees(t, add+" beside "+changes)
				b.must(nil, "ALTER TABLE a DROP CONSTRAINT u")
			}
		}
	})
}

// TestBuildWithConcurrentDeferredCheck lets an index build commit after another transaction has checked the deferred
// constraint but before that transaction commits.
func TestBuildWithConcurrentDeferredCheck(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		b.must(nil, "DELETE FROM a")
		b.must(nil, "INSERT INTO a VALUES (1, 1), (2, 2), (3, 3)")
		tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
		var commits atomic.Int32
		checked, ended := make(chan struct{}), make(chan error, 1)
		b.w.SetHook(func(step string, _ object.PartitionID) error {
			if step != "transact" {
				return nil
			}
			switch commits.Add(1) {
			case 1: // the index build's commit
				b.must(tx, "DELETE FROM a WHERE id = 3")
				go func() { ended <- tx.Commit(t.Context()) }()
				<-checked
			case 2:
				close(checked)
				time.Sleep(20 * time.Millisecond)
			}
			return nil
		})
		b.must(nil, uniqueKinds[1])
		b.w.SetHook(nil)
		if err := <-ended; err != nil {
			t.Error(err)
		}
		b.agrees(t, "in the end")
	})
}

// TestValidationWithConcurrentKeyUpdate changes the primary key of an orphaned child row while the foreign key is being
// validated.
func TestValidationWithConcurrentKeyUpdate(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		b.must(nil, "CREATE TABLE child (id int PRIMARY KEY, parent int)")
		b.must(nil, "INSERT INTO child VALUES (1, 1), (2, 999)")
		b.must(nil, "ALTER TABLE child ADD CONSTRAINT unchecked FOREIGN KEY (parent) REFERENCES a NOT VALID")
		for _, sql := range []string{"ALTER TABLE child ADD FOREIGN KEY (parent) REFERENCES a", "ALTER TABLE child VALIDATE CONSTRAINT unchecked"} {
			var scanned, changed atomic.Bool
			b.w.SetHook(func(step string, _ object.PartitionID) error {
				if step == "snapshot" {
					scanned.Store(true)
				} else if step == "read" && scanned.Load() && changed.CompareAndSwap(false, true) {
					b.must(nil, "UPDATE child SET id = id + 10 WHERE parent = 999")
				}
				return nil
			})
			_, _, err := b.in(nil, sql)
			b.w.SetHook(nil)
			if failed := pgerror.As(err); !changed.Load() || failed == nil || failed.Code != pgerror.ForeignKeyViolation {
				t.Errorf("%s: %v, changed: %v", sql, err, changed.Load())
			}
		}
	})
}

// TestDeferredCheckSkipsRolledBackWrites checks that COMMIT does not touch the index entries of rows whose writes were rolled
// back to a savepoint. Other transactions may be changing those rows.
func TestDeferredCheckSkipsRolledBackWrites(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		b.must(nil, "DELETE FROM a")
		b.must(nil, "INSERT INTO a VALUES (1, 1), (2, 2), (3, 3)")
		b.must(nil, uniqueKinds[1])
		for reads := range int32(6) {
			tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
			b.must(tx, "UPDATE a SET n = n + 10 WHERE id = 3")
			_ = tx.Savepoint("s")
			b.must(tx, "UPDATE a SET n = 0 WHERE id = 1")
			_ = tx.RollbackTo("s")
			var seen atomic.Int32
			b.w.SetHook(func(step string, _ object.PartitionID) error {
				if step == "read" && seen.Add(1) == reads+1 {
					b.must(nil, "UPDATE a SET n = 3 - n WHERE id IN (1, 2)")
				}
				return nil
			})
			b.commit(tx)
			b.w.SetHook(nil)
			b.agrees(t, "during a swap")
		}
	})
}

// TestBuildWithOpenTransaction deletes or updates a row that an index build has not indexed yet, in a transaction
// that ends only after the build would have written the entry. The transaction must succeed and leave no dangling
// index entry.
func TestBuildWithOpenTransaction(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, sql := range []string{"DELETE FROM a WHERE id = 3", "UPDATE a SET n = 30 WHERE id = 3"} {
			for _, committed := range []bool{false, true} {
				b.must(nil, "DELETE FROM a")
				b.must(nil, "INSERT INTO a VALUES (1, 1), (2, 2), (3, 3)")
				tx := b.x.Begin(txn.Options{Isolation: isolationOf(committed)})
				var once sync.Once
				ended := make(chan error, 1)
				b.w.SetHook(func(step string, _ object.PartitionID) error {
					if step == "transact" {
						once.Do(func() {
							b.must(tx, sql)
							time.AfterFunc(20*time.Millisecond, func() { ended <- tx.Commit(t.Context()) })
						})
					}
					return nil
				})
				b.must(nil, "CREATE UNIQUE INDEX u ON a (n)")
				b.w.SetHook(nil)
				if err := <-ended; err != nil {
					t.Errorf("%s: %v", sql, err)
				}
				b.must(nil, "INSERT INTO a VALUES (4, 3)") // no row has n = 3 any more
				b.must(nil, "DROP INDEX u")
			}
		}
	})
}

// buildAsDeadlockVictim builds a unique index and injects a deadlock error into the first lock request for which due
// returns true. due is called for every step.
func (b *bank) buildAsDeadlockVictim(t *testing.T, due func(step string) bool) {
	t.Helper()
	var gaveWay atomic.Bool
	b.w.SetHook(func(step string, _ object.PartitionID) error {
		if due(step) && step == "lock" && gaveWay.CompareAndSwap(false, true) {
			return pgerror.New(pgerror.DeadlockDetected, "deadlock detected")
		}
		return nil
	})
	defer b.w.SetHook(nil)
	b.must(nil, "CREATE UNIQUE INDEX u ON a (n, id)")
	if !gaveWay.Load() {
		t.Error("the build did not yield")
	}
}

// TestBuildSurvivesDeadlock checks that an index build completes even if one of its transactions is chosen as a
// deadlock victim.
func TestBuildSurvivesDeadlock(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		var changed, waits atomic.Bool
		b.buildAsDeadlockVictim(t, func(step string) bool {
			if step == "transact" && changed.CompareAndSwap(false, true) {
				b.must(nil, "UPDATE a SET n = n + 1000 WHERE id = 1")
				waits.Store(true)
			}
			return waits.Load()
		})
	})
}

// TestSchemaChangeRetriesAfterDeadlock checks that autocommit DDL is retried if it deadlocks while locking its table.
func TestSchemaChangeRetriesAfterDeadlock(t *testing.T) {
	both(t, func(t *testing.T, b *bank) { b.buildAsDeadlockVictim(t, func(string) bool { return true }) })
}

// TestOnConflictDuringBuild checks that ON CONFLICT detects conflicts with rows that a running index build has not
// indexed yet.
func TestOnConflictDuringBuild(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		b.must(nil, "CREATE TABLE c (id int PRIMARY KEY, n int, m int)")
		for _, c := range []struct {
			add, conflict string
			tag           string
		}{
			{"ALTER TABLE c ADD CONSTRAINT u UNIQUE (n)", "DO NOTHING", "INSERT 0 2"},
			{"ALTER TABLE c ADD CONSTRAINT u UNIQUE (n)", "ON CONSTRAINT u DO UPDATE SET m = 7", "INSERT 0 3"},
			{"ALTER TABLE c ADD CONSTRAINT u UNIQUE (n)", "ON CONSTRAINT u DO UPDATE SET id = excluded.id", "INSERT 0 3"},
			{"ALTER TABLE c ADD CONSTRAINT u UNIQUE NULLS NOT DISTINCT (m, n)", "DO NOTHING", "INSERT 0 1"},
			{"CREATE UNIQUE INDEX u ON c ((6 / n)) WHERE n * n > 0", "DO NOTHING", "INSERT 0 2"},
		} {
			for _, committed := range []bool{false, true} {
				b.must(nil, "DELETE FROM c")
				b.must(nil, "INSERT INTO c VALUES (1, 0, 1), (2, 2, 1), (3, 3, NULL), (4, NULL, NULL)")
				var changed atomic.Bool
				b.w.SetHook(func(step string, _ object.PartitionID) error {
					if step == "transact" && changed.CompareAndSwap(false, true) {
						tx := b.x.Begin(txn.Options{Isolation: isolationOf(committed)})
						_, tag, err := b.in(tx, "INSERT INTO c VALUES (7, 3, NULL), (8, 6, 1), (9, NULL, NULL) ON CONFLICT "+c.conflict)
						if err != nil || tag != c.tag {
							t.Errorf("%v: %s, %v", c, tag, err)
						}
						b.commit(tx)
					}
					return nil
				})
				b.must(nil, c.add)
				b.w.SetHook(nil)
				b.must(nil, "ALTER TABLE c DROP CONSTRAINT IF EXISTS u")
				b.must(nil, "DROP INDEX IF EXISTS u")
			}
		}
	})
}
