package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// rowSecurityBinder applies row security policies to a statement.
//
// Row-level security is applied wherever a statement references a table. visibilityCondition returns the filter on
// existing rows, which is evaluated before any condition that the client wrote. writeChecks returns the checks on
// the rows that the statement writes. The choice of policies follows PostgreSQL (rewrite/rowsecurity.c).
type rowSecurityBinder struct {
	config     *Config
	budget     *Budget
	names      *Resolver
	privileges *Privileges
	exprs      *ExprBinder
	views      *viewBinder
	folder     *expr.ConstantFolder

	tables     []*catalog.Table    // the statement's tables that have row-level security enabled
	rowsHidden map[object.OID]bool // the tables in which row-level security hides rows from the statement
	// filtersOnCoordinator is true if partitions cannot evaluate a policy, and therefore send rows that it hides.
	filtersOnCoordinator bool
	// dependsOnOwner is true if row-level security was evaluated for a view's owner. The owner can change, so the
	// plan must not be cached.
	dependsOnOwner bool
	conditions     map[policyConditionKey]expr.Expr // the conditions bound so far

	tenantGroupsName string                  // the result of tenantGroups
	hasTenants       map[*catalog.Table]bool // the results of relativesHaveTenants, by the root of the tree
	tenant           *plan.Tenant            // set once the statement has used a table with a tenant's key
}

// addDependencies records in p which row security policies it was bound with, so that only roles subject to the same
// policies reuse it. It makes p uncacheable if the policies were chosen for a view's owner.
func (b *rowSecurityBinder) addDependencies(p *plan.Plan) {
	if p.RowSecurityTables = b.tables; len(b.tables) > 0 {
		p.SecurityKey = b.config.Catalog.Actor(b.config.Role).SecurityKey(b.tables)
	}
	p.Cacheable = p.Cacheable && !b.dependsOnOwner
	p.Tenant, p.ExecutedPlan().Tenant = b.tenant, b.tenant
}

// restrictedActor returns the effective role if row-level security on t applies to it, and nil otherwise.
func (b *rowSecurityBinder) restrictedActor(t *catalog.Table) (*catalog.Actor, error) {
	if !t.Security.Enabled || b.names.stored != nil && b.names.stored.recording {
		return nil, nil
	}
	if b.privileges.ownerView != 0 {
		b.dependsOnOwner = true
	} else if !slices.Contains(b.tables, t) {
		b.tables = append(b.tables, t)
	}
	actor := b.config.Catalog.Actor(b.privileges.effectiveRole())
	if !actor.RowSecurityApplies(t) {
		return nil, nil
	}
	if b.config.NoRowSecurity {
		err := pgerror.New(pgerror.InsufficientPrivilege, "query would be affected by row-level security policy for table \"%s\"", t.Name)
		if actor.Owns(b.config.Catalog.Entry(t.OID, catalog.TableClass)) {
			err.WithHint("To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY.")
		}
		return nil, err
	}
	if b.rowsHidden == nil {
		b.rowsHidden = make(map[object.OID]bool)
	}
	b.rowsHidden[t.OID] = true
	return actor, nil
}

// secureModify applies row security policies to an UPDATE or DELETE. It returns the policies' filter on existing
// rows and stores the checks on new rows in m. If reads is true, the statement reads columns, so the SELECT policies
// apply as well.
func (b *rowSecurityBinder) secureModify(m *plan.Modify, reads bool) (expr.Expr, error) {
	commands := []catalog.RowSecurityCommand{catalog.DeleteRows}
	if m.Kind == command.Update {
		commands[0] = catalog.UpdateRows
		which := []rowCheckSpec{{command: catalog.UpdateRows}}
		if reads {
			which = append(which, rowCheckSpec{command: catalog.SelectRows, using: true})
		}
		var err error
		if m.Program.Checks, err = b.writeChecks(m.Table, which...); err != nil {
			return nil, err
		}
	}
	if reads {
		commands = append(commands, catalog.SelectRows)
	}
	return b.policyFilter(m.Table, commands...)
}

// secureInsert sets the row security checks for the rows that an INSERT adds, and for those that ON CONFLICT DO
// UPDATE changes. If reads is true, the statement reads columns, so new rows must also pass the SELECT policies.
func (b *rowSecurityBinder) secureInsert(n *plan.Insert, reads bool) (err error) {
	which := []rowCheckSpec{{command: catalog.InsertRows}}
	if reads {
		which = append(which, rowCheckSpec{command: catalog.SelectRows, using: true})
	}
	if n.Security, err = b.writeChecks(n.Table, which...); err != nil || n.Conflict != command.ConflictUpdates {
		return err
	}
	n.Program.Checks, err = b.writeChecks(n.Table,
		rowCheckSpec{command: catalog.UpdateRows, using: true, existing: true}, rowCheckSpec{command: catalog.SelectRows, using: true, existing: true},
		rowCheckSpec{command: catalog.UpdateRows}, rowCheckSpec{command: catalog.SelectRows, using: true})
	return err
}

// visibilityCondition returns the filter that the session's tenant and the row security policies for the given commands impose on
// t's rows. It returns nil if neither applies.
func (b *rowSecurityBinder) visibilityCondition(t *catalog.Table, commands ...catalog.RowSecurityCommand) (expr.Expr, error) {
	filter, err := b.policyFilter(t, commands...)
	if err != nil {
		return nil, err
	}
	return b.confine(t, filter)
}

// policyFilter is like visibilityCondition, but ignores the session's tenant.
func (b *rowSecurityBinder) policyFilter(t *catalog.Table, commands ...catalog.RowSecurityCommand) (expr.Expr, error) {
	actor, err := b.restrictedActor(t)
	if actor == nil || err != nil {
		return nil, err
	}
	var all []expr.Expr
	for _, c := range commands {
		permissive, restrictive := actor.RowSecurityPolicies(t, c)
		either, err := b.combinePermissive(t, permissive, usingOf)
		if err != nil {
			return nil, err
		}
		if either != nil {
			for _, p := range restrictive {
				x, err := b.policyCondition(t, p.Using)
				if err != nil {
					return nil, err
				}
				if x != nil {
					all = append(all, x)
				}
			}
		} else {
			either = expr.NewBool(false)
		}
		all = append(all, either)
	}
	b.filtersOnCoordinator = b.filtersOnCoordinator || slices.ContainsFunc(all, optimize.CallsRoutineByRow)
	return expr.NewAnd(dedupeConditions(all)...)
}

// dedupeConditions removes duplicates, which arise if one policy applies to two commands.
func dedupeConditions(list []expr.Expr) []expr.Expr {
	kept := list[:0]
	for _, x := range list {
		if !slices.ContainsFunc(kept, func(have expr.Expr) bool { return expr.Same(have, x) }) {
			kept = append(kept, x)
		}
	}
	return kept
}

// rowCheckSpec selects the row security policies that a written row must satisfy.
type rowCheckSpec struct {
	command catalog.RowSecurityCommand
	// If the using field is true, the check takes the policies' USING conditions instead of WITH CHECK. If the
	// existing field is true, the check applies to the existing row instead of the new one.
	using, existing bool
}

// writeChecks returns the row security checks for the rows that a statement writes to t.
func (b *rowSecurityBinder) writeChecks(t *catalog.Table, which ...rowCheckSpec) ([]command.RowCheck, error) {
	checks, err := b.tenantChecks(t, which)
	if err != nil {
		return nil, err
	}
	actor, err := b.restrictedActor(t)
	if actor == nil || err != nil {
		return checks, err
	}
	for _, w := range which {
		condition := checkOf
		if w.using {
			condition = usingOf
		}
		permissive, restrictive := actor.RowSecurityPolicies(t, w.command)
		either, err := b.combinePermissive(t, permissive, condition)
		if err != nil {
			return nil, err
		}
		if either == nil {
			checks = append(checks, command.RowCheck{Existing: w.existing, Cond: expr.NewBool(false)})
			continue
		}
		checks = append(checks, command.RowCheck{Existing: w.existing, Cond: either})
		for _, p := range restrictive {
			x, err := b.policyCondition(t, condition(p))
			if err != nil {
				return nil, err
			}
			if x != nil {
				checks = append(checks, command.RowCheck{Policy: p.Name, Existing: w.existing, Cond: x})
			}
		}
	}
	return checks, nil
}

func usingOf(p *catalog.RowSecurityPolicy) *catalog.StoredExpr { return p.Using }

func checkOf(p *catalog.RowSecurityPolicy) *catalog.StoredExpr {
	if p.Check != nil {
		return p.Check
	}
	return p.Using
}

// combinePermissive returns the OR of the policies' conditions, or nil if no policy has one.
func (b *rowSecurityBinder) combinePermissive(t *catalog.Table, policies []*catalog.RowSecurityPolicy, condition func(*catalog.RowSecurityPolicy) *catalog.StoredExpr) (expr.Expr, error) {
	var all []expr.Expr
	for _, p := range policies {
		x, err := b.policyCondition(t, condition(p))
		if err != nil {
			return nil, err
		}
		if x != nil {
			all = append(all, x)
		}
	}
	if len(all) == 0 {
		return nil, nil
	}
	return expr.NewOr(all...)
}
