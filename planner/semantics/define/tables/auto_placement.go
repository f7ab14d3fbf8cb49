package tables

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
)

// IsAutoPolicy reports whether the option placement keeps a table with its database. A plugin that had the name before
// format version 12 keeps it.
func IsAutoPolicy(b *core.Binder, policy string) bool {
	return policy == catalog.AutoPolicy && FindPluginPolicy(b, policy) == nil
}

// DefaultPolicy returns the placement policy of a table that names none.
func DefaultPolicy(b *core.Binder) string {
	if IsAutoPolicy(b, cmp.Or(b.Config.DefaultPlacement, catalog.AutoPolicy)) {
		return catalog.AutoPolicy
	}
	return catalog.HashPolicy
}

// overridesDefault returns catalog.Placement.OverridesDefault for a policy that the statement has set or reset.
func overridesDefault(b *core.Binder, o *PlacementOptions) bool {
	auto := IsAutoPolicy(b, o.Policy)
	return auto && o.policyNamed || (auto || o.Policy == catalog.HashPolicy) && o.Policy != DefaultPolicy(b)
}

// checkAutoOptions rejects a statement that names the policy auto for a table that must be spread. If the statement does not
// name it, setPlacement replaces it with hash.
func checkAutoOptions(b *core.Binder, t *catalog.Table, o *PlacementOptions) error {
	if !o.policyNamed || !IsAutoPolicy(b, o.Policy) {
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
func autoPlacement(b *core.Binder, t *catalog.Table, options map[string]string) (catalog.Placement, error) {
	snap := b.Config.Catalog
	p := catalog.AutoPlacement(snap.DatabaseSlot(snap.DatabaseOf(t.Schema)))
	if len(options) > 0 {
		return p, pgerror.New(pgerror.InvalidParameterValue, "placement %q has no option %q", p.Policy, slices.Min(slices.Collect(maps.Keys(options))))
	}
	return p, nil
}

// finishAutoPlacement schedules a rewrite if the homes of the rows change because the table gets or loses the policy auto. A
// dynamic policy needs none, because the directory records where the existing rows are.
func (a *Alterer) finishAutoPlacement() {
	switch old, p := &a.Base.Placement, &a.Table.Placement; {
	case old.IsAuto() != p.IsAuto() && p.Static:
		a.ScheduleReinsert()
	case p.IsAuto() && !a.Plan.Spec.Rekeyed:
		p.Slot, p.MovedTo = old.Slot, old.MovedTo
	}
}
