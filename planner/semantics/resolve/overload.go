package resolve

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Overloads returns the routines or operators with the given name in one schema. The plan becomes invalid if one of
// them changes or if another one is added.
func (r *Resolver) Overloads(name catalog.QualifiedName) []*catalog.Definition {
	if name.Schema == catalog.CatalogSchema { // users cannot create objects there
		return nil
	}
	if r.LookedUp == nil {
		r.LookedUp = make(map[catalog.QualifiedName][]*catalog.Definition)
	}
	r.LookedUp[name] = r.Env.Catalog.Overloads(name)
	return r.LookedUp[name]
}

// VisibleOverloads returns the user-defined routines or operators that a name may refer to.
func (r *Resolver) VisibleOverloads(schema, name string, space catalog.NameKind) (list []*catalog.Definition) {
	if r.Stored != nil && !r.Stored.Recording {
		return r.storedOverloads(schema, name, space)
	}
	if schema != "" {
		in := r.SchemaNamed(schema)
		if in == nil {
			return nil
		}
		if list = r.Overloads(catalog.QualifiedName{Schema: in.ID, Name: name, Space: space}); len(list) > 0 {
			r.LookupSchema(schema)
			r.Schemas = append(r.Schemas, catalog.SchemaRef{ID: in.ID, Version: in.Version})
		}
		return list
	}
	if r.qualifiedOnly {
		return nil
	}
	temp := r.Env.Catalog.Schema(r.Env.TempSchema)
	for _, id := range r.SearchPath() {
		if temp == nil || id != temp.ID { // as in PostgreSQL, so that a temporary function cannot capture a call
			list = append(list, r.Overloads(catalog.QualifiedName{Schema: id, Name: name, Space: space})...)
		}
	}
	return list
}

// RequireQualifiedOverloads makes unqualified names refer only to built-in functions and operators, until the returned
// function is called. It is for text that was printed from a bound expression.
func (r *Resolver) RequireQualifiedOverloads() (restore func()) {
	before := r.qualifiedOnly
	r.qualifiedOnly = true
	return func() { r.qualifiedOnly = before }
}

// storedOverloads is the variant of VisibleOverloads for a view or a row security policy. Only the routines and operators
// that its text referred to when it was stored are visible, so a new overload cannot change its meaning. Their names
// are always qualified in such a text.
func (r *Resolver) storedOverloads(schema, name string, space catalog.NameKind) (list []*catalog.Definition) {
	for _, use := range r.Stored.uses {
		d := r.Env.Catalog.Definitions.Get(use.Routine)
		if d == nil || d.Class.Space() != space || d.SQLName() != name || slices.Contains(list, d) {
			continue
		}
		if schema == r.SchemaName(d.Schema) {
			r.DependOnDefinition(d)
			list = append(list, d)
		}
	}
	return list
}

// RankOfSchema returns the precedence of a schema's routines in the search path.
func (r *Resolver) RankOfSchema(id object.OID) int {
	return SchemaRank * max(slices.Index(r.SearchPath(), id), 0)
}

// BuiltinRank returns the rank of the built-in functions that e may call.
func (r *Resolver) BuiltinRank(e *ast.Call) int {
	switch {
	case !IsPositional(e) || expr.IsInternal(e.Name) || !r.HasFunction(e):
		return expr.NoBuiltins
	case bundled.OfFunction(e.Name) != "":
		return r.rankOfExtension(e)
	}
	return r.RankOfSchema(catalog.CatalogSchema)
}

// rankOfExtension returns the rank of the extension's functions that e may call.
func (r *Resolver) rankOfExtension(e *ast.Call) int {
	last := SchemaRank * len(r.SearchPath())
	if r.Stored != nil && !r.Stored.Recording { // the routines that stored text names may be older than the extension
		return last
	}
	rank := last
	if schema, ok := r.ExtensionSchemaOf(e.Name); ok && (e.Schema != "" || slices.Contains(r.SearchPath(), schema)) {
		rank = r.RankOfSchema(schema) + extensionRank
	}
	if e.Name == "gen_random_uuid" && e.Schema == "" { // also exists in pg_catalog
		rank = min(rank, r.RankOfSchema(catalog.CatalogSchema))
	}
	return rank
}

// The rank of a candidate (see expr.UserCandidate) is determined first by the position of its schema in the search path,
// then by the number of arguments that do not have the declared domain, and then by whether it is variadic. Within its
// schema, an extension's function ranks after the routines that may replace it, and before all others.
const (
	VariadicRank  = 1
	DomainRank    = 2
	extensionRank = DomainRank * (expr.MaxArgs + 1)
	HiddenRank    = extensionRank + 1
	SchemaRank    = HiddenRank + extensionRank
)

// IsPositional reports whether a call has neither named arguments nor VARIADIC.
func IsPositional(e *ast.Call) bool { return e.ArgNames == nil && !e.Variadic }
