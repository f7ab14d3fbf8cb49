package define

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/semantics/define/types"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// checkNewDatabaseName fails if the name is taken. Only a superuser may use the names of the maintenance and
// template databases, because superusers' tools connect to them.
func checkNewDatabaseName(b *core.Binder, name string) error {
	snap := b.Config.Catalog
	kept := (name == catalog.MaintenanceDatabase || name == catalog.TemplateDatabase) && !snap.Actor(b.Config.Role).Superuser
	if kept || name == b.Config.InitialDatabase || name == catalog.EmptyDatabase || snap.DatabaseNamed(name) != nil {
		return pgerror.New(pgerror.DuplicateDatabase, "database \"%s\" already exists", name)
	}
	return nil
}

// createDatabase binds CREATE DATABASE.
func createDatabase(b *core.Binder, s *ast.CreateDatabase) (*plan.Plan, error) {
	owner := b.Config.Role
	if s.Owner != nil {
		var err error
		if owner, err = b.RoleID(*s.Owner); err != nil {
			return nil, err
		}
		b.Privileges.RequireRoleMembership(owner)
	}
	template, err := templateNamed(b, cmp.Or(s.Template, catalog.TemplateDatabase))
	if err != nil {
		return nil, err
	}
	if changesSystemSchemas(b, template) {
		return nil, pgerror.NotSupported("copying a database that has its own privileges on a system schema").
			WithHint("Restore the initial privileges in the template, and change them in the copy.")
	}
	if err := checkNewDatabaseName(b, s.Name.Name); err != nil {
		return nil, err
	}
	d := catalog.Definition{Class: catalog.DatabaseClass, Name: s.Name.Name}
	if template == 0 {
		d.Collation, err = types.DatabaseCollation(b, s.Locale)
	} else {
		d.Collation, err = inheritedCollation(b, s.Locale, template)
	}
	if err != nil {
		return nil, err
	}
	setDatabaseOptions(&d, s.Options)
	return newDatabase(d, owner, template), nil
}

// templateNamed returns the database that CREATE DATABASE copies, or 0 if there is nothing to copy. It fails unless the
// current role may copy it.
func templateNamed(b *core.Binder, name string) (object.OID, error) {
	snap := b.Config.Catalog
	d := snap.DatabaseNamed(name)
	notCreatedYet := d == nil && name == catalog.MaintenanceDatabase && name != b.Config.InitialDatabase
	if name == catalog.EmptyDatabase || name == catalog.TemplateDatabase && !templateUsed(b) || notCreatedYet {
		return 0, nil
	}
	oid, err := b.DatabaseNamed(name)
	switch self := b.Actor(); {
	case !self.Superuser && !self.CreateDB:
		return 0, pgerror.New(pgerror.InsufficientPrivilege, "permission denied to create database")
	case err != nil:
		return 0, pgerror.New(pgerror.InvalidCatalogName, "template database \"%s\" does not exist", name)
	case !d.IsTemplate() && !self.Owns(snap.Entry(oid, catalog.DatabaseClass)):
		return 0, pgerror.New(pgerror.InsufficientPrivilege, "permission denied to copy database \"%s\"", name)
	}
	return oid, nil
}

// inheritedCollation returns the default collation of a template. A copy cannot have another one, because stored expressions
// and indexes depend on it.
func inheritedCollation(b *core.Binder, l ast.Locale, template object.OID) (inherited *catalog.Collation, err error) {
	snap := b.Config.Catalog
	if d := snap.Definitions.Get(template); d != nil {
		inherited = d.Collation
	}
	has := cmp.Or(inherited, &catalog.Collation{Locale: "C", CType: catalog.UnicodeLocale})
	incompatible := func(what, wanted, has string) error {
		return pgerror.New(pgerror.InvalidParameterValue, "new %s (%s) is incompatible with the %[1]s of the template database (%[3]s)", what, wanted, has).
			WithHint("Omit the locale, or specify TEMPLATE template0.")
	}
	wanted, err := b.CollationOf(l)
	if err == nil && wanted != nil && wanted.Tag != has.Tag {
		return nil, incompatible("collation", wanted.Locale, has.Effective().Locale)
	}
	ctype := cmp.Or(l.CType, l.Locale)
	if ctype != nil && !has.Effective().ICU && textfn.LocaleCaseRules(*ctype, false) != has.CaseRules() {
		return nil, incompatible("LC_CTYPE", *ctype, cmp.Or(has.CType, has.Locale))
	}
	return inherited, err
}

// setDatabaseOptions applies options to d. It leaves d unchanged if it already has their values.
func setDatabaseOptions(d *catalog.Definition, o ast.DatabaseOptions) {
	if o.IsTemplate != nil && *o.IsTemplate != d.IsTemplate() {
		d.Template = o.IsTemplate
	}
	if o.AllowConnections != nil {
		d.NoConnections = !*o.AllowConnections
	}
}

func alterDatabaseOptions(b *core.Binder, oid object.OID, o ast.DatabaseOptions) (*plan.Plan, error) {
	old := cmp.Or(b.Config.Catalog.Definitions.Get(oid), new(catalog.Definition))
	next, out := *old, new(plan.ChangeDefinitions)
	setDatabaseOptions(&next, o)
	switch {
	case next == *old:
	case next.NoConnections && !old.NoConnections && oid == b.Config.Catalog.DatabaseOID():
		return nil, pgerror.New(pgerror.InvalidParameterValue, "cannot disallow connections for current database")
	case oid == catalog.Database:
		return nil, pgerror.NotSupported("changing IS_TEMPLATE or ALLOW_CONNECTIONS of the initial database")
	default:
		out.Change.Set = []catalog.Definition{next}
	}
	return &plan.Plan{Tag: "ALTER DATABASE", Root: out}, nil
}

// sharedEntry is like catalog.Snapshot.Entry, but ignores the privileges that a database has given to a system schema.
func sharedEntry(b *core.Binder, id object.OID, c catalog.ObjectClass) *catalog.Entry {
	var initial catalog.Snapshot
	return cmp.Or(b.Config.Catalog.Entries.Get(id), initial.Entry(id, c))
}

// changesSystemSchemas reports whether a database has its own privileges on a system schema.
func changesSystemSchemas(b *core.Binder, database object.OID) bool {
	for schema, own := range b.Config.Catalog.Entry(database, catalog.DatabaseClass).Columns {
		if !slices.Equal(own, sharedEntry(b, object.OID(schema), catalog.SchemaClass).ACL) {
			return true
		}
	}
	return false
}

// templateUsed reports whether template1 has other objects or privileges than a new database.
func templateUsed(b *core.Binder) bool {
	template := b.Config.Catalog.DatabaseNamed(catalog.TemplateDatabase)
	if template == nil {
		return false
	}
	snap := b.Config.Catalog.ForDatabase(template.OID)
	public := snap.Schema("public")
	if changesSystemSchemas(b, template.OID) {
		return true
	}
	if public == nil || !slices.Equal(snap.Entry(public.ID, catalog.SchemaClass).ACL, catalog.PublicSchemaACL()) {
		return true
	}
	for _, r := range snap.Roles {
		if slices.ContainsFunc(r.DefaultPrivileges, func(d catalog.DefaultPrivileges) bool { return d.Database == template.OID }) {
			return true
		}
	}
	return slices.ContainsFunc(snap.Schemas.Sorted(), func(s catalog.Schema) bool {
		return s.Database == template.OID && !strings.HasPrefix(s.Name, catalog.TemporaryPrefix) &&
			(s.Name != "public" || len(snap.TablesIn(s.ID))+len(snap.DefinitionsIn(s.ID)) > 0)
	})
}

// NewDatabase returns a plan that creates an empty database.
func NewDatabase(name string, owner object.RoleID) *plan.Plan {
	return newDatabase(catalog.Definition{Class: catalog.DatabaseClass, Name: name}, owner, 0)
}

func newDatabase(d catalog.Definition, owner object.RoleID, template object.OID) *plan.Plan {
	out := &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{d}, Owner: owner}, Template: template}
	if collation := d.Collation; collation != nil && collation.Tag != "" {
		out.Notices = []plan.Notice{types.ByteOrderNotice("locale \"" + collation.Locale + "\"")}
	}
	return &plan.Plan{Tag: "CREATE DATABASE", Root: out}
}

// alterDatabase binds ALTER DATABASE ... OWNER TO, RENAME TO, and its options.
func alterDatabase(b *core.Binder, s *ast.AlterDatabase) (*plan.Plan, error) {
	oid, err := b.DatabaseNamed(s.Name.Name)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(oid, catalog.DatabaseClass)
	if s.Options != nil {
		return alterDatabaseOptions(b, oid, *s.Options)
	}
	if s.Rename != nil {
		return renameDatabase(b, s.Name.Name, s.Rename.Name)
	}
	change, err := b.ChangeOwner(oid, catalog.DatabaseClass, s.Owner)
	if err != nil {
		return nil, err
	}
	if self := b.Config.Catalog.Actor(b.Config.Role); len(change.Change.Set) > 0 && !self.Superuser && !self.CreateDB {
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied to change owner of database")
	}
	return &plan.Plan{Tag: "ALTER DATABASE", Root: change}, nil
}

func renameDatabase(b *core.Binder, from, to string) (*plan.Plan, error) {
	snap := b.Config.Catalog
	switch self, taken := snap.Actor(b.Config.Role), checkNewDatabaseName(b, to); {
	case !self.Superuser && !self.CreateDB:
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied to rename database")
	case taken != nil:
		return nil, taken
	case from == b.Config.Database:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "current database cannot be renamed")
	case snap.DatabaseNamed(from) == nil:
		return nil, pgerror.NotSupported("renaming the initial database").WithHint("Its name comes from the \"database\" key of the server configuration.")
	}
	next := *snap.DatabaseNamed(from)
	next.Name = to
	out := &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{next}}, Settings: moveSettings(b, from, to)}
	return &plan.Plan{Tag: "ALTER DATABASE", Root: out}, nil
}

// moveSettings returns the changes that move per-database settings from one database name to another. If to is
// empty, the settings are removed.
func moveSettings(b *core.Binder, from, to string) (changes []catalog.SettingChange) {
	for _, s := range b.Config.Catalog.Settings {
		if s.Database != from {
			continue
		}
		changes = append(changes, catalog.SettingChange{Setting: s, Remove: true})
		if s.Database = to; to != "" {
			changes = append(changes, catalog.SettingChange{Setting: s})
		}
	}
	return changes
}

// dropDatabase binds DROP DATABASE, which also drops every object in the database.
func dropDatabase(b *core.Binder, s *ast.DropDatabase) (*plan.Plan, error) {
	name := s.Name.Name
	d := drop.Builder{Binder: b}
	of := b.Config.Catalog.DatabaseNamed(name)
	switch {
	case name == b.Config.Database:
		return nil, pgerror.New(pgerror.ObjectInUse, "cannot drop the currently open database")
	case of == nil && name == b.Config.InitialDatabase:
		return nil, pgerror.NotSupported("dropping the initial database")
	case of == nil && s.IfExists:
		d.Notices = append(d.Notices, core.SkipNotice("database %q does not exist", name))
		return d.Plan("DROP DATABASE", false)
	case of == nil:
		return nil, pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", name)
	case of.Template != nil && *of.Template && b.Actor().Owns(b.Config.Catalog.Entry(of.OID, of.Class)):
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot drop a template database")
	}
	b.Privileges.RequireOwnership(of.OID, of.Class)
	b.Config.Catalog = b.Config.Catalog.ForDatabase(of.OID)
	d.Spec.Definitions = append(d.Spec.Definitions, of.Ref())
	for _, schema := range b.Config.Catalog.Schemas.Sorted() {
		if schema.Database == of.OID {
			d.AddSchema(&schema)
		}
	}
	for _, p := range b.Config.Catalog.Publications() {
		d.AddDefinition(p)
	}
	p, err := d.Plan("DROP DATABASE", true)
	if err == nil {
		root := p.Root.(*plan.Drop)
		root.Settings, root.Notices = moveSettings(b, name, ""), nil // do not list the dropped objects
	}
	return p, err
}
