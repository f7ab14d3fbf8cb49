package define

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// isAutoPolicy reports whether the option placement keeps a table with its database. A plugin that had the name before
// format version 12 keeps it.
func (b *binder) isAutoPolicy(policy string) bool {
	return policy == catalog.AutoPolicy && b.findPluginPolicy(policy) == nil
}

// defaultPolicy returns the placement policy of a table that names none.
func (b *binder) defaultPolicy() string {
	if b.isAutoPolicy(cmp.Or(b.Config.DefaultPlacement, catalog.AutoPolicy)) {
		return catalog.AutoPolicy
	}
	return catalog.HashPolicy
}

// overridesDefault returns catalog.Placement.OverridesDefault for a policy that the statement has set or reset.
func (b *binder) overridesDefault(o *placementOptions) bool {
	auto := b.isAutoPolicy(o.policy)
	return auto && o.policyNamed || (auto || o.policy == catalog.HashPolicy) && o.policy != b.defaultPolicy()
}

// checkAutoOptions rejects a statement that names the policy auto for a table that must be spread. If the statement does not
// name it, setPlacement replaces it with hash.
func (b *binder) checkAutoOptions(t *catalog.Table, o *placementOptions) error {
	if !o.policyNamed || !b.isAutoPolicy(o.policy) {
		return nil
	}
	var option string
	switch _, grouped := o.options[catalog.GroupOption]; {
	case grouped || t.Placement.Group.Columns > 0:
		option = catalog.GroupOption
	case len(o.rules.Require) > 0:
		option = "require"
	case o.regionColumn != "":
		option = "require_column"
	default:
		return nil
	}
	return pgerror.New(pgerror.InvalidParameterValue, "table %q cannot have both placement \"auto\" and option %q", t.Name, option).
		WithDetail("Placement \"auto\" keeps all rows in the partition of their database.").
		WithHint("Reset the option first, or choose another placement.")
}

// autoPlacement validates the options of a table with the policy auto, and returns its placement.
func (b *binder) autoPlacement(t *catalog.Table, options map[string]string) (catalog.Placement, error) {
	snap := b.Config.Catalog
	p := catalog.AutoPlacement(snap.DatabaseSlot(snap.DatabaseOf(t.Schema)))
	if len(options) > 0 {
		return p, pgerror.New(pgerror.InvalidParameterValue, "placement %q has no option %q", p.Policy, slices.Min(slices.Collect(maps.Keys(options))))
	}
	return p, nil
}

// finishAutoPlacement schedules a rewrite if the homes of the rows change because the table gets or loses the policy auto. A
// dynamic policy needs none, because the directory records where the existing rows are.
func (a *tableAlterer) finishAutoPlacement() {
	switch old, p := &a.base.Placement, &a.table.Placement; {
	case old.IsAuto() != p.IsAuto() && p.Static:
		a.scheduleReinsert()
	case p.IsAuto() && !a.plan.Spec.Rekeyed:
		p.Slot, p.MovedTo = old.Slot, old.MovedTo
	}
}
