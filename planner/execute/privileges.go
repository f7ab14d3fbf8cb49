package execute

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// actor returns the role that executes the statement, or nil if privileges are not checked.
func (e *Execution) actor() *catalog.Actor {
	if e.settings.Actor == nil {
		return nil
	}
	return e.settings.Actor()
}

// checkPrivileges fails if the current role lacks a privilege that the plan needs. Before failing it refreshes the
// catalog, in case the privilege was just granted. A revoked privilege may remain usable for a few seconds.
func (e *Execution) checkPrivileges(ctx context.Context) error {
	if len(e.plan.RequiredPrivileges) == 0 || e.settings.Actor == nil {
		return nil
	}
	if ofNode := e.plan.ReadOnly && len(e.plan.Tables) == 0; !ofNode { // ssmr.nodes must be readable while the oracle is down
		if err := e.x.deps.Catalog.Current(ctx); err != nil {
			return e.x.router.OracleError(ctx, err)
		}
	}
	if e.missingPrivilege() == nil {
		return nil
	}
	if err := e.x.deps.Catalog.Refresh(ctx); err != nil {
		return e.x.router.OracleError(ctx, err)
	}
	if failure := e.missingPrivilege(); failure != nil {
		return failure
	}
	return nil
}

// missingPrivilege returns the error for the first required privilege that the role lacks according to the node's
// catalog, or nil.
func (e *Execution) missingPrivilege() *pgerror.Error {
	actor := e.settings.Actor()
	for i := range e.plan.RequiredPrivileges {
		if err := actor.CheckPrivilege(&e.plan.RequiredPrivileges[i]); err != nil {
			return err
		}
	}
	return nil
}

// warnOfFallback tells the client that t's placement policy was not followed. The notice can quote the policy's
// error, which in turn can quote any row. Only a role that may read the table therefore gets the full notice.
func (e *Execution) warnOfFallback(t *catalog.Table, notice string) {
	if !e.actor().MayReadPlacement(t) {
		notice = fmt.Sprintf("placement policy %q was not followed", t.Placement.Policy)
	}
	e.settings.notice(plan.Notice{Code: pgerror.Warning, Message: notice})
}

// mayRead reports whether an actor may read columns of every row of a table.
func mayRead(who func() *catalog.Actor, t *catalog.Table, columns []int) bool {
	return who == nil || who().MayRead(t, columns...)
}
