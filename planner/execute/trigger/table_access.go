package trigger

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
)

// SeesEarlierRows reports whether a BEFORE ROW trigger may observe the rows that the statement has written so far. If
// so, each row must be written before the triggers of the next row fire. Otherwise the rows can be written together.
//
// The answer is conservative and comes from the text of the functions. A function cannot reach a table unless it
// names a relation, a user-defined operator or a routine that is not immutable, or builds a statement for EXECUTE.
func (w *Write) SeesEarlierRows(ctx context.Context, snap *catalog.Snapshot) bool {
	if !w.HasBeforeRow() {
		return false
	}
	words := make(map[string]bool)
	for _, g := range w.beforeRows {
		if g.when != nil && expr.HasRoutine(g.when) {
			return true
		}
		if g.Builtin != "" {
			continue
		}
		d := snap.Definitions[g.Function]
		if d == nil || d.Routine == nil {
			return true
		}
		tokens, err := lexer.Tokens(ctx, d.Routine.Source)
		if err != nil || slices.ContainsFunc(tokens, func(t lexer.Token) bool { return t.IsWord("execute") }) {
			return true
		}
		for i := range tokens {
			words[tokens[i].Text] = words[tokens[i].Text] || tokens[i].Kind != lexer.KindString
		}
	}
	for _, t := range snap.Tables {
		if words[t.Name] {
			return true
		}
	}
	for _, d := range snap.Definitions {
		if r := d.Routine; r != nil && r.Volatility != catalog.ImmutableRoutine && !r.Returns.Type.Is(catalog.TriggerType) && words[r.Name] {
			return true
		}
		if d.Operator != nil && words[d.Operator.Name] {
			return true
		}
	}
	return false
}
