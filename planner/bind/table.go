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

// Target is what a table's name stands for: table or virtual is set.
type Target struct {
	Table    *catalog.Table
	Virtual  *plan.VirtualTable
	Sequence *catalog.Definition // that virtual shows
}

// Lookup finds the table that a name means.
func (b *Binder) Lookup(n ast.TableName) (Target, error) {
	if err := b.Interrupted(); err != nil { // a list may name thousands
		return Target{}, err
	}
	if b.naming != nil {
		return b.naming.lookup(b, n)
	}
	return b.search(n)
}

// search finds a table in the schema that its name says, or in the first one of the search path that
// has one of the name.
func (b *Binder) search(n ast.TableName) (Target, error) {
	if n.Catalog != "" {
		if err := b.CheckDatabase(n.Catalog, `"`+n.String()+`"`, n); err != nil {
			return Target{}, err
		}
	}
	if n.Schema != "" {
		return b.lookupIn(n)
	}
	var passed []catalog.Name
	for _, schema := range b.Path() {
		name := catalog.Name{Schema: schema, Name: n.Name}
		if t := b.Find(name); t != (Target{}) {
			b.Passed = append(b.Passed, passed...)
			return t, nil
		}
		passed = append(passed, name)
	}
	if isCatalogName(n.Name) {
		return Target{}, pgerror.NotSupported("catalog table %q", n.Name).At(n.Position())
	}
	return Target{}, noRelation(n)
}

// lookupIn finds the table of a name that says its schema.
func (b *Binder) lookupIn(n ast.TableName) (Target, error) {
	schema := b.LookupSchema(n.Schema)
	if schema == nil {
		return Target{}, noRelation(n)
	}
	if t := b.Find(catalog.Name{Schema: schema.ID, Name: n.Name}); t != (Target{}) {
		if catalog.OthersTemporary(schema.Name, b.Config.Temporary) && !b.Drops {
			return Target{}, OthersTemporary()
		}
		b.schemas = append(b.schemas, catalog.SchemaRef{ID: schema.ID, Version: schema.Version})
		return t, nil
	}
	if schema.ID == catalog.CatalogSchema || schema.ID == catalog.InformationSchema {
		return Target{}, pgerror.NotSupported("catalog table %q", n.String()).At(n.Position())
	}
	return Target{}, noRelation(n)
}

func (b *Binder) Find(n catalog.Name) Target {
	switch n.Schema {
	case catalog.ServerSchema:
		return Target{Virtual: plan.LookupVirtual(n.Name)}
	case catalog.CatalogSchema, catalog.InformationSchema:
		return Target{Virtual: pgcatalog.Lookup(b.SchemaName(n.Schema), n.Name)}
	}
	if seq := b.Config.Catalog.Definition(n); seq != nil && seq.Sequence != nil {
		return Target{Virtual: plan.SequenceTable(seq), Sequence: seq}
	}
	if t := b.Config.Catalog.Names[n]; t != nil && t != b.filled {
		return Target{Table: t}
	}
	return Target{Virtual: b.extensionView(n)}
}

// OthersTemporary refuses a table or a sequence that is another session's own.
func OthersTemporary() *pgerror.Error {
	return pgerror.New(pgerror.FeatureNotSupported, "cannot access temporary tables of other sessions")
}

func noRelation(n ast.TableName) *pgerror.Error {
	return pgerror.New(pgerror.UndefinedTable, "relation %q does not exist", Qualified(n)).At(n.Position())
}

// Named finds the table that a schema change names: there, a schema that does not exist is an
// error of its own.
func (b *Binder) Named(n ast.TableName) (Target, error) {
	if n.Schema != "" && b.SchemaNamed(n.Schema) == nil {
		return Target{}, NoSchema(n.Schema)
	}
	return b.Lookup(n)
}

// Path are the schemas that names without one are looked up in, in this order.
func (b *Binder) Path() []object.OID {
	if b.Config.Path == nil {
		return []object.OID{catalog.CatalogSchema, catalog.PublicSchema}
	}
	return b.Config.Path
}

// SchemaName is the name of a schema that there is.
func (b *Binder) SchemaName(id object.OID) string { return b.Config.Catalog.SchemaName(id) }

// Shown is a table's name as messages have it: with its schema where the search path leads
// elsewhere.
func (b *Binder) Shown(t *catalog.Table) string {
	for _, schema := range b.Path() {
		if found := b.Find(catalog.Name{Schema: schema, Name: t.Name}); found != (Target{}) {
			if found.Table != nil && found.Table.OID == t.OID {
				return t.Name
			}
			break
		}
	}
	return b.SchemaName(t.Schema) + "." + t.Name
}

// Qualified is a name as PostgreSQL's errors have it, without the database.
func Qualified(n ast.TableName) string {
	n.Catalog = ""
	return n.String()
}

// isCatalogName reports whether PostgreSQL finds a bare name in pg_catalog.
func isCatalogName(name string) bool { return len(name) > 3 && name[:3] == "pg_" }

// writable finds the table whose rows a statement changes.
func (b *Binder) writable(n ast.TableName) (*catalog.Table, error) {
	found, err := b.Lookup(n)
	t, err := b.changed(n, found, err)
	switch {
	case err != nil:
		return nil, err
	case t.View == nil:
		return t, nil
	case t.View.Materialized:
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot change materialized view \"%s\"", t.Name)
	}
	return nil, NotTable(n.Name)
}

func NotTable(name string) *pgerror.Error {
	return pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a table", name)
}

// Alterable is writable for a schema change.
func (b *Binder) Alterable(n ast.TableName) (*catalog.Table, error) {
	t, err := b.Named(n)
	return b.changed(n, t, err)
}

func (b *Binder) changed(n ast.TableName, t Target, err error) (*catalog.Table, error) {
	if err != nil {
		return nil, err
	}
	if t.Sequence != nil {
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot change sequence %q", n.Name)
	}
	if t.Virtual != nil {
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot change table %q", Qualified(n)).
			WithDetail("The tables in schema %s are views of the server.", plan.VirtualSchema).At(n.Position())
	}
	b.Use(t.Table)
	return t.Table, nil
}

// Unplaced takes the position from an error: PostgreSQL tells none in a schema
// change.
func Unplaced(err error) error {
	if e := pgerror.As(err); e != nil {
		e.Position = 0
	}
	return err
}

// Use notes that the plan depends on a table's descriptor.
func (b *Binder) Use(t *catalog.Table) {
	for _, have := range b.tables {
		if have == t {
			return
		}
	}
	b.tables = append(b.tables, t)
}

func NoSchema(name string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidSchemaName, "schema %q does not exist", name)
}

// LookupSchema finds the schema in which a qualified name is looked up, and requires the USAGE privilege on it. It returns
// nil if there is no such schema. The names in a stored view or policy were checked when it was created, and need no privilege.
func (b *Binder) LookupSchema(name string) *catalog.Schema {
	schema := b.SchemaNamed(name)
	if schema != nil && (b.naming == nil || b.naming.noting) {
		b.NeedSchema(schema.ID, privilege.Usage)
	}
	return schema
}

// SchemaNamed finds a schema; nil if there is none.
func (b *Binder) SchemaNamed(name string) *catalog.Schema {
	if name == "pg_temp" {
		name = b.Config.Temporary
	}
	return b.Config.Catalog.Schema(name)
}
