package routine

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// MayAccessTables reports whether any of the routines may read or write a table.
//
// The answer is conservative and comes from their text. A routine cannot reach a table unless it names a relation, builds
// a statement for EXECUTE, or names another routine or an operator that does.
func MayAccessTables(ctx context.Context, snap *catalog.Snapshot, routines []*catalog.Routine) bool {
	routines = slices.Clip(routines)
	follow := func(d *catalog.Definition) {
		if d != nil && d.Operator != nil {
			d = snap.Definitions.Get(d.Operator.Function.OID)
		}
		if d != nil && d.Routine != nil && !d.Routine.Returns.Type.Is(catalog.TriggerType) && !slices.Contains(routines, d.Routine) {
			routines = append(routines, d.Routine)
		}
	}
	for searched := 0; searched < len(routines); {
		words := make(map[string]bool)
		for ; searched < len(routines); searched++ {
			r := routines[searched]
			for _, statement := range r.Body.Each() {
				if len(statement.Names) > 1 { // the first is the routine's own name
					return true
				}
				for _, use := range statement.Uses {
					follow(snap.Definitions.Get(use.Routine))
				}
			}
			tokens, err := lexer.Tokens(ctx, r.Source)
			if err != nil || slices.ContainsFunc(tokens, func(t lexer.Token) bool { return t.IsWord("execute") }) {
				return true
			}
			for i := range tokens {
				words[tokens[i].Text] = words[tokens[i].Text] || tokens[i].Kind != lexer.KindString
			}
		}
		for word, isName := range words {
			if !isName {
				continue
			}
			if snap.HasTableNamed(word) {
				return true
			}
			for _, d := range snap.OverloadsNamed(word) {
				follow(d)
			}
		}
	}
	return false
}
