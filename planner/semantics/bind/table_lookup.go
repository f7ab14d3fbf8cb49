package bind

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

	config     *Config
	budget     *Budget
	privileges *Privileges

	stored        *storedNames // set while a view query or a row security condition is being bound
	describing    bool         // see Describe
	qualifiedOnly bool         // see RequireQualifiedOverloads
	// fillTarget is the table that CREATE TABLE AS has just created. It is hidden from the statement's query, in
	// which the same name may refer to another table.
	fillTarget *catalog.Table

	tables           []*catalog.Table
	watched          []*catalog.Table // see plan.Plan.Watched
	lockModes        map[object.TableID]lockmode.Mode
	definitions      []catalog.DefinitionRef
	schemas          []catalog.SchemaRef                             // schemas named in qualified names
	searchPathMisses []catalog.QualifiedName                         // names not found earlier in the search path
	overloads        map[catalog.QualifiedName][]*catalog.Definition // the routine and operator names that were looked up
}

// dependOnComposites records the composite types of t's columns, because they can change without t.
func (r *Resolver) dependOnComposites(t *catalog.Table) {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Type.IsComposite() && !c.Dropped {
			if d := r.config.Catalog.Definitions.Get(object.OID(c.Type.OID)); d != nil {
				r.dependOnDefinition(d)
			}
		}
	}
}

// addDependencies stores in p the catalog objects that it depends on.
func (r *Resolver) addDependencies(p *plan.Plan) {
	for _, t := range r.tables {
		r.dependOnDomains(t)
		r.dependOnComposites(t)
	}
	p.Tables, p.Definitions, p.Schemas, p.ShadowingNames = r.tables, r.definitions, r.schemas, r.searchPathMisses
	p.LockModes, p.Watched = r.lockModes, append(p.Watched, r.watched...)
	for name, members := range r.overloads {
		p.Overloads = append(p.Overloads, catalog.OverloadSet{Name: name, Members: members})
	}
}

// ResolvedRelation is the result of looking up a relation name. Either Table or Virtual is set.
type ResolvedRelation struct {
	Table    *catalog.Table
	Virtual  *plan.VirtualTable
	Sequence *catalog.Definition // set if Virtual exposes a sequence
}

// Lookup resolves a relation name.
func (r *Resolver) Lookup(n ast.TableName) (ResolvedRelation, error) {
	if err := r.budget.Interrupted(); err != nil { // a statement may name thousands of tables
		return ResolvedRelation{}, err
	}
	if r.stored != nil {
		return r.stored.lookup(r, n)
	}
	return r.search(n)
}

// search looks up a relation in the schema that qualifies its name or, if the name is unqualified, along the search
// path.
func (r *Resolver) search(n ast.TableName) (ResolvedRelation, error) {
	if n.Catalog != "" {
		if err := r.CheckDatabase(n.Catalog, `"`+n.String()+`"`, n); err != nil {
			return ResolvedRelation{}, err
		}
	}
	if n.Schema != "" {
		return r.lookupIn(n)
	}
	var passed []catalog.QualifiedName
	for _, schema := range r.SearchPath() {
		name := catalog.QualifiedName{Schema: schema, Name: n.Name}
		if t := r.Find(name); t != (ResolvedRelation{}) {
			r.searchPathMisses = append(r.searchPathMisses, passed...)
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
func (r *Resolver) lookupIn(n ast.TableName) (ResolvedRelation, error) {
	schema := r.LookupSchema(n.Schema)
	if schema == nil {
		return ResolvedRelation{}, undefinedTableError(n)
	}
	if t := r.Find(catalog.QualifiedName{Schema: schema.ID, Name: n.Name}); t != (ResolvedRelation{}) {
		if catalog.IsOtherTempSchema(schema.Name, r.config.TempSchema) && !r.IsDrop {
			return ResolvedRelation{}, OtherSessionTempError()
		}
		r.schemas = append(r.schemas, catalog.SchemaRef{ID: schema.ID, Version: schema.Version})
		return t, nil
	}
	if schema.ID == catalog.CatalogSchema || schema.ID == catalog.InformationSchema {
		return ResolvedRelation{}, pgerror.NotSupported("catalog table %q", n.String()).At(n.Position())
	}
	return ResolvedRelation{}, undefinedTableError(n)
}

// Find looks up a relation in one schema. It returns the zero value if there is none.
func (r *Resolver) Find(n catalog.QualifiedName) ResolvedRelation {
	switch n.Schema {
	case catalog.ServerSchema:
		return ResolvedRelation{Virtual: plan.LookupVirtual(n.Name)}
	case catalog.CatalogSchema, catalog.InformationSchema:
		return ResolvedRelation{Virtual: pgcatalog.Lookup(r.SchemaName(n.Schema), n.Name)}
	}
	if seq := r.config.Catalog.Definition(n); seq != nil && seq.Sequence != nil {
		return ResolvedRelation{Virtual: plan.SequenceTable(seq), Sequence: seq}
	}
	if t := r.config.Catalog.TablesByName.Get(n); t != nil && t != r.fillTarget {
		return ResolvedRelation{Table: t}
	}
	return ResolvedRelation{Virtual: r.extensionView(n)}
}

// OtherSessionTempError returns the error for access to another session's temporary table or sequence.
func OtherSessionTempError() *pgerror.Error {
	return pgerror.New(pgerror.FeatureNotSupported, "cannot access temporary tables of other sessions")
}

func undefinedTableError(n ast.TableName) *pgerror.Error {
	return pgerror.New(pgerror.UndefinedTable, "relation %q does not exist", QualifiedName(n)).At(n.Position())
}

// LookupForDDL is like Lookup, but reports a missing schema with its own error, as DDL statements do.
func (r *Resolver) LookupForDDL(n ast.TableName) (ResolvedRelation, error) {
	if n.Schema != "" && r.SchemaNamed(n.Schema) == nil {
		return ResolvedRelation{}, UndefinedSchemaError(n.Schema)
	}
	return r.Lookup(n)
}

// SearchPath returns the schemas in which unqualified names are looked up, in order.
func (r *Resolver) SearchPath() []object.OID {
	if r.config.SearchPath == nil {
		return []object.OID{catalog.CatalogSchema, catalog.PublicSchema}
	}
	return r.config.SearchPath
}

// SchemaName returns the name of an existing schema.
func (r *Resolver) SchemaName(id object.OID) string { return r.config.Catalog.SchemaName(id) }

// DisplayTableName returns t's name for use in messages. The name is schema-qualified unless the search path
// resolves the bare name to t.
func (r *Resolver) DisplayTableName(t *catalog.Table) string {
	for _, schema := range r.SearchPath() {
		if found := r.Find(catalog.QualifiedName{Schema: schema, Name: t.Name}); found != (ResolvedRelation{}) {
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

// lookupWritable resolves the name of a table whose rows the statement modifies. It rejects all other kinds of
// relations.
func (r *Resolver) lookupWritable(n ast.TableName) (*catalog.Table, error) {
	found, err := r.Lookup(n)
	t, err := r.checkModifiable(n, found, err)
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
func (r *Resolver) LookupAlterable(n ast.TableName) (*catalog.Table, error) {
	t, err := r.LookupForDDL(n)
	return r.checkModifiable(n, t, err)
}

func (r *Resolver) checkModifiable(n ast.TableName, t ResolvedRelation, err error) (*catalog.Table, error) {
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

// requireLock records that the statement locks t in at least the given mode.
func (r *Resolver) requireLock(t *catalog.Table, mode lockmode.Mode) {
	if r.lockModes == nil {
		r.lockModes = make(map[object.TableID]lockmode.Mode)
	}
	r.lockModes[t.ID] = max(r.lockModes[t.ID], mode)
}

// DependOnTable records that the plan depends on t's descriptor.
func (r *Resolver) DependOnTable(t *catalog.Table) {
	if slices.Contains(r.tables, t) {
		return
	}
	r.tables = append(r.tables, t)
}

// dependOnDefinition records that the plan depends on a type, sequence or extension.
func (r *Resolver) dependOnDefinition(d *catalog.Definition) {
	r.definitions = append(r.definitions, d.Ref())
}

func UndefinedSchemaError(name string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidSchemaName, "schema %q does not exist", name)
}

// LookupSchema finds the schema in which a qualified name is looked up, and requires the USAGE privilege on it. It
// returns nil if there is no such schema. The names in a stored view or row security policy were checked when it
// was created, and need no privilege.
func (r *Resolver) LookupSchema(name string) *catalog.Schema {
	schema := r.SchemaNamed(name)
	if schema != nil && (r.stored == nil || r.stored.recording) {
		r.privileges.RequireSchema(schema.ID, privilege.Usage)
	}
	return schema
}

// SchemaNamed returns the schema with the given name, or nil if there is none. pg_temp refers to the session's
// temporary schema.
func (r *Resolver) SchemaNamed(name string) *catalog.Schema {
	if name == "pg_temp" {
		name = r.config.TempSchema
	}
	return r.config.Catalog.Schema(name)
}

// lookupFillTarget finds the relation that CREATE TABLE AS or REFRESH populates. The caller has already qualified
// the name with its schema. The lookup does not require USAGE on that schema, because the owner of a materialized
// view does not need it.
func (r *Resolver) lookupFillTarget(n ast.TableName) (ResolvedRelation, error) {
	if schema := r.SchemaNamed(n.Schema); schema != nil {
		if t := r.config.Catalog.TablesByName.Get(catalog.QualifiedName{Schema: schema.ID, Name: n.Name}); t != nil {
			return ResolvedRelation{Table: t}, nil
		}
	}
	return ResolvedRelation{}, undefinedTableError(n)
}

// CheckDatabase fails if name, the database part of a three-part name, is not the current database. The second
// argument is the complete name, for the error message.
func (r *Resolver) CheckDatabase(name, whole string, at ast.Node) error {
	if r.config.Database == "" || name == r.config.Database {
		return nil
	}
	return pgerror.New(pgerror.FeatureNotSupported, "cross-database references are not implemented: %s", whole).At(at.Position())
}

// checkQualifier is CheckDatabase for the name of a routine, a type or a column, whose first part is the database or empty.
// Stored text without catalog.View.Bound can have that part. It is ignored there, because the database may be renamed or copied.
func (r *Resolver) checkQualifier(at ast.Node, database, schema, name string) error {
	if database == "" || r.stored != nil && !r.stored.recording {
		return nil
	}
	return r.CheckDatabase(database, database+"."+schema+"."+name, at)
}
