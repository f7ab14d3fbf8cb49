package bind

import "github.com/ssmr/ssmr/internal/catalog"

// Overloads returns the routines or operators with the given name in one schema. The plan becomes invalid if one of
// them changes or if another one is added.
func (r *Resolver) Overloads(name catalog.QualifiedName) []*catalog.Definition {
	if name.Schema == catalog.CatalogSchema { // users cannot create objects there
		return nil
	}
	if r.overloads == nil {
		r.overloads = make(map[catalog.QualifiedName][]*catalog.Definition)
	}
	r.overloads[name] = r.config.Catalog.Overloads(name)
	return r.overloads[name]
}
