package expr

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// PartialTypes returns the types of the values of a partial state.
func (a *Aggregate) PartialTypes() []datum.Type {
	if a.Ordered() {
		return nil
	}
	switch a.Fn.partial {
	case "":
		return nil
	case "=":
		return []datum.Type{a.Typ}
	}
	var types []datum.Type
	for name := range strings.SplitSeq(a.Fn.partial, ",") {
		types = append(types, tableType(name))
	}
	return types
}
