package planner

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// TestSchemaChangeWaitsForForeignKeys checks that a transaction that locked rows of a table through a foreign key
// can keep using that table while DDL on the table waits for the transaction.
func TestSchemaChangeWaitsForForeignKeys(t *testing.T) {
	bubble.Test(t, testSchemaChangeWaitsForForeignKeys)
}

func testSchemaChangeWaitsForForeignKeys(t *testing.T) {
	for _, c := range []struct{ statement, table string }{
		{"INSERT INTO job VALUES (7, 0, 0)", "queue"},
		{"DELETE FROM queue WHERE id = 0", "job"},
	} {
		j := newJobs(t, "READ COMMITTED")
		j.connect().do(t, "ALTER TABLE job ADD FOREIGN KEY (queue) REFERENCES queue ON DELETE CASCADE")
		x, changer, reader := j.started(), j.connect(), j.connect()
		x.do(t, c.statement)
		var changing sync.WaitGroup
		changing.Go(func() { changer.do(t, "ALTER TABLE "+c.table+" ADD more int") })
		for reader.query(context.Background(), "SET lock_timeout = '10ms'; SELECT FROM "+c.table) == nil { // until the DDL has claimed the table
			time.Sleep(time.Millisecond)
		}
		if err := x.query(context.Background(), "SET lock_timeout = '5s'; SELECT FROM "+c.table+"; COMMIT"); err != nil {
			t.Errorf("behind %s: %v", c.statement, err)
		}
		changing.Wait()
	}
}

// TestStatementWaitsForSchemaChange checks that a statement that was planned before a schema change, and then waited
// for it, runs against the changed table.
func TestStatementWaitsForSchemaChange(t *testing.T) {
	bubble.Test(t, testStatementWaitsForSchemaChange)
}

func testStatementWaitsForSchemaChange(t *testing.T) {
	for _, c := range []struct{ change, statement, want string }{
		{"TRUNCATE log", "INSERT INTO log VALUES (1)", "INSERT 0 1"}, // inserts with hidden keys contact no partition
		{"ALTER TABLE log ADD more int", "INSERT INTO log VALUES (1)", "INSERT 0 1"},
		{"ALTER TABLE queue ADD more int", "SELECT * FROM queue", "more"},
		{"ALTER TABLE queue ADD more int", "SET CONSTRAINTS ALL IMMEDIATE", "SET CONSTRAINTS"},
	} {
		j := newJobs(t, "READ COMMITTED")
		x, changer := j.started(), j.connect()
		changer.do(t, "CREATE TABLE log (n int); ALTER TABLE job ADD FOREIGN KEY (queue) REFERENCES queue INITIALLY DEFERRED")
		x.do(t, "SELECT FROM job FOR UPDATE; INSERT INTO job VALUES (7, 0, 0)") // FOR UPDATE prevents a replay of the transaction
		var waiting sync.WaitGroup
		var once sync.Once
		j.world.SetHook(func(step string, _ object.PartitionID) error {
			if step == "locked" {
				once.Do(func() {
					waiting.Go(func() {
						err := x.query(context.Background(), c.statement+"; COMMIT")
						if got := x.take(); err != nil || !strings.Contains(got, c.want) {
							t.Errorf("%s behind %s: %s, %v", c.statement, c.change, got, err)
						}
					})
					time.Sleep(50 * time.Millisecond) // let the statement be planned and start waiting
				})
			}
			return nil
		})
		changer.do(t, c.change)
		waiting.Wait()
	}
}

// TestFailedIndexWaitsForTransactions checks that transactions that began during an index build can commit before
// the failed build is rolled back.
func TestFailedIndexWaitsForTransactions(t *testing.T) {
	bubble.Test(t, testFailedIndexWaitsForTransactions)
}

func testFailedIndexWaitsForTransactions(t *testing.T) {
	j := newJobs(t, "READ COMMITTED")
	x, changer := j.started(), j.connect()
	var committing sync.WaitGroup
	var begun atomic.Bool
	j.world.SetHook(func(step string, _ object.PartitionID) error {
		if step == "read" && begun.CompareAndSwap(false, true) {
			x.do(t, "SELECT FROM queue FOR UPDATE; INSERT INTO job VALUES (7, 0, 7)")
			committing.Go(func() {
				time.Sleep(100 * time.Millisecond) // let the build find the duplicate
				if err := x.query(context.Background(), "COMMIT"); err != nil {
					t.Error(err)
				}
			})
		}
		return nil
	})
	if err := changer.query(context.Background(), "CREATE UNIQUE INDEX ON job (n)"); err == nil || !begun.Load() {
		t.Errorf("the index: %v", err)
	}
	committing.Wait()
}

// TestCanceledIndexWaitsForTransactions checks that the removal of a canceled index waits for a transaction that began
// during the build. The transaction commits once the removal has claimed the table.
func TestCanceledIndexWaitsForTransactions(t *testing.T) {
	bubble.Test(t, testCanceledIndexWaitsForTransactions)
}

func testCanceledIndexWaitsForTransactions(t *testing.T) {
	j := newJobs(t, "READ COMMITTED")
	x, changer, reader := j.started(), j.connect(), j.connect()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var committing sync.WaitGroup
	var begun, returned atomic.Bool
	j.world.SetHook(func(step string, _ object.PartitionID) error {
		if step == "read" && begun.CompareAndSwap(false, true) {
			x.do(t, "SELECT FROM queue FOR UPDATE; INSERT INTO job VALUES (7, 0, 7)")
			cancel()
			committing.Go(func() {
				for !returned.Load() && reader.query(context.Background(), "SET lock_timeout = '10ms'; DELETE FROM job WHERE id = 0") == nil {
					time.Sleep(time.Millisecond)
				}
				if err := x.query(context.Background(), "COMMIT"); err != nil {
					t.Error(err)
				}
			})
		}
		return nil
	})
	if err := changer.query(ctx, "CREATE UNIQUE INDEX made ON job (n, id)"); err == nil || !begun.Load() {
		t.Errorf("the index: %v", err)
	}
	returned.Store(true)
	committing.Wait()
	j.want(reader, "SELECT '<' || count(*) || '>' FROM pg_class WHERE relname = 'made'", "<0>")
}

// TestRefreshInTransactionDoesNotWaitForCommit runs statements that need the latest catalog but do not change it. The commit of a
// schema change does not continue until they end, so waiting for it would be a deadlock that nothing detects.
func TestRefreshInTransactionDoesNotWaitForCommit(t *testing.T) {
	bubble.Test(t, testRefreshInTransactionDoesNotWaitForCommit)
}

func testRefreshInTransactionDoesNotWaitForCommit(t *testing.T) {
	j := newJobs(t, "READ COMMITTED")
	x, changer := j.started(), j.started()
	changer.do(t, "CREATE TABLE made (id int); UPDATE job SET n = 1 WHERE id = 1")
	x.do(t, "SELECT FROM job WHERE id = 2 FOR UPDATE")
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var prepared atomic.Bool
	j.world.SetHook(func(step string, _ object.PartitionID) error {
		if step != "transact" || prepared.Swap(true) {
			return nil
		}
		for _, statement := range []string{"ANALYZE queue", "REINDEX TABLE queue", "CREATE TABLE IF NOT EXISTS queue (id int)", "DROP TABLE IF EXISTS absent"} {
			if err := x.query(ctx, statement); err != nil {
				t.Errorf("%s returns %v, want no wait", statement, err)
				break
			}
		}
		return nil
	})
	if changer.do(t, "COMMIT"); !prepared.Load() {
		t.Error("the commit was not interrupted")
	}
	x.do(t, "ROLLBACK")
}

// TestCommitThatLostLocksDoesNotBlockSchemaChanges changes the schema in a transaction that has taken the lost row lock of
// another schema change.
func TestCommitThatLostLocksDoesNotBlockSchemaChanges(t *testing.T) {
	bubble.Test(t, testCommitThatLostLocksDoesNotBlockSchemaChanges)
}

func testCommitThatLostLocksDoesNotBlockSchemaChanges(t *testing.T) {
	j := newJobs(t, "READ COMMITTED")
	x, changer := j.started(), j.started()
	changer.do(t, "CREATE TABLE made (id int); UPDATE job SET n = 1 WHERE id = 1")
	j.world.LoseLocks(j.world.Held()[0].Transaction)
	x.do(t, "SELECT FROM job WHERE id = 1 FOR UPDATE")
	if err := changer.query(t.Context(), "COMMIT"); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("COMMIT returns %v, want 40001", err)
	}
	x.do(t, "SET statement_timeout = '30s'")
	x.do(t, "ALTER TABLE queue ADD more int; COMMIT")
}

// TestPreparedSchemaChangeDoesNotWaitForLostLocks loses the row lock after the catalog was prepared. The row's new holder may
// need the catalog, so the commit must not wait for it.
func TestPreparedSchemaChangeDoesNotWaitForLostLocks(t *testing.T) {
	bubble.Test(t, testPreparedSchemaChangeDoesNotWaitForLostLocks)
}

func testPreparedSchemaChangeDoesNotWaitForLostLocks(t *testing.T) {
	j := newJobs(t, "READ COMMITTED")
	x, changer := j.started(), j.started()
	changer.do(t, "SET lock_timeout = '30s'; CREATE TABLE made (id int); UPDATE job SET n = 1 WHERE id = 1")
	j.world.SetHook(func(step string, _ object.PartitionID) error {
		if step == "transact" {
			j.world.SetHook(nil)
			j.world.LoseLocks(j.world.Held()[0].Transaction)
			x.do(t, "SELECT FROM job WHERE id = 1 FOR UPDATE")
		}
		return nil
	})
	if err := changer.query(t.Context(), "COMMIT"); err == nil || pgerror.From(err).Code != pgerror.SerializationFailure {
		t.Errorf("COMMIT returns %v, want 40001", err)
	}
	x.do(t, "CREATE TABLE made (id int); COMMIT")
}

// TestPartitionsEnforceTableLocks commits a transaction on a node that receives no claims, as during a network partition.
func TestPartitionsEnforceTableLocks(t *testing.T) { bubble.Test(t, testPartitionsEnforceTableLocks) }

func testPartitionsEnforceTableLocks(t *testing.T) {
	const (
		read     = "SELECT n FROM job WHERE id = 1; UPDATE queue SET open = NOT open"
		write    = "UPDATE job SET n = 9 WHERE id = 1"
		index    = "CREATE UNIQUE INDEX ON job (n, id)"
		validate = "ALTER TABLE job VALIDATE CONSTRAINT small"
	)
	for _, c := range []struct{ statement, change, want string }{
		{read, index, ""},
		{read, "BEGIN; " + index, ""},
		{read, "BEGIN; " + index + "; TRUNCATE job", pgerror.SerializationFailure},
		{write, index, pgerror.SerializationFailure},
		{write, "BEGIN; " + validate, ""},
		{write, "BEGIN; " + validate + "; " + index + "; COMMIT", pgerror.SerializationFailure},
		{write + "; SET lock_timeout = 50; SELECT FROM queue", "BEGIN; LOCK job IN SHARE MODE", pgerror.LockNotAvailable},
	} {
		j := newJobs(t, "SERIALIZABLE")
		changer, x := j.connect(), connect(t, newBackend(t, j.world, atLevel("SERIALIZABLE")), nil)
		changer.do(t, "ALTER TABLE job ADD CONSTRAINT small CHECK (n < 10) NOT VALID")
		x.do(t, "BEGIN; SELECT FROM queue FOR UPDATE; "+c.statement) // FOR UPDATE prevents a replay of the transaction
		changer.do(t, c.change)
		got := ""
		if err := x.query(t.Context(), "COMMIT"); err != nil {
			got = pgerror.From(err).Code
		}
		if got != c.want {
			t.Errorf("COMMIT of %q after %q returns SQLSTATE %q, want %q", c.statement, c.change, got, c.want)
		}
		changer.do(t, "ROLLBACK")
	}
}
