package jsonfn

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func TestContainmentBounds(t *testing.T) {
	up, down := make([]string, 10_000), make([]string, 10_000)
	for i := range up {
		up[i], down[len(down)-1-i] = strings.Repeat("1", i%300+1), strings.Repeat("1", i%300+1)
	}
	a := datum.NewJSONB("[" + strings.Join(up, ", ") + "]")
	b := datum.NewJSONB("[" + strings.Repeat("2, ", 1) + strings.Join(down, ", ") + "]")
	env := &sqlfn.Env{}
	env.LimitWork(1 << 26)
	if v, err := jsonContains(env, a, b); err != nil || v.Bool() {
		t.Errorf("with a missing first element: %v %v", v, err)
	}
	objects := func(n int, last string) datum.Datum {
		return datum.NewJSONB("[" + strings.Repeat(`{"a": 1}, `, n) + last + "]")
	}
	_, err := jsonContains(env, objects(20_000, `{"b": 1}`), datum.NewJSONB("["+strings.Repeat(`{"b": 1}, `, 20_000)+"1]"))
	if err == nil || pgerror.As(err).Code != pgerror.ProgramLimitExceeded {
		t.Errorf("all with all: %v, want SQLSTATE 54000", err)
	}
}

// Replicas must reach a work limit at the same point, although only some may have searched the value before.
func TestLimitedWorkIgnoresIndex(t *testing.T) {
	doc, last := datum.NewJSONB("["+strings.Repeat("1, ", 10_000)+"2]"), datum.NewInt(10_000)
	remaining := func(limit int64) int64 {
		env := &sqlfn.Env{}
		env.LimitWork(limit)
		if v, err := jsonElement(true)(env, doc, last); err != nil || v.Text() != "2" {
			t.Fatalf("the last element is %q, %v", v.Text(), err)
		}
		return env.RemainingWork()
	}
	before := remaining(1 << 26)
	for range 10 {
		remaining(0)
	}
	if after := remaining(1 << 26); after != before {
		t.Errorf("%d units remain after other searches, and %d before them", after, before)
	}
}
