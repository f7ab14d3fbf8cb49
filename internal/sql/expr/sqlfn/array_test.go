package sqlfn

import (
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

func TestCheckArrayCountsSharedElements(t *testing.T) {
	const size = 1 << 20
	elem := []datum.Datum{datum.NewText(strings.Repeat("x", size))}
	for _, n := range []int{1, MaxValueBytes / size, MaxValueBytes/size + 1} {
		v := datum.NewArray(datum.Text, slices.Repeat(elem, n))
		if err := new(Env).CheckArray(&v); (err != nil) != (n*size > MaxValueBytes) {
			t.Errorf("%d elements: %v", n, err)
		}
	}
}
