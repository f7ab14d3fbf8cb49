package arrayfn

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The membership test returns the same results for a long list, which it sorts, as for a short one.
func TestArrayFinder(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		list := make([]datum.Datum, 16+rnd.IntN(40))
		for i := range list {
			if list[i] = datum.NewInt(rnd.Int64N(60)); rnd.IntN(10) == 0 {
				list[i] = datum.Datum{}
			}
		}
		before := slices.Clone(list)
		env := &sqlfn.Env{}
		one, err := membershipTest(env, list, 1)
		if err != nil {
			t.Fatal(err)
		}
		many, err := membershipTest(env, list, 1000)
		if err != nil {
			t.Fatal(err)
		}
		for x := range int64(60) {
			if d := datum.NewInt(x); one(d) != many(d) {
				t.Fatalf("%d in %v: %v and %v", x, list, one(d), many(d))
			}
		}
		if one(datum.Datum{}) || many(datum.Datum{}) {
			t.Fatal("NULL is found")
		}
		if !slices.EqualFunc(before, list, datum.Equal) {
			t.Fatal("the list was changed")
		}
	}
}

func TestStringToArrayBounds(t *testing.T) {
	half := datum.NewText(strings.Repeat("'", sqlfn.MaxValueBytes/2+1))
	_, err := stringToArray(&sqlfn.Env{}, nil, []datum.Datum{half, datum.NewText("'")})
	if err == nil || pgerror.As(err).Code != pgerror.ProgramLimitExceeded {
		t.Errorf("string_to_array: %v, want SQLSTATE 54000", err)
	}
}
