package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// CheckPrivileges fails if the current role lacks a privilege that the plan needs. Before failing it refreshes the
// catalog, in case the privilege was just granted. It also fails if the node may have missed a change of the objects that the plan uses.
func (x *Executor) CheckPrivileges(ctx context.Context, p *plan.Plan, settings *stmt.Settings) error {
	checksRole := len(p.RequiredPrivileges) > 0 && settings.Actor != nil
	ofNode := p.ReadOnly && len(p.Tables) == 0 // ssmr.nodes must be readable while the oracle is down
	if checksRole && !ofNode || len(p.Definitions) > 0 {
		if err := x.deps.Catalog.Current(ctx); err != nil {
			return x.router.OracleError(ctx, err)
		}
	}
	if !checksRole || missingPrivilege(p, settings.Actor()) == nil {
		return nil
	}
	if err := x.txns.RefreshCatalog(ctx); err != nil {
		return err
	}
	if failure := missingPrivilege(p, settings.Actor()); failure != nil {
		return failure
	}
	return nil
}

// missingPrivilege returns the error for the first required privilege that the role lacks according to the node's
// catalog, or nil.
func missingPrivilege(p *plan.Plan, actor *catalog.Actor) *pgerror.Error {
	for i := range p.RequiredPrivileges {
		if err := actor.CheckPrivilege(&p.RequiredPrivileges[i]); err != nil {
			return err
		}
	}
	return nil
}
