package core

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CreationSchema returns the schema in which to create the object named n.
func (b *Binder) CreationSchema(n ast.TableName) (object.OID, error) {
	if n.Catalog != "" {
		if err := b.Names.CheckDatabase(n.Catalog, `"`+n.String()+`"`, n); err != nil {
			return 0, err
		}
	}
	id := b.Config.CreationSchema
	switch found := b.Names.SchemaNamed(n.Schema); {
	case n.Schema == "" && b.Config.SearchPath == nil:
		id = catalog.PublicSchema
	case n.Schema == "" && id == 0:
		return 0, pgerror.New(pgerror.InvalidSchemaName, "no schema has been selected to create in").At(n.Position())
	case n.Schema == "":
	case catalog.IsOtherTempSchema(n.Schema, b.Config.TempSchema):
		return 0, pgerror.New(pgerror.InvalidTableDefinition, "cannot create relations in temporary schemas of other sessions").At(n.Position())
	case found == nil:
		return 0, resolve.UndefinedSchemaError(n.Schema).At(n.Position())
	default:
		id = found.ID
	}
	if catalog.IsSystemSchema(id) {
		return 0, pgerror.New(pgerror.InsufficientPrivilege, "permission denied to create \"%s.%s\"", b.Names.SchemaName(id), n.Name).
			WithDetail("System catalog modifications are currently disallowed.")
	}
	return id, nil
}

// SetSchemaTarget looks up the destination of SET SCHEMA. It rejects system schemas, because all databases share
// them.
func (b *Binder) SetSchemaTarget(kind string, what catalog.QualifiedName, to string) (*catalog.Schema, error) {
	switch schema := b.Config.Catalog.Schema(to); {
	case to == "pg_temp", strings.HasPrefix(to, catalog.TemporaryPrefix), b.Config.Catalog.TemporarySchema(what.Schema):
		return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot move objects into or out of temporary schemas")
	case schema == nil:
		return nil, resolve.UndefinedSchemaError(to)
	case catalog.IsSystemSchema(schema.ID):
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied to move %s %q to schema %q", kind, what.Name, to).
			WithDetail("System catalog modifications are currently disallowed.")
	default:
		return schema, nil
	}
}

// DatabaseNamed returns the OID of the named database, which is either a user-created database or the cluster's
// initial one.
func (b *Binder) DatabaseNamed(name string) (object.OID, error) {
	if d := b.Config.Catalog.DatabaseNamed(name); d != nil {
		return d.OID, nil
	}
	if name != b.Config.InitialDatabase {
		return 0, pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", name)
	}
	return catalog.Database, nil
}
