package bind

import (
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
)

// RowSecurityBinder applies row security policies to a statement.
//
// Row-level security is applied wherever a statement references a table. VisibilityCondition returns the filter on
// existing rows, which is evaluated before any condition that the client wrote. writeChecks returns the checks on
// the rows that the statement writes. The choice of policies follows PostgreSQL (rewrite/rowsecurity.c).
type RowSecurityBinder struct {
	config     *Config
	budget     *resolve.Budget
	names      *Resolver
	privileges *resolve.Privileges
	exprs      *ExprBinder
	views      *ViewBinder
	folder     *expr.ConstantFolder

	tables     []*catalog.Table    // the statement's tables that have row-level security enabled
	rowsHidden map[object.OID]bool // the tables in which row-level security hides rows from the statement
	// FiltersOnCoordinator is true if partitions cannot evaluate a policy, and therefore send rows that it hides.
	FiltersOnCoordinator bool
	// dependsOnOwner is true if row-level security was evaluated for a view's owner. The owner can change, so the
	// plan must not be cached.
	dependsOnOwner   bool
	filterSubqueries map[*logical.Table]subqueryRange // see noteSubqueries

	tenantGroupsName string                  // the result of tenantGroups
	hasTenants       map[*catalog.Table]bool // the results of relativesHaveTenants, by the root of the tree
	sharedViews      map[*catalog.View]bool  // the results of readsOnlySharedTables
	tenant           *plan.Tenant            // set once the statement has used a table with a tenant's key
}

// addDependencies records in p which row security policies it was bound with, so that only roles subject to the same
// policies reuse it. It makes p uncacheable if the policies were chosen for a view's owner.
func (b *RowSecurityBinder) addDependencies(p *plan.Plan) {
	if p.RowSecurityTables = b.tables; len(b.tables) > 0 {
		p.SecurityKey = b.config.Catalog.Actor(b.config.Role).SecurityKey(b.tables)
	}
	p.Cacheable = p.Cacheable && !b.dependsOnOwner
	p.Tenant, p.ExecutedPlan().Tenant = b.tenant, b.tenant
}

// restrictedActor returns the effective role if row-level security on t applies to it, and nil otherwise.
func (b *RowSecurityBinder) restrictedActor(t *catalog.Table) (*catalog.Actor, error) {
	if !t.Security.Enabled || b.names.IsForDefinition() {
		return nil, nil
	}
	if b.privileges.OwnerView != 0 {
		b.dependsOnOwner = true
	} else if !slices.Contains(b.tables, t) {
		b.tables = append(b.tables, t)
	}
	actor := b.config.Catalog.Actor(b.privileges.EffectiveRole())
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

// subqueryRange holds the subqueries with numbers in [from, to).
type subqueryRange struct{ from, to int }

// noteSubqueries records the subqueries in the filter of t, and returns those of the filter that it had before.
func (b *RowSecurityBinder) noteSubqueries(t *logical.Table, subqueries subqueryRange) (replaced subqueryRange) {
	if b.filterSubqueries == nil {
		b.filterSubqueries = map[*logical.Table]subqueryRange{}
	}
	replaced = b.filterSubqueries[t]
	b.filterSubqueries[t] = subqueries
	return replaced
}

// ChecksRepeatFilter reports whether each UPDATE policy that applies to the statement has the same condition for new rows as for
// existing ones.
func (b *RowSecurityBinder) ChecksRepeatFilter(t *catalog.Table) bool {
	permissive, restrictive := b.config.Catalog.Actor(b.privileges.EffectiveRole()).RowSecurityPolicies(t, catalog.UpdateRows)
	return !slices.ContainsFunc(slices.Concat(permissive, restrictive), func(p *catalog.RowSecurityPolicy) bool {
		return p.Check != nil && !reflect.DeepEqual(p.Check, p.Using)
	})
}

// NewRowChecks returns the checks for the new rows of an INSERT or UPDATE. If reads is true, the statement reads columns, so
// new rows must also pass the SELECT policies.
func (b *RowSecurityBinder) NewRowChecks(t *catalog.Table, c catalog.RowSecurityCommand, reads bool) ([]command.RowCheck, error) {
	which := []RowCheckSpec{{Command: c}}
	if reads {
		which = append(which, RowCheckSpec{Command: catalog.SelectRows, Using: true})
	}
	return b.writeChecks(t, which...)
}

// UpsertChecks returns the checks for the old and the new version of a row that ON CONFLICT DO UPDATE changes.
func (b *RowSecurityBinder) UpsertChecks(t *catalog.Table) ([]command.RowCheck, error) {
	return b.writeChecks(t,
		RowCheckSpec{Command: catalog.UpdateRows, Using: true, existing: true}, RowCheckSpec{Command: catalog.SelectRows, Using: true, existing: true},
		RowCheckSpec{Command: catalog.UpdateRows}, RowCheckSpec{Command: catalog.SelectRows, Using: true})
}

// CanPushDownChecks reports whether partitions can evaluate all checks.
func CanPushDownChecks(checks []command.RowCheck) bool {
	return !slices.ContainsFunc(checks, func(c command.RowCheck) bool { return !normalize.CanPushDown(c.Cond) })
}

// VisibilityCondition returns the filter that the session's tenant and the row security policies for the given commands impose on
// t's rows. It returns nil if neither applies.
func (b *RowSecurityBinder) VisibilityCondition(t *catalog.Table, commands ...catalog.RowSecurityCommand) (expr.Expr, error) {
	filter, err := b.PolicyFilter(t, commands...)
	if err != nil {
		return nil, err
	}
	return b.Confine(t, filter)
}

// PolicyFilter is like VisibilityCondition, but ignores the session's tenant.
func (b *RowSecurityBinder) PolicyFilter(t *catalog.Table, commands ...catalog.RowSecurityCommand) (expr.Expr, error) {
	which := make([]RowCheckSpec, len(commands))
	for i, c := range commands {
		which[i] = RowCheckSpec{Command: c, Using: true}
	}
	checks, err := b.PolicyChecks(t, which...)
	if checks == nil || err != nil {
		return nil, err
	}
	var terms []expr.Expr
	for _, restrictive := range []bool{true, false} { // a restrictive policy may guard the others against errors
		for _, c := range checks {
			if restrictive == (c.Policy != "") {
				terms = append(terms, c.Cond)
			}
		}
	}
	filter, err := expr.NewAnd(terms...)
	b.FiltersOnCoordinator = b.FiltersOnCoordinator || transform.FiltersOnCoordinator(filter)
	return filter, err
}

// RowCheckSpec selects the row security policies that a written row must satisfy.
type RowCheckSpec struct {
	Command catalog.RowSecurityCommand
	// If the using field is true, the check takes the policies' USING conditions instead of WITH CHECK. If the
	// existing field is true, the check applies to the existing row instead of the new one.
	Using, existing bool
}

// conditions returns the conditions that w selects from the policies, and the names of the policies that have one.
func (w RowCheckSpec) conditions(policies []*catalog.RowSecurityPolicy) (list []*catalog.StoredExpr, names []string) {
	for _, p := range policies {
		c := p.Using
		if !w.Using && p.Check != nil {
			c = p.Check
		}
		if c != nil {
			list, names = append(list, c), append(names, p.Name)
		}
	}
	return list, names
}

// writeChecks returns the checks of the session's tenant and of row security for the rows that a statement writes to t.
func (b *RowSecurityBinder) writeChecks(t *catalog.Table, which ...RowCheckSpec) ([]command.RowCheck, error) {
	tenant, err := b.TenantChecks(t, which)
	if err != nil {
		return nil, err
	}
	policies, err := b.PolicyChecks(t, which...)
	return append(tenant, policies...), err
}

// PolicyChecks returns one check for the permissive policies that each element of which selects, followed by one for each
// restrictive policy. It omits the checks that repeat an earlier one, because a policy may apply to several commands. It returns
// nil if row security does not apply.
func (b *RowSecurityBinder) PolicyChecks(t *catalog.Table, which ...RowCheckSpec) (checks []command.RowCheck, _ error) {
	actor, err := b.restrictedActor(t)
	if actor == nil || err != nil {
		return nil, err
	}
	var sources [][]*catalog.StoredExpr // of each check
	add := func(check command.RowCheck, alternatives []*catalog.StoredExpr) (err error) {
		for i := range checks {
			if checks[i].Existing == check.Existing && slices.Equal(sources[i], alternatives) {
				return nil
			}
		}
		check.Cond, err = b.anyCondition(t, alternatives)
		checks, sources = append(checks, check), append(sources, alternatives)
		return err
	}
	for _, w := range which {
		permissive, restrictive := actor.RowSecurityPolicies(t, w.Command)
		alternatives, _ := w.conditions(permissive)
		if err := add(command.RowCheck{Existing: w.existing}, alternatives); err != nil {
			return nil, err
		}
		if alternatives == nil { // no row passes
			continue
		}
		required, names := w.conditions(restrictive)
		for i, name := range names {
			if err := add(command.RowCheck{Policy: name, Existing: w.existing}, required[i:i+1]); err != nil {
				return nil, err
			}
		}
	}
	return checks, nil
}

// anyCondition returns the OR of stored conditions, which is false if there are none.
func (b *RowSecurityBinder) anyCondition(t *catalog.Table, conditions []*catalog.StoredExpr) (_ expr.Expr, err error) {
	if len(conditions) == 0 {
		return expr.NewBool(false), nil
	}
	all := make([]expr.Expr, len(conditions))
	for i, c := range conditions {
		if all[i], err = b.policyCondition(t, c); err != nil {
			return nil, err
		}
	}
	return expr.NewOr(all...)
}
