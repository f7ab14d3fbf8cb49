package command_test

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

func TestViolations(t *testing.T) {
	d := catalog.Table{Name: "t", Columns: []catalog.Column{{Name: "id", Type: datum.Int8}, {Name: "v", Type: datum.Text}}}
	holds, err := expr.NewOperator("<>", expr.NewColumn(1, datum.Text, "v"), expr.NewConst(datum.NewText("bad"), datum.Text))
	if err != nil {
		t.Fatal(err)
	}
	d.Checks = []catalog.CheckConstraint{{Name: "good", Text: "v <> 'bad'", Expr: expr.Append(nil, holds)}}
	list, failure := command.Violations(&d, &catalog.TableChange{NotNull: []int{1}, Checks: []int{0}, Empty: []int{1}})
	if failure != nil || len(list) != 3 {
		t.Fatalf("%v, %v", list, failure)
	}
	rows := map[string]datum.Datum{"null": {}, "bad": datum.NewText("bad"), "ok": datum.NewText("ok")}
	want := map[string][]bool{"null": {true, true, false}, "bad": {true, false, true}, "ok": {true, false, false}}
	for name, v := range rows {
		for i, violation := range list {
			violates := violation.Filter == nil
			if !violates {
				violates, _, err = expr.EvalBool(violation.Filter, &expr.Env{Row: []datum.Datum{datum.NewInt(1), v}})
				if err != nil {
					t.Fatal(err)
				}
			}
			if violates != want[name][i] {
				t.Errorf("row %s violates %s: %v", name, violation.Err.Message, violates)
			}
		}
	}
	for i, code := range []string{"23502", "23502", "23514"} {
		if list[i].Err.Code != code {
			t.Errorf("violation %d is %s, want %s", i, list[i].Err.Code, code)
		}
	}
}
