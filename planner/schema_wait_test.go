package planner

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// TestSchemaChangeWaitsForForeignKeys: a transaction that has locked rows of a table by a foreign key goes on with that table while a
// schema change waits for it.
func TestSchemaChangeWaitsForForeignKeys(t *testing.T) {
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
		for reader.query(context.Background(), "SET lock_timeout = '10ms'; SELECT FROM "+c.table) == nil { // until the table is claimed
		}
		if err := x.query(context.Background(), "SET lock_timeout = '5s'; SELECT FROM "+c.table+"; COMMIT"); err != nil {
			t.Errorf("behind %s: %v", c.statement, err)
		}
		changing.Wait()
	}
}

// TestStatementBehindSchemaChange: what was planned before a schema change, and has waited for that, goes on with the table as it is then.
func TestStatementBehindSchemaChange(t *testing.T) {
	for _, c := range []struct{ change, statement, want string }{
		{"TRUNCATE log", "INSERT INTO log VALUES (1)", "INSERT 0 1"}, // no partition is asked about rows with hidden keys
		{"ALTER TABLE log ADD more int", "INSERT INTO log VALUES (1)", "INSERT 0 1"},
		{"ALTER TABLE queue ADD more int", "SELECT * FROM queue", "more"},
		{"ALTER TABLE queue ADD more int", "SET CONSTRAINTS ALL IMMEDIATE", "SET CONSTRAINTS"},
	} {
		j := newJobs(t, "READ COMMITTED")
		x, changer := j.started(), j.connect()
		changer.do(t, "CREATE TABLE log (n int); ALTER TABLE job ADD FOREIGN KEY (queue) REFERENCES queue INITIALLY DEFERRED")
		x.do(t, "SELECT FROM job FOR UPDATE; INSERT INTO job VALUES (7, 0, 0)") // it cannot be executed again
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
					time.Sleep(50 * time.Millisecond) // it is planned, and waits
				})
			}
			return nil
		})
		changer.do(t, c.change)
		waiting.Wait()
	}
}

// TestFailedIndexWaitsForTransactions: those that have begun while it was built are committed before it is taken back.
func TestFailedIndexWaitsForTransactions(t *testing.T) {
	j := newJobs(t, "READ COMMITTED")
	x, changer := j.started(), j.connect()
	var committing sync.WaitGroup
	var begun atomic.Bool
	j.world.SetHook(func(step string, _ object.PartitionID) error {
		if step == "read" && begun.CompareAndSwap(false, true) {
			x.do(t, "SELECT FROM queue FOR UPDATE; INSERT INTO job VALUES (7, 0, 7)")
			committing.Go(func() {
				time.Sleep(100 * time.Millisecond) // the duplicate is found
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
