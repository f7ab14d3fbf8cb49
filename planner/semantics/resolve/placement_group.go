package resolve

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// SchemaGroup returns the named schema, which must be a placement group.
func (r *Resolver) SchemaGroup(name string) (*catalog.Schema, error) {
	schema := r.LookupSchema(name)
	if schema == nil {
		return nil, UndefinedSchemaError(name)
	}
	if !schema.IsGroup() {
		return nil, pgerror.New(pgerror.WrongObjectType, "schema %q is not a placement group", name).
			WithHint("Use ALTER SCHEMA %s SET (placement = 'hash') first.", expr.QuoteIdent(name))
	}
	return schema, nil
}

// PlacementGroupTables returns the tables that share the placement groups named n. It looks in n's schema or, if n
// is unqualified, in the first schema of the search path that has such tables.
func (r *Resolver) PlacementGroupTables(n ast.TableName) ([]*catalog.Table, error) {
	path := r.SearchPath()
	if n.Schema != "" {
		schema := r.LookupSchema(n.Schema)
		if schema == nil {
			return nil, UndefinedSchemaError(n.Schema).At(n.Position())
		}
		path = []object.OID{schema.ID}
	}
	for _, schema := range path {
		if tables := r.Env.Catalog.TablesByGroupName(schema, n.Name, 0); tables != nil {
			return tables, nil
		}
	}
	err := pgerror.New(pgerror.UndefinedObject, "placement group %q does not exist", QualifiedName(n)).At(n.Position())
	if found, failed := r.Lookup(n); failed == nil && found.Table != nil && found.Table.Placement.Group.Name != "" {
		return nil, err.WithHint("The placement group of table \"%s\" is named %s.", found.Table.Name, found.Table.Placement.Group.Name)
	}
	return nil, err.WithHint("Use the table option %q to define placement groups.", catalog.GroupOption)
}
