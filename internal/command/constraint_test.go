package command_test

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// constrained returns a table whose check constraints were not created in name order.
func constrained(t *testing.T) *catalog.Table {
	t.Helper()
	d := &catalog.Table{Name: "t", KeyName: "t_pkey", PrimaryKey: []int{0, 1}, Columns: []catalog.Column{
		{Name: "a", Type: datum.Int8, NotNull: true}, {Name: "B", Type: datum.Text, NotNull: true}, {Name: "gone", Type: datum.Text, Dropped: true, NotNull: true},
	}}
	for _, name := range []string{"z", "m"} {
		holds, err := expr.NewOperator(">", expr.NewColumn(0, datum.Int8, "a"), expr.NewConst(datum.NewInt(0), datum.Int8))
		if err != nil {
			t.Fatal(err)
		}
		d.Checks = append(d.Checks, catalog.CheckConstraint{Name: name, Text: "a > 0", Expr: expr.Append(nil, holds)})
	}
	return d
}

// TestRowConstraints checks that constraint violations have PostgreSQL's messages, and that the same constraint is
// reported first.
func TestRowConstraints(t *testing.T) {
	rules, err := command.NewRowConstraints(constrained(t))
	if err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("ä", 100)
	for _, c := range []struct {
		a, b                             datum.Datum
		code, message, detail, attribute string
	}{
		{datum.NewInt(1), datum.NewText("x"), "", "", "", ""},
		{datum.Null, datum.Null, pgerror.NotNullViolation, `null value in column "a" of relation "t" violates not-null constraint`, "Failing row contains (null, null).", "a"},
		{datum.NewInt(-1), datum.NewText("x" + long), pgerror.CheckViolation, `new row for relation "t" violates check constraint "m"`,
			"Failing row contains (-1, x" + long[:62] + "...).", "m"},
	} {
		got := pgerror.As(rules.Test(&expr.Env{Row: []datum.Datum{c.a, c.b, datum.Null}}))
		if c.code == "" && got == nil {
			continue
		}
		if got == nil || got.Code != c.code || got.Message != c.message || got.Detail != c.detail || got.Column+got.Constraint != c.attribute || got.Table != "t" {
			t.Errorf("%+v, want %+v", got, c)
		}
	}
}

func TestDuplicateKey(t *testing.T) {
	e := command.DuplicateKey(constrained(t), []datum.Datum{datum.NewInt(1), datum.NewText("k"), datum.Null}, nil)
	if e.Code != pgerror.UniqueViolation || e.Detail != `Key (a, "B")=(1, k) already exists.` || e.Constraint != "t_pkey" {
		t.Errorf("%+v", e)
	}
}
