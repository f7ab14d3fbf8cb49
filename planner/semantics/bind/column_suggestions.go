package bind

import (
	"github.com/ssmr/ssmr/internal/lib/spelling"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

const (
	// maxEditDistance is the largest edit distance at which a column name is suggested.
	maxEditDistance = 3
	// maxSuggestionCandidates limits the number of columns that a misspelled name is compared with.
	maxSuggestionCandidates = 4096
)

// suggestColumns adds a hint with the closest column names to an undefined-column error. Like PostgreSQL, it adds
// no hint if more than two names are equally close.
func suggestColumns(e *pgerror.Error, s *Scope, ref *ast.ColumnRef) {
	name, qualifier := ref.Parts[len(ref.Parts)-1], ""
	if len(ref.Parts) > 1 {
		qualifier = ref.Parts[len(ref.Parts)-2]
	}
	var nearest []string
	bestDistance, compared := maxEditDistance+1, 0
	for ; s != nil; s = s.outer() {
		for _, r := range s.Relations {
			wrong := 0
			if qualifier != "" {
				wrong, _ = spelling.Distance(qualifier, r.Name)
			}
			for i := range r.Columns {
				c := &r.Columns[i]
				if compared++; compared > maxSuggestionCandidates {
					return
				}
				if c.hidden || wrong > bestDistance {
					continue
				}
				distance, _ := spelling.Distance(name, c.Name)
				if distance > len(name)/2 {
					continue
				}
				if distance += wrong; distance < bestDistance {
					bestDistance, nearest = distance, nil
				}
				if distance == bestDistance && distance <= maxEditDistance {
					nearest = append(nearest, `"`+r.Name+"."+c.Name+`"`)
				}
			}
		}
	}
	switch len(nearest) {
	case 1:
		e.WithHint("Perhaps you meant to reference the column %s.", nearest[0])
	case 2:
		e.WithHint("Perhaps you meant to reference the column %s or the column %s.", nearest[0], nearest[1])
	}
}
