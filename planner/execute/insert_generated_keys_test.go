package execute_test

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// TestInsertNewKeys checks that an INSERT in a transaction sends no requests to partitions if the primary keys are
// freshly generated. In every other respect it must behave like any INSERT.
func TestInsertNewKeys(t *testing.T) { bubble.Test(t, testInsertNewKeys) }

func testInsertNewKeys(t *testing.T) {
	b := newBank(t, "hash")
	b.run("CREATE TABLE log (n int)")
	b.run("CREATE TABLE item (id uuid DEFAULT gen_random_uuid() PRIMARY KEY, n int CHECK (n > 0))")
	asked := b.count("evaluate", "validate", "snapshot")
	tx := b.x.Begin(txn.Options{})
	b.must(tx, "INSERT INTO log VALUES (1)")
	b.must(tx, "INSERT INTO log SELECT g FROM generate_series(2, 9) AS g")
	if _, tag, err := b.in(tx, "INSERT INTO item (n) VALUES (1), (2)"); err != nil || tag != "INSERT 0 2" {
		t.Errorf("%q, %v", tag, err)
	}
	if n := asked.Load(); n != 0 {
		t.Errorf("partitions were called %d times", n)
	}
	b.want(tx, "SELECT count(*), sum(n) FROM log", "9,45")
	if err := tx.Savepoint("s"); err != nil {
		t.Fatal(err)
	}
	b.must(tx, "INSERT INTO log VALUES (100)")
	b.must(tx, "UPDATE log SET n = n + 1 WHERE n = 100")
	b.want(tx, "SELECT sum(n) FROM log", "146")
	if err := tx.RollbackTo("s"); err != nil {
		t.Fatal(err)
	}
	b.must(tx, "UPDATE log SET n = 10 WHERE n = 1")
	b.must(tx, "DELETE FROM log WHERE n = 2")
	b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 1")
	b.want(nil, "SELECT count(*) FROM log", "0")
	b.commit(tx)
	b.want(nil, "SELECT count(*), sum(n) FROM log", "8,52")
	b.want(nil, "SELECT sum(n) FROM item", "3")
	tx = b.x.Begin(txn.Options{})
	b.fails(tx, "INSERT INTO item (n) VALUES (0)", pgerror.CheckViolation)
	b.must(tx, "INSERT INTO item VALUES ('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 5)")
	b.fails(tx, "INSERT INTO item VALUES ('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 5)", pgerror.UniqueViolation)
	tx.Rollback()
	b.clean()
}
