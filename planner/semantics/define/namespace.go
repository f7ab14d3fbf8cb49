package define

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// existingSchema looks up a schema that the statement changes, and requires the current role to own it.
func existingSchema(b *core.Binder, name ast.Ident) (*catalog.Schema, error) {
	s := b.Config.Catalog.Schema(name.Name)
	if s == nil {
		return nil, resolve.UndefinedSchemaError(name.Name)
	}
	b.Privileges.RequireOwnership(s.ID, catalog.SchemaClass)
	return s, nil
}

// checkNewSchemaName rejects names that PostgreSQL reserves.
func checkNewSchemaName(name string) error {
	if strings.HasPrefix(name, "pg_") {
		return pgerror.New("42939", "unacceptable schema name %q", name).WithDetail(`The prefix "pg_" is reserved for system schemas.`)
	}
	return nil
}

// createSchema binds CREATE SCHEMA.
func createSchema(ctx context.Context, b *core.Binder, s *ast.CreateSchema) (*plan.Plan, error) {
	name, owner := s.Name.Name, b.Config.Role
	if s.Owner != nil {
		var err error
		if owner, err = b.RoleID(*s.Owner); err != nil {
			return nil, err
		}
		b.Privileges.RequireRoleMembership(owner)
		if name == "" {
			name = b.RoleName(*s.Owner)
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
	} else if err := tables.PlaceNewSchema(ctx, b, &out.Change.Schema); err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "CREATE SCHEMA", Root: out}, nil
}

// alterSchema binds ALTER SCHEMA.
func alterSchema(ctx context.Context, b *core.Binder, s *ast.AlterSchema) (*plan.Plan, error) {
	schema, err := existingSchema(b, s.Name)
	if err != nil {
		return nil, err
	}
	p := &plan.Plan{Tag: "ALTER SCHEMA"}
	if s.Options != nil || s.Label != nil {
		if p.Root, err = tables.AlterSchemaPlacement(ctx, b, schema, s); err != nil {
			return nil, b.Privileges.ErrorOr(err)
		}
		return p, nil
	}
	if s.Owner != nil {
		change, err := b.ChangeOwner(schema.ID, catalog.SchemaClass, *s.Owner)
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
func dropSchema(b *core.Binder, s *ast.DropSchema) (*plan.Plan, error) {
	d := drop.Builder{Binder: b}
	for _, name := range s.Names {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		schema, err := existingSchema(b, name)
		switch {
		case err != nil && s.IfExists:
			d.Notices = append(d.Notices, core.SkipNotice("schema %q does not exist", name.Name))
			continue
		case err != nil:
			return nil, err
		case catalog.IsSystemSchema(schema.ID):
			return nil, b.Privileges.ErrorOr(requiredBySystem("drop", schema.Name))
		}
		d.AddSchema(schema)
	}
	return d.Plan("DROP SCHEMA", s.Cascade)
}
