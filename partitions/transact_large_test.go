//go:build long

package partitions

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// A statement that means more than a log entry may do is one all the same.
func TestLargeStatementIsAtomic(t *testing.T) { eachLayout(t, testLargeParts) }

func testLargeParts(t *testing.T, groups layout) {
	nodes := newClusterIn(t, 3, 2, groups, nil)
	c := nodes[1].client
	n := 20_000
	if testing.Short() { // the race detector makes it twenty times as long
		n = 3_000
	}
	creates := make([]*command.Write, 2)
	for p := range creates {
		ids := rangeOf(n)
		for i := range ids {
			ids[i] += 100_000 * (p + 1)
		}
		creates[p] = createOf(10, ids...)
	}
	votes := mustTransact(t, c, transactionOf(creates...))
	if votes[0].Results[0].Affected != int64(n) || votes[1].Results[0].Affected != int64(n) {
		t.Fatalf("created %d and %d", votes[0].Results[0].Affected, votes[1].Results[0].Affected)
	}
	all := func() *command.Write {
		w := addTo(0, 1)
		w.Targets, w.Spans = nil, scanRead().Spans
		return w
	}
	for _, x := range []*command.Transaction{transactionOf(all(), all()), transactionOf(all()), transactionOf(nil, all())} {
		for i, v := range mustTransact(t, c, x) {
			if r := v.Results[0]; r.Affected != int64(n) || len(r.Rows) != n {
				t.Fatalf("part %d changed %d objects and returned %d", i, r.Affected, len(r.Rows))
			}
		}
	}
	if got := valueOf(t, c, 1, 100_000+n-1); got != 2 {
		t.Fatalf("the last object has %d", got)
	}
	// One that fails at the end of a large part leaves nothing of it, nor of another.
	failing := all()
	distance := must(expr.NewOperator("-", columnID, expr.NewConst(datum.NewInt(int64(200_000+n-1)), datum.Int4)))
	failing.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1,
		Value: must(expr.NewOperator("/", expr.NewConst(datum.NewInt(9), datum.Int4), distance))}}})
	for _, x := range []*command.Transaction{transactionOf(all(), failing), transactionOf(nil, failing)} {
		votes, err := c.Transact(testContext(t), x)
		if last := votes[len(votes)-1]; err != nil || last.Err == nil || last.Err.Code != "22012" {
			t.Fatalf("%v %+v", err, last)
		}
	}
	if a, b := valueOf(t, c, 1, 100_000), valueOf(t, c, 2, 200_000); a != 2 || b != 2 {
		t.Fatalf("%d and %d after a failure", a, b)
	}
	checkNoLeftovers(t, nodes, 2)
}
