package planner

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestWriteSkewThroughErrors runs two transactions that each get an error and then change the row that caused the
// other's error. One of them must fail, even though both rolled back to a savepoint after the error.
func TestWriteSkewThroughErrors(t *testing.T) { bubble.Test(t, testWriteSkewThroughErrors) }

func testWriteSkewThroughErrors(t *testing.T) {
	for _, reported := range []string{"SELECT 1 / v FROM op WHERE id = %", "INSERT INTO op VALUES (%, 1)"} {
		b := newBackend(t, memcluster.NewDistributed(t, 3), serializable)
		x, y := connect(t, b, nil), connect(t, b, nil)
		x.do(t, "CREATE TABLE op (id int PRIMARY KEY, v int); INSERT INTO op VALUES (1, 0), (2, 0)")
		on := func(id byte) string {
			out := []byte(reported)
			for i := range out {
				if out[i] == '%' {
					out[i] = id
				}
			}
			return string(out)
		}
		for c, id := range map[*client]byte{x: '1', y: '2'} {
			c.do(t, "BEGIN; SAVEPOINT a")
			if err := c.query(context.Background(), on(id)); err == nil {
				t.Fatalf("%s does not fail", on(id))
			}
			c.take()
		}
		x.do(t, "ROLLBACK TO a; DELETE FROM op WHERE id = 2; COMMIT")
		err := y.query(context.Background(), "ROLLBACK TO a; DELETE FROM op WHERE id = 1; COMMIT")
		if e := pgerror.As(err); e == nil || e.Code != pgerror.SerializationFailure {
			t.Errorf("%s: the second COMMIT says %v", reported, err)
		}
	}
}

// TestImplicitTransactionErrorIsConsistent changes rows between two statements of a simple query. The second statement must
// not report an error from a newer state than the first statement read.
func TestImplicitTransactionErrorIsConsistent(t *testing.T) {
	bubble.Test(t, testImplicitTransactionErrorIsConsistent)
}

func testImplicitTransactionErrorIsConsistent(t *testing.T) {
	for _, begin := range []string{"", "BEGIN; "} {
		w := memcluster.NewDistributed(t, 3)
		b := newBackend(t, w, serializable)
		x, y := connect(t, b, nil), connect(t, b, nil)
		x.do(t, "CREATE TABLE op (id int PRIMARY KEY, v int CHECK (v >= 0)); INSERT INTO op VALUES (6, 50), (7, 50)")
		w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "evaluate" {
				w.SetHook(nil)
				y.do(t, "UPDATE op SET v = 0 WHERE id IN (6, 7)")
			}
			return nil
		})
		err := x.query(context.Background(), begin+"SELECT v FROM op WHERE id = 6; UPDATE op SET v = v - 20 WHERE id = 7")
		if e := pgerror.As(err); e == nil || e.Code != pgerror.SerializationFailure {
			t.Errorf("%s: %v\n%s", begin, err, x.take())
		}
	}
}
