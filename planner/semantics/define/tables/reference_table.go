package tables

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
)

// IsReplicatedPolicy reports whether the option placement makes a table a reference table. A plugin that had the name
// before format version 8 keeps it.
func IsReplicatedPolicy(b *core.Binder, policy string) bool {
	return policy == catalog.ReplicatedPolicy && FindPluginPolicy(b, policy) == nil
}

// replicatedPlacement validates the options and placement groups of a reference table, and returns its placement.
func replicatedPlacement(b *core.Binder, t *catalog.Table, options map[string]string) (catalog.Placement, error) {
	p := catalog.Placement{Policy: catalog.ReplicatedPolicy, Static: true, Replicated: true}
	switch {
	case t.Placement.Group.Columns > 0:
		return p, pgerror.New(pgerror.InvalidParameterValue, "table %q cannot both be replicated and have placement groups", t.Name).
			WithHint("Reset option %q, or choose another placement, in the same statement.", catalog.GroupOption)
	case len(options) > 0:
		return p, pgerror.New(pgerror.InvalidParameterValue, "placement %q has no option %q", p.Policy, slices.Min(slices.Collect(maps.Keys(options))))
	}
	return p, nil
}

// checkReplicatedRules rejects requirements on a reference table.
func checkReplicatedRules(t *catalog.Table) error {
	if t.Placement.Replicated && t.Rules.Restricts() {
		return pgerror.New(pgerror.InvalidParameterValue, "table %q cannot both be replicated and have option \"require\" or \"require_column\"", t.Name).
			WithDetail("Every partition stores a copy of a replicated table, whatever its labels and its region.").
			WithHint("Reset the option, or choose another placement, in the same statement.")
	}
	return nil
}
