package bind

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
)

// ResolvedRelation is the result of looking up a relation name. Either Table or Virtual is set.
type ResolvedRelation struct {
	Table    *catalog.Table
	Virtual  *plan.VirtualTable
	Sequence *catalog.Definition // set if Virtual exposes a sequence
}

// Lookup resolves a relation name.
func (b *Binder) Lookup(n ast.TableName) (ResolvedRelation, error) {
	if err := b.Interrupted(); err != nil { // a statement may name thousands of tables
		return ResolvedRelation{}, err
	}
	if b.storedNames != nil {
		return b.storedNames.lookup(b, n)
	}
	return b.search(n)
}

// search looks up a relation in the schema that qualifies its name or, if the name is unqualified, along the search
// path.
func (b *Binder) search(n ast.TableName) (ResolvedRelation, error) {
	if n.Catalog != "" {
		if err := b.CheckDatabase(n.Catalog, `"`+n.String()+`"`, n); err != nil {
			return ResolvedRelation{}, err
		}
	}
	if n.Schema != "" {
		return b.lookupIn(n)
	}
	var passed []catalog.QualifiedName
	for _, schema := range b.SearchPath() {
		name := catalog.QualifiedName{Schema: schema, Name: n.Name}
		if t := b.Find(name); t != (ResolvedRelation{}) {
			b.SearchPathMisses = append(b.SearchPathMisses, passed...)
			return t, nil
		}
		passed = append(passed, name)
	}
	if isCatalogName(n.Name) {
		return ResolvedRelation{}, pgerror.NotSupported("catalog table %q", n.Name).At(n.Position())
	}
	return ResolvedRelation{}, undefinedTableError(n)
}

// lookupIn looks up a schema-qualified relation name.
func (b *Binder) lookupIn(n ast.TableName) (ResolvedRelation, error) {
	schema := b.LookupSchema(n.Schema)
	if schema == nil {
		return ResolvedRelation{}, undefinedTableError(n)
	}
	if t := b.Find(catalog.QualifiedName{Schema: schema.ID, Name: n.Name}); t != (ResolvedRelation{}) {
		if catalog.IsOtherTempSchema(schema.Name, b.Config.TempSchema) && !b.IsDrop {
			return ResolvedRelation{}, OtherSessionTempError()
		}
		b.schemas = append(b.schemas, catalog.SchemaRef{ID: schema.ID, Version: schema.Version})
		return t, nil
	}
	if schema.ID == catalog.CatalogSchema || schema.ID == catalog.InformationSchema {
		return ResolvedRelation{}, pgerror.NotSupported("catalog table %q", n.String()).At(n.Position())
	}
	return ResolvedRelation{}, undefinedTableError(n)
}

func (b *Binder) Find(n catalog.QualifiedName) ResolvedRelation {
	switch n.Schema {
	case catalog.ServerSchema:
		return ResolvedRelation{Virtual: plan.LookupVirtual(n.Name)}
	case catalog.CatalogSchema, catalog.InformationSchema:
		return ResolvedRelation{Virtual: pgcatalog.Lookup(b.SchemaName(n.Schema), n.Name)}
	}
	if seq := b.Config.Catalog.Definition(n); seq != nil && seq.Sequence != nil {
		return ResolvedRelation{Virtual: plan.SequenceTable(seq), Sequence: seq}
	}
	if t := b.Config.Catalog.TablesByName[n]; t != nil && t != b.fillTarget {
		return ResolvedRelation{Table: t}
	}
	return ResolvedRelation{Virtual: b.extensionView(n)}
}

// OtherSessionTempError returns the error for access to another session's temporary table or sequence.
func OtherSessionTempError() *pgerror.Error {
	return pgerror.New(pgerror.FeatureNotSupported, "cannot access temporary tables of other sessions")
}

func undefinedTableError(n ast.TableName) *pgerror.Error {
	return pgerror.New(pgerror.UndefinedTable, "relation %q does not exist", QualifiedName(n)).At(n.Position())
}

// LookupForDDL is like Lookup, but reports a missing schema with its own error, as DDL statements do.
func (b *Binder) LookupForDDL(n ast.TableName) (ResolvedRelation, error) {
	if n.Schema != "" && b.SchemaNamed(n.Schema) == nil {
		return ResolvedRelation{}, UndefinedSchemaError(n.Schema)
	}
	return b.Lookup(n)
}

// SearchPath returns the schemas in which unqualified names are looked up, in order.
func (b *Binder) SearchPath() []object.OID {
	if b.Config.SearchPath == nil {
		return []object.OID{catalog.CatalogSchema, catalog.PublicSchema}
	}
	return b.Config.SearchPath
}

// SchemaName returns the name of an existing schema.
func (b *Binder) SchemaName(id object.OID) string { return b.Config.Catalog.SchemaName(id) }

// DisplayTableName returns t's name for use in messages. The name is schema-qualified unless the search path
// resolves the bare name to t.
func (b *Binder) DisplayTableName(t *catalog.Table) string {
	for _, schema := range b.SearchPath() {
		if found := b.Find(catalog.QualifiedName{Schema: schema, Name: t.Name}); found != (ResolvedRelation{}) {
			if found.Table != nil && found.Table.OID == t.OID {
				return t.Name
			}
			break
		}
	}
	return b.SchemaName(t.Schema) + "." + t.Name
}

// QualifiedName formats n as PostgreSQL's error messages do, without the database name.
func QualifiedName(n ast.TableName) string {
	n.Catalog = ""
	return n.String()
}

// isCatalogName reports whether name has the pg_ prefix of PostgreSQL's system catalogs.
func isCatalogName(name string) bool { return len(name) > 3 && name[:3] == "pg_" }

// lookupWritable resolves the name of a table whose rows the statement modifies. It rejects all other kinds of
// relations.
func (b *Binder) lookupWritable(n ast.TableName) (*catalog.Table, error) {
	found, err := b.Lookup(n)
	t, err := b.checkModifiable(n, found, err)
	switch {
	case err != nil:
		return nil, err
	case t.View == nil:
		return t, nil
	case t.View.Materialized:
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot change materialized view \"%s\"", t.Name)
	}
	return nil, NotTableError(n.Name)
}

func NotTableError(name string) *pgerror.Error {
	return pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a table", name)
}

// LookupAlterable resolves the name of a table or view that a DDL statement alters. It rejects sequences and system
// tables.
func (b *Binder) LookupAlterable(n ast.TableName) (*catalog.Table, error) {
	t, err := b.LookupForDDL(n)
	return b.checkModifiable(n, t, err)
}

func (b *Binder) checkModifiable(n ast.TableName, t ResolvedRelation, err error) (*catalog.Table, error) {
	if err != nil {
		return nil, err
	}
	if t.Sequence != nil {
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot change sequence %q", n.Name)
	}
	if t.Virtual != nil {
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot change table %q", QualifiedName(n)).
			WithDetail("The tables in schema %s are read-only system views.", plan.VirtualSchema).At(n.Position())
	}
	b.DependOnTable(t.Table)
	return t.Table, nil
}

// WithoutPosition clears the position of err. PostgreSQL reports no position for errors in DDL.
func WithoutPosition(err error) error {
	if e := pgerror.As(err); e != nil {
		e.Position = 0
	}
	return err
}

// DependOnTable records that the plan depends on t's descriptor.
func (b *Binder) DependOnTable(t *catalog.Table) {
	for _, have := range b.tables {
		if have == t {
			return
		}
	}
	b.tables = append(b.tables, t)
}

func UndefinedSchemaError(name string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidSchemaName, "schema %q does not exist", name)
}

// LookupSchema finds the schema in which a qualified name is looked up, and requires the USAGE privilege on it. It
// returns nil if there is no such schema. The names in a stored view or row security policy were checked when it
// was created, and need no privilege.
func (b *Binder) LookupSchema(name string) *catalog.Schema {
	schema := b.SchemaNamed(name)
	if schema != nil && (b.storedNames == nil || b.storedNames.recording) {
		b.RequireSchemaPrivilege(schema.ID, privilege.Usage)
	}
	return schema
}

// SchemaNamed returns the schema with the given name, or nil if there is none. pg_temp refers to the session's
// temporary schema.
func (b *Binder) SchemaNamed(name string) *catalog.Schema {
	if name == "pg_temp" {
		name = b.Config.TempSchema
	}
	return b.Config.Catalog.Schema(name)
}
