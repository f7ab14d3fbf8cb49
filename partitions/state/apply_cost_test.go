package state

import (
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// TestCommandsAllowedDuringApply checks which commands may be evaluated during apply. It excludes key ranges, both in
// statements and in read sets, and expressions whose cost is not known in advance.
func TestCommandsAllowedDuringApply(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	f.write(create(staticTable, 1, 0, 0))
	update := func(set expr.Expr) *command.Write {
		w := increment(staticTable, 1, 0)
		w.Schema = schemaVersion
		w.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 2, Value: set}}})
		return w
	}
	matches := must(expr.NewOperator("~", columnS, expr.NewConst(datum.NewText("(a|b)*c"), datum.Text)))
	filtered := func(w *command.Write, filter expr.Expr) *command.Write {
		w.Schema, w.PushdownExpr = schemaVersion, command.EncodePushdownExpr(&command.PushdownExpr{Filter: filter})
		return w
	}
	all := []command.Span{command.TableSpan(staticTable)}
	long := update(columnS)
	long.Context.Params = []datum.Datum{datum.NewText(strings.Repeat("x", maxParameterBytes+1))}
	value := expr.NewParam(0, datum.Text)
	copying := func(rows int, p command.PushdownExpr) *command.Write {
		w := update(value)
		w.PushdownExpr, w.Targets = command.EncodePushdownExpr(&p), slices.Repeat(w.Targets, rows)
		w.Context.Params = []datum.Datum{datum.NewText(strings.Repeat("x", maxParameterBytes))}
		return w
	}
	set := []command.Assignment{{Column: 2, Value: value}}
	for _, c := range []struct {
		what string
		body command.Body
		want bool
	}{
		{"an update by key", increment(staticTable, 1, 0), true},
		{"a delete of a range", &command.Write{Kind: command.Delete, Table: staticTable, Schema: schemaVersion, Spans: all}, false},
		{"a regular expression", filtered(remove(staticTable, 1, 0), matches), false},
		{"a text of any length", update(must(expr.NewFunction("repeat", columnS, number(1000000)))), false},
		{"long parameters", long, false},
		{"a value in a few rows", copying(10, command.PushdownExpr{Set: set}), true},
		{"a value in many rows", copying(100, command.PushdownExpr{Set: set}), false},
		{"a value in many columns", copying(1, command.PushdownExpr{Set: slices.Repeat(set, 100)}), false},
		{"a value that is returned many times", copying(1, command.PushdownExpr{Project: slices.Repeat([]expr.Expr{value}, 100)}), false},
		{"a transaction's writes", &command.Prepare{Part: command.TransactionPart{Writes: []*command.Write{increment(staticTable, 1, 0)}}}, true},
		{"a transaction's range reads", &command.Prepare{Part: command.TransactionPart{Ranges: []command.ReadRange{{Table: staticTable, Spans: all}}}}, false},
		{"a transaction's regular expression", &command.Prepare{Part: command.TransactionPart{Writes: []*command.Write{filtered(remove(staticTable, 1, 0), matches)}}}, false},
	} {
		if got := f.m.HasBoundedCost(c.body); got != c.want {
			t.Errorf("%s: evaluated during apply: %v", c.what, got)
		}
	}
}
