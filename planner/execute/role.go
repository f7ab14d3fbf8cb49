package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// changeRoles creates, alters and drops roles, after checking that the current role may do so.
func (e *Execution) changeRoles(ctx context.Context, c *plan.ChangeRoles) error {
	if e.settings.Actor != nil {
		if err := e.catalog().CheckRoleChange(e.settings.Actor().Role, &c.Change); err != nil {
			return err
		}
	}
	for i := range c.Change.Drop {
		switch session := e.settings.Session; c.Change.Drop[i].Name {
		case session.User:
			return pgerror.New(pgerror.ObjectInUse, "current user cannot be dropped")
		case session.SessionUser:
			return pgerror.New(pgerror.ObjectInUse, "session user cannot be dropped")
		}
	}
	if len(c.Change.Set)+len(c.Change.Drop)+len(c.Change.Settings) > 0 {
		if err := e.finishSchemaChange(ctx, e.schema().ChangeRoles(ctx, c.Change)); err != nil {
			return err
		}
	}
	return e.sendNotices(c.Notices)
}

// grant executes GRANT and REVOKE.
func (e *Execution) grant(ctx context.Context, g *plan.Grant) error {
	if len(g.Change.Set) > 0 {
		if err := e.finishSchemaChange(ctx, e.schema().ChangeEntries(ctx, g.Change)); err != nil {
			return err
		}
	}
	if len(g.Defaults.Set) > 0 {
		if err := e.finishSchemaChange(ctx, e.schema().ChangeRoles(ctx, g.Defaults)); err != nil {
			return err
		}
	}
	for _, n := range g.Notices {
		e.settings.notice(n)
	}
	return nil
}
