package resolve

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// predefinedCollation returns the reference to the collation c of schema pg_catalog.
func (r *Resolver) predefinedCollation(name string, c catalog.Collation) (CollationRef, error) {
	tag, _ := collatefn.ParseLocale(c.Locale)
	snap := r.Env.Catalog
	switch {
	case tag == "" || r.Stored != nil && r.Stored.Unconverted:
		return CollationRef{Name: name}, nil
	case c.ICU && snap.Cluster.Has(format.CaseRules):
		return CollationRef{Name: collatefn.ICUReference(name)}, nil
	case c.ICU || !snap.Cluster.Has(format.LibcCollations):
		return CollationRef{Name: name}, nil
	}
	_, err := collatefn.LibcTag(tag)
	return CollationRef{Name: collatefn.LibcReference(name)}, err
}

// Collation looks up a collation.
func (r *Resolver) Collation(n ast.TableName) (CollationRef, error) {
	snap, path := r.Env.Catalog, r.SearchPath()
	if n.Schema == "" || n.Schema == "pg_catalog" {
		switch n.Name {
		case "default":
			return CollationRef{}, nil
		case "C", "POSIX", "ucs_basic":
			return CollationRef{Name: n.Name}, nil
		}
		if c, ok := catalog.PredefinedCollation(n.Name); ok {
			ref, err := r.predefinedCollation(n.Name, c)
			return ref, At(err, n)
		}
	}
	if n.Schema != "" {
		schema := r.LookupSchema(n.Schema)
		if schema == nil {
			return CollationRef{}, At(UndefinedSchemaError(n.Schema), n)
		}
		path = []object.OID{schema.ID}
	}
	for _, schema := range path {
		name := catalog.QualifiedName{Schema: schema, Name: n.Name, Space: catalog.CollationNames}
		if d := snap.Definition(name); d != nil {
			r.DependOnDefinition(d)
			return CollationRef{OID: d.OID}, nil
		}
		r.SearchPathMisses = append(r.SearchPathMisses, name)
	}
	return CollationRef{}, pgerror.New(pgerror.UndefinedObject, "collation %q for encoding \"UTF8\" does not exist", QualifiedName(n)).At(n.Position())
}

// CollationRef identifies a predefined collation by its stored name (see collatefn.NameOf), or another one by its OID. The zero
// value is the default collation of the database.
type CollationRef struct {
	Name string
	OID  object.OID
}

// In returns the definition of the collation.
func (c CollationRef) In(snap *catalog.Snapshot) catalog.Collation {
	if d := snap.Definitions.Get(c.OID); d != nil && d.Collation != nil {
		return *d.Collation
	}
	if c.Name == "" {
		return snap.DefaultCollation()
	}
	predefined, _ := catalog.PredefinedCollation(collatefn.NameOf(c.Name))
	if collatefn.HasCaseRules(c.Name) {
		predefined.CType = predefined.Locale
	}
	return predefined
}

// DisplayName returns the name for messages.
func (c CollationRef) DisplayName(snap *catalog.Snapshot) string {
	if d := snap.Definitions.Get(c.OID); d != nil {
		return d.Name
	}
	return cmp.Or(collatefn.NameOf(c.Name), "default")
}

// Equals reports whether both refer to the same collation.
func (c CollationRef) Equals(other CollationRef) bool {
	return c == other || c.OID == other.OID && catalog.SameCollation(c.Name, other.Name)
}
