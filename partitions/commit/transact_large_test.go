//go:build long

package commit_test

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/service"
)

// A statement that means more than a log entry may do is one all the same.
func TestLargeStatementIsAtomic(t *testing.T) { EachLayout(t, testLargeParts) }

func testLargeParts(t *testing.T, groups Layout) {
	nodes := NewClusterIn(t, service.New, 3, 2, groups, nil)
	c := nodes[1].Client
	n := 20_000
	if testing.Short() { // the race detector makes it twenty times as long
		n = 3_000
	}
	creates := make([]*command.Write, 2)
	for p := range creates {
		ids := RangeOf(n)
		for i := range ids {
			ids[i] += 100_000 * (p + 1)
		}
		creates[p] = CreateOf(10, ids...)
	}
	votes := MustTransact(t, c, TransactionOf(creates...))
	if votes[0].Results[0].Affected != int64(n) || votes[1].Results[0].Affected != int64(n) {
		t.Fatalf("created %d and %d", votes[0].Results[0].Affected, votes[1].Results[0].Affected)
	}
	all := func() *command.Write {
		w := AddTo(0, 1)
		w.Targets, w.Spans = nil, ScanRead().Spans
		return w
	}
	for _, x := range []*command.Transaction{TransactionOf(all(), all()), TransactionOf(all()), TransactionOf(nil, all())} {
		for i, v := range MustTransact(t, c, x) {
			if r := v.Results[0]; r.Affected != int64(n) || len(r.Rows) != n {
				t.Fatalf("part %d changed %d objects and returned %d", i, r.Affected, len(r.Rows))
			}
		}
	}
	if got := ValueOf(t, c, 1, 100_000+n-1); got != 2 {
		t.Fatalf("the last object has %d", got)
	}
	// One that fails at the end of a large part leaves nothing of it, nor of another.
	failing := all()
	distance := Must(expr.NewOperator("-", ColumnID, expr.NewConst(datum.NewInt(int64(200_000+n-1)), datum.Int4)))
	failing.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1,
		Value: Must(expr.NewOperator("/", expr.NewConst(datum.NewInt(9), datum.Int4), distance))}}})
	for _, x := range []*command.Transaction{TransactionOf(all(), failing), TransactionOf(nil, failing)} {
		votes, err := c.Transact(TestContext(t), x)
		if last := votes[len(votes)-1]; err != nil || last.Err == nil || last.Err.Code != "22012" {
			t.Fatalf("%v %+v", err, last)
		}
	}
	if a, b := ValueOf(t, c, 1, 100_000), ValueOf(t, c, 2, 200_000); a != 2 || b != 2 {
		t.Fatalf("%d and %d after a failure", a, b)
	}
	CheckNoLeftovers(t, nodes, 2)
}
