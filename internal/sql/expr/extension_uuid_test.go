package expr_test

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Version 7 UUIDs start with a timestamp, so they sort in the order of their creation.
func TestOrderedUUID(t *testing.T) {
	now := int64(0)
	env := &expr.Env{Env: sqlfn.Env{Session: &sqlfn.Session{Clock: func() int64 { now += 250; return now }}}}
	e := mustParse(t, "uuid_generate_v7()::text")
	last := ""
	for range 100 {
		v, err := e.Eval(env)
		if err != nil {
			t.Fatal(err)
		}
		if s := v.Text(); s <= last || !strings.HasPrefix(s, "00dc6acf") || s[14] != '7' {
			t.Fatalf("%s after %s", s, last)
		}
		last = v.Text()
	}
	if !expr.GeneratesUniqueValue(mustParse(t, "uuid_generate_v7()")) || !expr.GeneratesUniqueValue(mustParse(t, "gen_random_uuid()")) || expr.GeneratesUniqueValue(mustParse(t, "uuid_nil()")) {
		t.Error("functions that generate fresh values are misclassified")
	}
}
