package routines

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
)

// hiddenByExtension reports whether d is a routine that the current role cannot create, because an extension in its schema
// has a function with its signature. A superuser may replace that function, as in PostgreSQL.
func hiddenByExtension(b *core.Binder, d *catalog.Definition) bool {
	if d.Routine == nil {
		return false
	}
	schema, ok := b.Names.ExtensionSchemaOf(d.Routine.Name)
	if !ok || schema != d.Schema || b.Actor().Superuser {
		return false
	}
	return HasBuiltinSignature(d.Routine)
}

// HasBuiltinSignature reports whether a built-in function has the name and the argument types of r.
func HasBuiltinSignature(r *catalog.Routine) bool {
	if r.Name == string(catalog.ModDateTime) { // expressions cannot call a trigger function, so builtinFunctions omits it
		return len(r.InputTypes()) == 0
	}
	return slices.ContainsFunc(builtinFunctions("", r.Name), func(f supportFunction) bool {
		return slices.EqualFunc(f.args, r.InputTypes(), sameType)
	})
}
