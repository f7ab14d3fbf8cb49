package ddl

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// changeRoles creates, alters and drops roles, after checking that the current role may do so.
func (dx *executor) changeRoles(ctx context.Context, c *plan.ChangeRoles) error {
	if dx.Settings.Actor != nil {
		if err := dx.Catalog().CheckRoleChange(dx.Settings.Actor().Role, &c.Change); err != nil {
			return err
		}
	}
	for i := range c.Change.Drop {
		switch session := dx.Settings.Session; c.Change.Drop[i].Name {
		case session.User:
			return pgerror.New(pgerror.ObjectInUse, "current user cannot be dropped")
		case session.SessionUser:
			return pgerror.New(pgerror.ObjectInUse, "session user cannot be dropped")
		}
	}
	if len(c.Change.Set)+len(c.Change.Drop)+len(c.Change.Settings) > 0 {
		if err := dx.finish(ctx, dx.schema().ChangeRoles(ctx, c.Change)); err != nil {
			return err
		}
	}
	return dx.sendNotices(c.Notices)
}

// grant executes GRANT and REVOKE.
func (dx *executor) grant(ctx context.Context, g *plan.Grant) error {
	if len(g.Change.Set) > 0 {
		if err := dx.finish(ctx, dx.schema().ChangeEntries(ctx, g.Change)); err != nil {
			return err
		}
	}
	if len(g.Defaults.Set) > 0 {
		if err := dx.finish(ctx, dx.schema().ChangeRoles(ctx, g.Defaults)); err != nil {
			return err
		}
	}
	return dx.sendNotices(g.Notices)
}

// createDatabase creates a database and its schema public. The schema belongs to the database's owner, and every
// role may use it.
func (dx *executor) createDatabase(ctx context.Context, c *plan.ChangeDefinitions) error {
	if dx.Settings.Actor != nil {
		if by := dx.Settings.Actor().Role; !by.Superuser && !by.CreateDB {
			return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to create database")
		}
	}
	if err := dx.finish(ctx, dx.schema().ChangeDefinitions(ctx, c.Change)); err != nil {
		return err
	}
	public := catalog.Schema{Name: "public", Database: dx.Catalog().DatabaseNamed(c.Change.Set[0].Name).OID}
	if err := dx.finish(ctx, dx.schema().ChangeSchema(ctx, catalog.SchemaChange{Schema: public, Owner: c.Change.Owner})); err != nil {
		return err
	}
	entry := *dx.Catalog().Entry(dx.Catalog().ForDatabase(public.Database).Schema(public.Name).ID, catalog.SchemaClass)
	entry.Owner, entry.ACL = catalog.DatabaseOwner, catalog.PublicSchemaACL()
	entry.Comments = []catalog.Comment{{Target: catalog.ObjectComment, Text: "standard public schema"}} // otherwise pg_dump emits a command to clear the comment
	return dx.finish(ctx, dx.schema().ChangeEntries(ctx, catalog.EntryChange{Set: []catalog.Entry{entry}}))
}

// changeSettings changes the default settings for sessions of a database.
func (dx *executor) changeSettings(ctx context.Context, changes []catalog.SettingChange) error {
	if len(changes) == 0 {
		return nil
	}
	return dx.finish(ctx, dx.schema().ChangeRoles(ctx, catalog.RoleChange{Settings: changes}))
}
