package attached

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CreatePublication binds CREATE PUBLICATION.
func CreatePublication(b *core.Binder, s *ast.CreatePublication) (*plan.Plan, error) {
	snap := b.Config.Catalog
	b.Privileges.RequireCreateSchema() // the CREATE privilege on the database
	if s.AllTables && !b.Actor().Superuser {
		return nil, b.Privileges.ErrorOr(pgerror.New(pgerror.InsufficientPrivilege, "must be superuser to create FOR ALL TABLES publication"))
	}
	p := &catalog.Publication{
		Database: snap.DatabaseOID(), AllTables: s.AllTables,
		Events: catalog.InsertEvent | catalog.UpdateEvent | catalog.DeleteEvent | catalog.TruncateEvent,
	}
	d := catalog.Definition{Class: catalog.PublicationClass, Name: s.Name.Name, Publication: p}
	if err := cmp.Or(checkNewPublicationName(b, d.Name), setPublicationOptions(p, s.Options)); err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	if err := addToPublication(b, &d, s.Objects, "create FOR TABLES IN SCHEMA publication"); err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	change := catalog.DefinitionChange{Set: []catalog.Definition{d}, Owner: b.Config.Role}
	return &plan.Plan{Tag: "CREATE PUBLICATION", Root: &plan.ChangeDefinitions{Change: change}}, nil
}

func checkNewPublicationName(b *core.Binder, name string) error {
	if b.Config.Catalog.Publication(name) != nil {
		return pgerror.New(pgerror.DuplicateObject, "publication %q already exists", name)
	}
	return nil
}

// ExistingPublication returns the named publication, or an error if there is none.
func ExistingPublication(b *core.Binder, name string) (*catalog.Definition, error) {
	if d := b.Config.Catalog.Publication(name); d != nil {
		return d, nil
	}
	return nil, pgerror.New(pgerror.UndefinedObject, "publication %q does not exist", name)
}

func setPublicationOptions(p *catalog.Publication, options []ast.Option) error {
	return core.EachOption(options, func(o *core.OptionItem) (err error) {
		switch o.Name {
		case "publish":
			p.Events = 0
			for word := range strings.SplitSeq(o.Text, ",") {
				word = strings.TrimSpace(word)
				event := triggerEvents[strings.ToUpper(word)]
				if event == 0 && strings.TrimSpace(o.Text) != "" {
					return pgerror.New(pgerror.SyntaxError, "unrecognized value for publication option \"publish\": %q", word)
				}
				p.Events |= event
			}
		case "publish_via_partition_root":
			p.ViaRoot, err = o.Bool()
		default:
			err = pgerror.New(pgerror.SyntaxError, "unrecognized publication parameter: %q", o.Name)
		}
		return err
	})
}

// addToPublication adds tables and schemas to d. action describes the addition of a schema, which requires a superuser.
func addToPublication(b *core.Binder, d *catalog.Definition, objects []ast.PublicationObject, action string) error {
	p := d.Publication
	tables, schemas := len(p.Tables), len(p.Schemas) // the statement may repeat an object, but not name an earlier member
	for _, o := range objects {
		if err := b.Budget.Interrupted(); err != nil {
			return err
		}
		if o.Table == nil {
			schema, err := publishedSchema(b, o)
			switch {
			case err != nil:
				return err
			case !b.Actor().Superuser:
				return pgerror.New(pgerror.InsufficientPrivilege, "must be superuser to %s", action)
			case slices.Contains(p.Schemas[:schemas], schema.ID):
				return pgerror.New(pgerror.DuplicateObject, "schema %q is already member of publication %q", schema.Name, d.Name)
			case !slices.Contains(p.Schemas, schema.ID):
				p.Schemas = append(p.Schemas, schema.ID)
			}
			continue
		}
		t, columns, err := publishedTable(b, o)
		if err != nil {
			return err
		}
		b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
		switch at := memberIndex(p, t.OID); {
		case at < 0:
			p.Tables = append(p.Tables, catalog.PublishedTable{Table: t.OID, Columns: columns})
		case at < tables:
			return pgerror.New(pgerror.DuplicateObject, "relation %q is already member of publication %q", t.Name, d.Name)
		case columns != nil || p.Tables[at].Columns != nil:
			return pgerror.New(pgerror.DuplicateObject, "conflicting or redundant column lists for table %q", t.Name)
		}
	}
	if len(p.Schemas) > 0 && slices.ContainsFunc(p.Tables, func(m catalog.PublishedTable) bool { return m.Columns != nil }) {
		return pgerror.New(pgerror.InvalidParameterValue, "cannot use both a schema and a column list in publication %q", d.Name).
			WithHint("Put the tables with column lists into a separate publication.")
	}
	return nil
}

func memberIndex(p *catalog.Publication, table object.OID) int {
	return slices.IndexFunc(p.Tables, func(m catalog.PublishedTable) bool { return m.Table == table })
}

func publishedSchema(b *core.Binder, o ast.PublicationObject) (*catalog.Schema, error) {
	snap := b.Config.Catalog
	schema := snap.Schema(o.Schema)
	if o.Schema == "" {
		path := b.Names.SearchPath()
		i := slices.IndexFunc(path, func(id object.OID) bool { return !catalog.IsSystemSchema(id) && !snap.TemporarySchema(id) })
		if i < 0 {
			return nil, pgerror.New(pgerror.InvalidSchemaName, "no schema has been selected for CURRENT_SCHEMA")
		}
		schema = snap.SchemaByID(path[i])
	}
	switch {
	case schema == nil:
		return nil, resolve.UndefinedSchemaError(o.Schema)
	case catalog.IsSystemSchema(schema.ID) || snap.TemporarySchema(schema.ID):
		return nil, pgerror.New(pgerror.InvalidParameterValue, "cannot add schema %q to publication", schema.Name).
			WithDetail("This operation is not supported for system schemas and temporary schemas.")
	}
	return schema, nil
}

// publishedTable resolves a table and its column list.
func publishedTable(b *core.Binder, o ast.PublicationObject) (t *catalog.Table, columns []int, err error) {
	found, err := b.Names.LookupForDDL(*o.Table)
	if err != nil {
		return nil, nil, resolve.WithoutPosition(err)
	}
	kind := ""
	switch t = found.Table; {
	case found.Sequence != nil:
		kind = "sequence"
	case found.Virtual != nil:
		kind = "system table"
	case t.View != nil:
		kind = t.Kind()
	case b.Config.Catalog.Temporary(t):
		kind = "temporary table"
	case t.Unlogged:
		kind = "unlogged table"
	}
	if kind != "" {
		return nil, nil, pgerror.New(pgerror.InvalidParameterValue, "cannot add relation %q to publication", o.Table.Name).
			WithDetail("This operation is not supported for %ss.", kind)
	}
	b.Names.DependOnTable(t)
	switch {
	case t.Division != nil && o.Columns != nil:
		return nil, nil, pgerror.NotSupported("a column list for a partitioned table").WithHint("Publish each partition with the column list.")
	case t.Division == nil && !o.Only && b.Config.Catalog.HasSubtables(t):
		return nil, nil, pgerror.NotSupported("a table with children in a publication, without ONLY").WithHint("Name each table, with ONLY.")
	}
	for _, name := range o.Columns {
		switch i := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return !c.Hidden && c.HasName(name.Name) }); {
		case i < 0 && bind.IsSystemColumn(name.Name):
			return nil, nil, pgerror.New(pgerror.InvalidColumnReference, "cannot use system column %q in publication column list", name.Name)
		case i < 0:
			return nil, nil, pgerror.New(pgerror.UndefinedColumn, "column %q of relation %q does not exist", name.Name, t.Name)
		case t.Columns[i].Generated != nil:
			return nil, nil, pgerror.New(pgerror.InvalidColumnReference, "cannot use generated column %q in publication column list", name.Name)
		case slices.Contains(columns, i):
			return nil, nil, pgerror.New(pgerror.DuplicateObject, "duplicate column %q in publication column list", name.Name)
		default:
			columns = append(columns, i)
		}
	}
	slices.Sort(columns)
	return t, columns, nil
}

func dropFromPublication(b *core.Binder, p *catalog.Publication, objects []ast.PublicationObject) error {
	for _, o := range objects {
		if err := b.Budget.Interrupted(); err != nil {
			return err
		}
		if o.Table == nil {
			schema, err := publishedSchema(b, o)
			if err != nil {
				return err
			}
			at := slices.Index(p.Schemas, schema.ID)
			if at < 0 {
				return pgerror.New(pgerror.UndefinedObject, "tables from schema %q are not part of the publication", schema.Name)
			}
			p.Schemas = slices.Delete(p.Schemas, at, at+1)
			continue
		}
		if o.Columns != nil {
			return pgerror.New(pgerror.SyntaxError, "column list must not be specified in ALTER PUBLICATION ... DROP")
		}
		t, _, err := publishedTable(b, o)
		if err != nil {
			return err
		}
		at := memberIndex(p, t.OID)
		if at < 0 {
			return pgerror.New(pgerror.UndefinedObject, "relation %q is not part of the publication", t.Name)
		}
		p.Tables = slices.Delete(p.Tables, at, at+1)
	}
	return nil
}

// AlterPublication binds ALTER PUBLICATION.
func AlterPublication(b *core.Binder, s *ast.AlterPublication) (*plan.Plan, error) {
	old, err := ExistingPublication(b, s.Name.Name)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(old.OID, old.Class)
	out, next, p := &plan.Plan{Tag: "ALTER PUBLICATION"}, *old, b.Config.Catalog.LiveMembers(old.Publication)
	switch next.Publication = p; {
	case s.Owner != nil:
		out.Root, err = changePublicationOwner(b, &next, *s.Owner)
		return out, err
	case s.Rename != nil:
		b.Privileges.RequireCreateSchema()
		next.Name, err = s.Rename.Name, checkNewPublicationName(b, s.Rename.Name)
	case s.Options != nil:
		err = setPublicationOptions(p, s.Options)
	case p.AllTables:
		err = pgerror.New(pgerror.ObjectNotInPrerequisiteState, "publication %q is defined as FOR ALL TABLES", old.Name).
			WithDetail("Tables cannot be added to or dropped from FOR ALL TABLES publications.")
	case s.Verb == "drop":
		err = dropFromPublication(b, p, s.Objects)
	default:
		if s.Verb == "set" {
			p.Tables, p.Schemas = nil, nil
		}
		err = addToPublication(b, &next, s.Objects, "add or set schemas")
	}
	if err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	out.Root = &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{next}}}
	return out, nil
}

// changePublicationOwner requires a new owner that could have created the publication, unless a superuser makes the change.
func changePublicationOwner(b *core.Binder, d *catalog.Definition, name ast.RoleName) (*plan.ChangePrivileges, error) {
	change, err := b.ChangeOwner(d.OID, d.Class, name)
	if err != nil || len(change.Change.Set) == 0 || b.Actor().Superuser {
		return change, err
	}
	owner := b.Config.Catalog.Actor(change.Change.Set[0].Owner)
	owner.Database = b.Config.Database
	if denied := owner.CheckPrivilege(&catalog.RequiredPrivilege{OID: d.Publication.Database, Class: catalog.DatabaseClass, Rights: privilege.Create}); denied != nil {
		return nil, b.Privileges.ErrorOr(denied)
	}
	if (d.Publication.AllTables || len(d.Publication.Schemas) > 0) && !owner.Superuser {
		return nil, b.Privileges.ErrorOr(pgerror.New(pgerror.InsufficientPrivilege, "permission denied to change owner of publication %q", d.Name).
			WithHint("The owner of a FOR ALL TABLES or FOR TABLES IN SCHEMA publication must be a superuser."))
	}
	return change, nil
}

// DropPublication binds DROP PUBLICATION.
func DropPublication(b *core.Binder, s *ast.DropPublication) (*plan.Plan, error) {
	d := drop.Builder{Binder: b}
	for _, name := range s.Names {
		p, err := ExistingPublication(b, name.Name)
		if err != nil && s.IfExists {
			d.Notices = append(d.Notices, core.SkipNotice("publication %q does not exist", name.Name))
			continue
		}
		if err = cmp.Or(err, b.Budget.Interrupted()); err != nil {
			return nil, err
		}
		b.Privileges.RequireOwnership(p.OID, p.Class)
		d.AddDefinition(p)
	}
	return d.Plan("DROP PUBLICATION", false)
}
