package define

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// existingSchema looks up a schema that the statement changes, and requires the current role to own it.
func (b *binder) existingSchema(name ast.Ident) (*catalog.Schema, error) {
	s := b.Config.Catalog.Schema(name.Name)
	if s == nil {
		return nil, bind.UndefinedSchemaError(name.Name)
	}
	b.Privileges.RequireOwnership(s.ID, catalog.SchemaClass)
	return s, nil
}

// setSchemaTarget looks up the destination of SET SCHEMA. It rejects system schemas, because all databases share
// them.
func (b *binder) setSchemaTarget(kind string, what catalog.QualifiedName, to string) (*catalog.Schema, error) {
	switch schema := b.Config.Catalog.Schema(to); {
	case to == "pg_temp", strings.HasPrefix(to, catalog.TemporaryPrefix), b.Config.Catalog.TemporarySchema(what.Schema):
		return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot move objects into or out of temporary schemas")
	case schema == nil:
		return nil, bind.UndefinedSchemaError(to)
	case catalog.IsSystemSchema(schema.ID):
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied to move %s %q to schema %q", kind, what.Name, to).
			WithDetail("System catalog modifications are currently disallowed.")
	default:
		return schema, nil
	}
}

// checkNewSchemaName rejects names that PostgreSQL reserves.
func checkNewSchemaName(name string) error {
	if strings.HasPrefix(name, "pg_") {
		return pgerror.New("42939", "unacceptable schema name %q", name).WithDetail(`The prefix "pg_" is reserved for system schemas.`)
	}
	return nil
}

// createSchema binds CREATE SCHEMA.
func (b *binder) createSchema(ctx context.Context, s *ast.CreateSchema) (*plan.Plan, error) {
	name, owner := s.Name.Name, b.Config.Role
	if s.Owner != nil {
		var err error
		if owner, err = b.roleID(*s.Owner); err != nil {
			return nil, err
		}
		b.Privileges.RequireRoleMembership(owner)
		if name == "" {
			name = b.roleName(*s.Owner)
		}
	}
	if err := checkNewSchemaName(name); err != nil {
		return nil, err
	}
	b.Privileges.RequireCreateSchema()
	out := &plan.ChangeSchema{Change: catalog.SchemaChange{Schema: catalog.Schema{Name: name, Database: b.Config.Catalog.Database}, Owner: owner}}
	if b.Config.Catalog.Schema(name) != nil {
		if !s.IfNotExists {
			return nil, pgerror.New(pgerror.DuplicateSchema, "schema %q already exists", name)
		}
		out.Notices = []plan.Notice{{Code: pgerror.DuplicateSchema, Message: `schema "` + name + `" already exists, skipping`}}
	} else if err := b.placeNewSchema(ctx, &out.Change.Schema); err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "CREATE SCHEMA", Root: out}, nil
}

// alterSchema binds ALTER SCHEMA.
func (b *binder) alterSchema(ctx context.Context, s *ast.AlterSchema) (*plan.Plan, error) {
	schema, err := b.existingSchema(s.Name)
	if err != nil {
		return nil, err
	}
	p := &plan.Plan{Tag: "ALTER SCHEMA"}
	if s.Options != nil || s.Label != nil {
		if p.Root, err = b.alterSchemaPlacement(ctx, schema, s); err != nil {
			return nil, b.Privileges.ErrorOr(err)
		}
		return p, nil
	}
	if s.Owner != nil {
		change, err := b.changeOwner(schema.ID, catalog.SchemaClass, *s.Owner)
		if err != nil {
			return nil, err
		}
		if len(change.Change.Set) > 0 {
			if catalog.IsSystemSchema(schema.ID) {
				return nil, b.Privileges.ErrorOr(pgerror.NotSupported("changing the owner of schema %s", schema.Name))
			}
			b.Privileges.RequireCreateSchema()
		}
		p.Root = change
		return p, nil
	}
	b.Privileges.RequireCreateSchema()
	next := *schema
	next.Name = s.Rename.Name
	switch {
	case b.Config.Catalog.Schema(next.Name) != nil:
		return nil, pgerror.New(pgerror.DuplicateSchema, "schema %q already exists", next.Name)
	case catalog.IsSystemSchema(schema.ID):
		return nil, requiredBySystem("rename", schema.Name)
	}
	if err := checkNewSchemaName(next.Name); err != nil {
		return nil, err
	}
	p.Root = &plan.ChangeSchema{Change: catalog.SchemaChange{Schema: next}}
	return p, nil
}

func requiredBySystem(verb, schema string) error {
	return pgerror.New(pgerror.DependentObjectsStillExist, "cannot %s schema %s because it is required by the database system", verb, schema)
}

// dropSchema binds DROP SCHEMA.
func (b *binder) dropSchema(s *ast.DropSchema) (*plan.Plan, error) {
	d := dropBuilder{binder: b}
	for _, name := range s.Names {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		schema, err := b.existingSchema(name)
		switch {
		case err != nil && s.IfExists:
			d.notices = append(d.notices, skipNotice("schema %q does not exist", name.Name))
			continue
		case err != nil:
			return nil, err
		case catalog.IsSystemSchema(schema.ID):
			return nil, b.Privileges.ErrorOr(requiredBySystem("drop", schema.Name))
		}
		d.addSchema(schema)
	}
	return d.plan("DROP SCHEMA", s.Cascade)
}

// dropBuilder collects the objects that a statement drops. It finds their dependents in the same way for every kind
// of object. For example, a table is a dependent of its schema.
type dropBuilder struct {
	*binder
	spec    catalog.DropRequest
	roots   []dependentObject // the objects that the statement names
	notices []plan.Notice
}

func (d *dropBuilder) addTable(t *catalog.Table) {
	if !slices.ContainsFunc(d.spec.Tables, func(r catalog.TableRef) bool { return r.ID == t.ID }) {
		d.spec.Tables = append(d.spec.Tables, tableRefOf(t))
		d.roots = append(d.roots, d.tableDependent(t))
	}
}

func (d *dropBuilder) addSchema(s *catalog.Schema) {
	if !slices.ContainsFunc(d.spec.Schemas, func(r catalog.SchemaRef) bool { return r.ID == s.ID }) {
		d.spec.Schemas = append(d.spec.Schemas, catalog.SchemaRef{ID: s.ID, Version: s.Version})
		d.roots = append(d.roots, dependentObject{dependentID: dependentID{oid: s.ID}, name: "schema " + s.Name, schema: s})
	}
}

// addDefinition adds a definition to the objects to drop.
func (d *dropBuilder) addDefinition(x *catalog.Definition) {
	if !slices.Contains(d.spec.Definitions, x.Ref()) {
		d.spec.Definitions = append(d.spec.Definitions, x.Ref())
		d.roots = append(d.roots, d.definitionDependent(x))
	}
}

// maxListedObjects is the maximum number of objects that a message lists.
const maxListedObjects = 100

// joinDetailLines joins the lines of a message detail, and truncates the list after maxListedObjects lines.
func joinDetailLines(lines []string) string {
	if more := len(lines) - maxListedObjects; more > 0 {
		lines = append(lines[:maxListedObjects:maxListedObjects], fmt.Sprintf("and %d other objects", more))
	}
	return strings.Join(lines, "\n")
}

// errUsedByDomain returns the error for a CASCADE that reaches a constraint or default of a domain.
func errUsedByDomain(x dependentObject) *pgerror.Error {
	return pgerror.NotSupported("dropping %s with CASCADE while %s uses it", x.dependsOn, x.name).WithHint("Drop the constraint or default first.")
}

func (d *dropBuilder) plan(tag string, cascade bool) (*plan.Plan, error) {
	list, err := d.dependentsOf(d.roots...)
	if err != nil {
		return nil, err
	}
	all := slices.Concat(d.roots, list)
	reported := slices.DeleteFunc(slices.Clone(list), func(x dependentObject) bool {
		return x.from != 0 && slices.ContainsFunc(all, func(o dependentObject) bool { return o.dependentID == dependentID{oid: x.from} })
	})
	if len(reported) > 0 && !cascade {
		err := errHasDependents(d.roots[0].name, reported)
		if len(d.roots) > 1 {
			err.Message = "cannot drop desired object(s) because other objects depend on them"
		}
		return nil, d.Privileges.ErrorOr(err)
	}
	var referencing []catalog.TableRef
	for _, x := range list {
		if x.inDomain {
			return nil, d.Privileges.ErrorOr(errUsedByDomain(x))
		}
		if x.isAttribute {
			return nil, d.Privileges.ErrorOr(pgerror.NotSupported("dropping %s with CASCADE while %s uses it", x.dependsOn, x.name).
				WithHint("Drop the attribute or its type first."))
		}
		if x.table != nil {
			d.spec.Tables = append(d.spec.Tables, tableRefOf(x.table))
			d.Names.DependOnTable(x.table)
		}
		if x.parentTable != nil && !x.altersTable() {
			referencing = addRef(referencing, x.parentTable)
			d.Names.DependOnTable(x.parentTable)
		}
		if x.definition != nil {
			d.spec.Definitions = append(d.spec.Definitions, x.definition.Ref())
		}
	}
	altered, err := d.alterTables(list)
	if err != nil {
		return nil, err
	}
	parents, err := d.releaseSubtables(all, cascade)
	altered = append(altered, parents...)
	return &plan.Plan{Tag: tag, Root: &plan.Drop{Spec: d.spec, Reduced: altered, Referencing: referencing, Notices: append(d.notices, cascadeNotices(reported)...)}}, err
}

// errHasDependents returns the error for dropping an object that has dependents without CASCADE.
func errHasDependents(what string, list []dependentObject) *pgerror.Error {
	lines := make([]string, len(list))
	for i, x := range list {
		lines[i] = x.name + " depends on " + x.dependsOn
	}
	return pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop %s because other objects depend on it", what).
		WithDetail("%s", joinDetailLines(lines)).WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

// cascadeNotices returns the notice that lists the objects dropped by CASCADE, or nil if there are none.
func cascadeNotices(list []dependentObject) []plan.Notice {
	lines := make([]string, len(list))
	for i, x := range list {
		lines[i] = "drop cascades to " + x.name
	}
	switch len(lines) {
	case 0:
		return nil
	case 1:
		return []plan.Notice{{Code: pgerror.SuccessfulCompletion, Message: lines[0]}}
	}
	return []plan.Notice{{Code: pgerror.SuccessfulCompletion, Detail: joinDetailLines(lines),
		Message: fmt.Sprintf("drop cascades to %d other objects", len(lines))}}
}
