package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
	"github.com/ssmr/ssmr/planner/plan"
)

// createDatabase creates a database and its schema public. The schema belongs to the database's owner, and every
// role may use it.
func (e *Execution) createDatabase(ctx context.Context, c *plan.ChangeDefinitions) error {
	if e.settings.Actor != nil {
		if by := e.settings.Actor().Role; !by.Superuser && !by.CreateDB {
			return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to create database")
		}
	}
	if err := e.finishSchemaChange(ctx, e.schema().ChangeDefinitions(ctx, c.Change)); err != nil {
		return err
	}
	public := catalog.Schema{Name: "public", Database: e.catalog().DatabaseNamed(c.Change.Set[0].Name).OID}
	if err := e.finishSchemaChange(ctx, e.schema().ChangeSchema(ctx, catalog.SchemaChange{Schema: public, Owner: c.Change.Owner})); err != nil {
		return err
	}
	entry := *e.catalog().Entry(e.catalog().ForDatabase(public.Database).Schema(public.Name).ID, catalog.SchemaClass)
	entry.Owner = catalog.DatabaseOwner
	entry.ACL = privilege.ACL{
		{Grantee: entry.Owner, Grantor: entry.Owner, Rights: catalog.SchemaClass.AllPrivileges()},
		{Grantee: privilege.Public, Grantor: entry.Owner, Rights: privilege.Usage},
	}
	entry.Comments = []catalog.Comment{{Target: catalog.ObjectComment, Text: "standard public schema"}} // otherwise pg_dump emits a command to clear the comment
	return e.finishSchemaChange(ctx, e.schema().ChangeEntries(ctx, catalog.EntryChange{Set: []catalog.Entry{entry}}))
}

// changeSettings changes the default settings for sessions of a database.
func (e *Execution) changeSettings(ctx context.Context, changes []catalog.SettingChange) error {
	if len(changes) == 0 {
		return nil
	}
	return e.finishSchemaChange(ctx, e.schema().ChangeRoles(ctx, catalog.RoleChange{Settings: changes}))
}
