package expr_test

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// A value is checked against all constraints of its domain, also after the expression has been encoded and decoded.
// NULL violates only NOT NULL.
func TestDomain(t *testing.T) {
	cond, err := parse("value > 0", map[string]expr.Expr{"value": expr.NewColumn(0, datum.Int4, expr.DomainValue)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	checks := []expr.DomainCheck{{Name: "positive", Cond: cond}}
	strict := append([]expr.DomainCheck{{}}, checks...)
	for _, c := range []struct {
		value  datum.Datum
		checks []expr.DomainCheck
		code   string
	}{
		{datum.NewInt(1), strict, ""},
		{datum.NewInt(0), strict, pgerror.CheckViolation},
		{datum.Null, strict, pgerror.NotNullViolation},
		{datum.Null, checks, ""},
		{datum.NewInt(0), nil, ""},
	} {
		x, err := expr.NewDomain(expr.NewColumn(2, datum.Int4, "n"), 1<<29, c.checks)
		if err != nil {
			t.Fatal(err)
		}
		if x, err = expr.Decode(expr.Append(nil, x)); err != nil {
			t.Fatal(err)
		}
		env := &expr.Env{Row: []datum.Datum{datum.NewInt(5), datum.NewInt(6), c.value}}
		got, err := x.Eval(env)
		if code := codeOf(err); code != c.code {
			t.Errorf("%v with %d conditions: %v, want %q", c.value, len(c.checks), err, c.code)
		}
		if err == nil && got.Kind() != c.value.Kind() {
			t.Errorf("%v became %v", c.value, got)
		}
		if len(env.Row) != 3 {
			t.Error("the row was not restored")
		}
	}
}

func codeOf(err error) string {
	if e := pgerror.As(err); e != nil {
		return e.Code
	}
	return ""
}
