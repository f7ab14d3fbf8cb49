package resolve

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Resolver looks up the names of relations, types and schemas in the catalog. It records which catalog objects the
// plan depends on.
type Resolver struct {
	// IsDrop is true if the statement drops the tables or indexes that it names. Lookups then also accept another
	// session's temporary tables, so that leftover ones can be dropped.
	IsDrop bool

	Env        *Environment
	budget     *Budget
	Privileges *Privileges

	Stored        *StoredNames // set while a view query or a row security condition is being bound
	Describing    bool         // see Describe
	qualifiedOnly bool         // see RequireQualifiedOverloads
	// FillTarget is the table that CREATE TABLE AS has just created. It is hidden from the statement's query, in
	// which the same name may refer to another table.
	FillTarget *catalog.Table

	Tables           []*catalog.Table
	Watched          []*catalog.Table // see plan.Plan.Watched
	LockModes        map[object.TableID]lockmode.Mode
	Definitions      []catalog.DefinitionRef
	Schemas          []catalog.SchemaRef                             // schemas named in qualified names
	SearchPathMisses []catalog.QualifiedName                         // names not found earlier in the search path
	LookedUp         map[catalog.QualifiedName][]*catalog.Definition // the routine and operator names that were looked up
}

// NewResolver returns a catalogResolver for one statement. It follows later changes of env.
func NewResolver(env *Environment, budget *Budget, privileges *Privileges) Resolver {
	return Resolver{Env: env, budget: budget, Privileges: privileges}
}

// dependOnComposites records the composite types of t's columns, because they can change without t.
func (r *Resolver) dependOnComposites(t *catalog.Table) {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Type.IsComposite() && !c.Dropped {
			if d := r.Env.Catalog.Definitions.Get(object.OID(c.Type.OID)); d != nil {
				r.DependOnDefinition(d)
			}
		}
	}
}

// AddDependencies stores in p the catalog objects that it depends on.
func (r *Resolver) AddDependencies(p *plan.Plan) {
	for _, t := range r.Tables {
		r.DependOnDomains(t)
		r.dependOnComposites(t)
	}
	p.Tables, p.Definitions, p.Schemas, p.ShadowingNames = r.Tables, r.Definitions, r.Schemas, r.SearchPathMisses
	p.LockModes, p.Watched = r.LockModes, append(p.Watched, r.Watched...)
	for name, members := range r.LookedUp {
		p.Overloads = append(p.Overloads, catalog.OverloadSet{Name: name, Members: members})
	}
}

// Relation is the result of looking up a relation name. Either Table or Virtual is set.
type Relation struct {
	Table    *catalog.Table
	Virtual  *plan.VirtualTable
	Sequence *catalog.Definition // set if Virtual exposes a sequence
}

// Lookup resolves a relation name.
func (r *Resolver) Lookup(n ast.TableName) (Relation, error) {
	if err := r.budget.Interrupted(); err != nil { // a statement may name thousands of tables
		return Relation{}, err
	}
	if r.Stored != nil {
		return r.Stored.lookup(r, n)
	}
	return r.search(n)
}

// search looks up a relation in the schema that qualifies its name or, if the name is unqualified, along the search
// path.
func (r *Resolver) search(n ast.TableName) (Relation, error) {
	if n.Catalog != "" {
		if err := r.CheckDatabase(n.Catalog, `"`+n.String()+`"`, n); err != nil {
			return Relation{}, err
		}
	}
	if n.Schema != "" {
		return r.lookupIn(n)
	}
	var passed []catalog.QualifiedName
	for _, schema := range r.SearchPath() {
		name := catalog.QualifiedName{Schema: schema, Name: n.Name}
		if t := r.Find(name); t != (Relation{}) {
			r.SearchPathMisses = append(r.SearchPathMisses, passed...)
			return t, nil
		}
		passed = append(passed, name)
	}
	if isCatalogName(n.Name) {
		return Relation{}, pgerror.NotSupported("catalog table %q", n.Name).At(n.Position())
	}
	return Relation{}, undefinedTableError(n)
}

// lookupIn looks up a schema-qualified relation name.
func (r *Resolver) lookupIn(n ast.TableName) (Relation, error) {
	schema := r.LookupSchema(n.Schema)
	if schema == nil {
		return Relation{}, undefinedTableError(n)
	}
	if t := r.Find(catalog.QualifiedName{Schema: schema.ID, Name: n.Name}); t != (Relation{}) {
		if catalog.IsOtherTempSchema(schema.Name, r.Env.TempSchema) && !r.IsDrop {
			return Relation{}, OtherSessionTempError()
		}
		r.Schemas = append(r.Schemas, catalog.SchemaRef{ID: schema.ID, Version: schema.Version})
		return t, nil
	}
	if schema.ID == catalog.CatalogSchema || schema.ID == catalog.InformationSchema {
		return Relation{}, pgerror.NotSupported("catalog table %q", n.String()).At(n.Position())
	}
	return Relation{}, undefinedTableError(n)
}

// Find looks up a relation in one schema. It returns the zero value if there is none.
func (r *Resolver) Find(n catalog.QualifiedName) Relation {
	switch n.Schema {
	case catalog.ServerSchema:
		return Relation{Virtual: plan.LookupVirtual(n.Name)}
	case catalog.CatalogSchema, catalog.InformationSchema:
		return Relation{Virtual: pgcatalog.Lookup(r.SchemaName(n.Schema), n.Name)}
	}
	if seq := r.Env.Catalog.Definition(n); seq != nil && seq.Sequence != nil {
		return Relation{Virtual: plan.SequenceTable(seq), Sequence: seq}
	}
	if t := r.Env.Catalog.TablesByName.Get(n); t != nil && t != r.FillTarget {
		return Relation{Table: t}
	}
	return Relation{Virtual: r.extensionView(n)}
}

// OtherSessionTempError returns the error for access to another session's temporary table or sequence.
func OtherSessionTempError() *pgerror.Error {
	return pgerror.New(pgerror.FeatureNotSupported, "cannot access temporary tables of other sessions")
}

func undefinedTableError(n ast.TableName) *pgerror.Error {
	return pgerror.New(pgerror.UndefinedTable, "relation %q does not exist", QualifiedName(n)).At(n.Position())
}

// LookupForDDL is like Lookup, but reports a missing schema with its own error, as DDL statements do.
func (r *Resolver) LookupForDDL(n ast.TableName) (Relation, error) {
	if n.Schema != "" && r.SchemaNamed(n.Schema) == nil {
		return Relation{}, UndefinedSchemaError(n.Schema)
	}
	return r.Lookup(n)
}

// SearchPath returns the schemas in which unqualified names are looked up, in order.
func (r *Resolver) SearchPath() []object.OID {
	if r.Env.SearchPath == nil {
		return []object.OID{catalog.CatalogSchema, catalog.PublicSchema}
	}
	return r.Env.SearchPath
}

// SchemaName returns the name of an existing schema.
func (r *Resolver) SchemaName(id object.OID) string { return r.Env.Catalog.SchemaName(id) }

// DisplayTableName returns t's name for use in messages. The name is schema-qualified unless the search path
// resolves the bare name to t.
func (r *Resolver) DisplayTableName(t *catalog.Table) string {
	for _, schema := range r.SearchPath() {
		if found := r.Find(catalog.QualifiedName{Schema: schema, Name: t.Name}); found != (Relation{}) {
			if found.Table != nil && found.Table.OID == t.OID {
				return t.Name
			}
			break
		}
	}
	return r.SchemaName(t.Schema) + "." + t.Name
}

// QualifiedName formats n as PostgreSQL's error messages do, without the database name.
func QualifiedName(n ast.TableName) string {
	n.Catalog = ""
	return n.String()
}

// isCatalogName reports whether name has the pg_ prefix of PostgreSQL's system catalogs.
func isCatalogName(name string) bool { return len(name) > 3 && name[:3] == "pg_" }

// LookupWritable resolves the name of a table whose rows the statement modifies. It rejects all other kinds of
// relations.
func (r *Resolver) LookupWritable(n ast.TableName) (*catalog.Table, error) {
	found, err := r.Lookup(n)
	t, err := r.CheckModifiable(n, found, err)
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

// NotTableError returns the error for a relation that must be a table.
func NotTableError(name string) *pgerror.Error {
	return pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a table", name)
}

// LookupAlterable resolves the name of a table or view that a DDL statement alters. It rejects sequences and system
// tables.
func (r *Resolver) LookupAlterable(n ast.TableName) (*catalog.Table, error) {
	t, err := r.LookupForDDL(n)
	return r.CheckModifiable(n, t, err)
}

// CheckModifiable takes the result of a lookup of n, and returns its table if a statement may change it.
func (r *Resolver) CheckModifiable(n ast.TableName, t Relation, err error) (*catalog.Table, error) {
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
	r.DependOnTable(t.Table)
	return t.Table, nil
}

// RequireLock records that the statement locks t in at least the given mode.
func (r *Resolver) RequireLock(t *catalog.Table, mode lockmode.Mode) {
	if r.LockModes == nil {
		r.LockModes = make(map[object.TableID]lockmode.Mode)
	}
	r.LockModes[t.ID] = max(r.LockModes[t.ID], mode)
}

// DependOnTable records that the plan depends on t's descriptor.
func (r *Resolver) DependOnTable(t *catalog.Table) {
	if slices.Contains(r.Tables, t) {
		return
	}
	r.Tables = append(r.Tables, t)
}

// DependOnDefinition records that the plan depends on a type, sequence or extension.
func (r *Resolver) DependOnDefinition(d *catalog.Definition) {
	r.Definitions = append(r.Definitions, d.Ref())
}

// UndefinedSchemaError returns the error for an unknown schema.
func UndefinedSchemaError(name string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidSchemaName, "schema %q does not exist", name)
}

// LookupSchema finds the schema in which a qualified name is looked up, and requires the USAGE privilege on it. It
// returns nil if there is no such schema. The names in a stored view or row security policy were checked when it
// was created, and need no privilege.
func (r *Resolver) LookupSchema(name string) *catalog.Schema {
	schema := r.SchemaNamed(name)
	if schema != nil && (r.Stored == nil || r.Stored.Recording) {
		r.Privileges.RequireSchema(schema.ID, privilege.Usage)
	}
	return schema
}

// SchemaNamed returns the schema with the given name, or nil if there is none. pg_temp refers to the session's
// temporary schema.
func (r *Resolver) SchemaNamed(name string) *catalog.Schema {
	if name == "pg_temp" {
		name = r.Env.TempSchema
	}
	return r.Env.Catalog.Schema(name)
}

// LookupFillTarget finds the relation that CREATE TABLE AS or REFRESH populates. The caller has already qualified
// the name with its schema. The lookup does not require USAGE on that schema, because the owner of a materialized
// view does not need it.
func (r *Resolver) LookupFillTarget(n ast.TableName) (Relation, error) {
	if schema := r.SchemaNamed(n.Schema); schema != nil {
		if t := r.Env.Catalog.TablesByName.Get(catalog.QualifiedName{Schema: schema.ID, Name: n.Name}); t != nil {
			return Relation{Table: t}, nil
		}
	}
	return Relation{}, undefinedTableError(n)
}

// CheckDatabase fails if name, the database part of a three-part name, is not the current database. The second
// argument is the complete name, for the error message.
func (r *Resolver) CheckDatabase(name, whole string, at ast.Node) error {
	if r.Env.Database == "" || name == r.Env.Database {
		return nil
	}
	return pgerror.New(pgerror.FeatureNotSupported, "cross-database references are not implemented: %s", whole).At(at.Position())
}

// CheckQualifier is CheckDatabase for the name of a routine, a type or a column, whose first part is the database or empty.
// Stored text without catalog.View.Bound can have that part. It is ignored there, because the database may be renamed or copied.
func (r *Resolver) CheckQualifier(at ast.Node, database, schema, name string) error {
	if database == "" || r.Stored != nil && !r.Stored.Recording {
		return nil
	}
	return r.CheckDatabase(database, database+"."+schema+"."+name, at)
}
