package planner

import (
	"context"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestExportedSnapshot checks that a second transaction can import the snapshot of the first, as parallel pg_dump
// does.
func TestExportedSnapshot(t *testing.T) { bubble.Test(t, testExportedSnapshot) }

func testExportedSnapshot(t *testing.T) {
	w := memcluster.NewDistributed(t, 3)
	b := newBackend(t, w, Config{})
	x, y, other := connect(t, b, nil), connect(t, b, nil), connect(t, b, nil)
	other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT g, 1 FROM generate_series(1, 9) AS g")
	const begin = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; "
	id := strings.Split(x.do(t, begin+"SELECT pg_export_snapshot()"), "\n")[2]
	other.do(t, "UPDATE t SET n = 2")
	y.do(t, begin+"SET TRANSACTION SNAPSHOT '"+id+"'")
	if out := y.do(t, "SELECT sum(n) FROM t"); !strings.Contains(out, "\n9\n") {
		t.Errorf("the transaction reads %s", out)
	}
	x.do(t, "COMMIT")
	if out := y.do(t, "SELECT sum(n) FROM t"); !strings.Contains(out, "\n9\n") {
		t.Errorf("later the transaction reads %s", out)
	}
	for sql, code := range map[string]string{
		begin + "SET TRANSACTION SNAPSHOT '" + id + "'":                                    "22023",
		begin + "SELECT n FROM t WHERE id = 1; SET TRANSACTION SNAPSHOT 'x'":               "25001",
		"BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY; SET TRANSACTION SNAPSHOT 'x'":     "0A000",
		"BEGIN ISOLATION LEVEL SERIALIZABLE; SET TRANSACTION SNAPSHOT 'x'":                 "22023",
		"BEGIN ISOLATION LEVEL READ COMMITTED; DELETE FROM t; SELECT pg_export_snapshot()": "0A000",
		"BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT pg_export_snapshot()":                  "0A000",
		begin + "SAVEPOINT a; SELECT pg_export_snapshot()":                                 "25001",
	} {
		if e := pgerror.As(other.query(context.Background(), sql)); e == nil || e.Code != code {
			t.Errorf("%s: %v, want %s", sql, e, code)
		}
		_ = other.query(context.Background(), "ROLLBACK")
		other.take()
	}
	y.do(t, "COMMIT")

	// Neither transaction declares READ ONLY.
	id = strings.Split(x.do(t, "BEGIN ISOLATION LEVEL READ COMMITTED; SELECT pg_export_snapshot()"), "\n")[2]
	other.do(t, "UPDATE t SET n = 3")
	y.do(t, "BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '"+id+"'")
	if out := y.do(t, "SELECT sum(n) FROM t"); !strings.Contains(out, "\n18\n") {
		t.Errorf("the importer of a READ COMMITTED snapshot reads %s", out)
	}
	if out := x.do(t, "SELECT sum(n) FROM t"); !strings.Contains(out, "\n27\n") {
		t.Errorf("the READ COMMITTED exporter reads %s", out)
	}
	if e := pgerror.As(y.query(context.Background(), "DELETE FROM t")); e == nil || e.Code != pgerror.ReadOnlySQLTransaction {
		t.Errorf("a write after SET TRANSACTION SNAPSHOT: %v, want 25006", e)
	}
	x.do(t, "COMMIT")
	y.do(t, "ROLLBACK")
	if n := w.Snapshots(); n != 0 {
		t.Errorf("%d snapshots are left", n)
	}
}
