package datum

import (
	"math"
	"testing"

	"github.com/cockroachdb/apd/v3"
)

// Numbers near each power of two and of ten are formatted exactly as apd formats them.
func TestSmallNumericText(t *testing.T) {
	edges := append([]int64{math.MinInt64, math.MaxInt64}, powersOfTen[:]...)
	for i := range 63 {
		edges = append(edges, 1<<i)
	}
	for _, edge := range edges {
		for _, v := range []int64{edge - 1, edge, edge + 1, 1 - edge, -edge} {
			for scale := range 23 {
				if got, want := AppendText(nil, NewSmallNumeric(v, scale), Numeric, nil), apd.New(v, int32(-scale)).Text('f'); string(got) != want {
					t.Errorf("%s is written as %s", want, got)
				}
			}
		}
	}
}
