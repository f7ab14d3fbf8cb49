package tables

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
)

// pluginGovernors is an optional interface of bind.PlacementPolicies.
type pluginGovernors interface {
	// PluginMayGovern reports whether the plugin of a placement would decide the limits and the nodes of the placement groups of t.
	PluginMayGovern(ctx context.Context, t *catalog.Table, p *catalog.Placement) bool
}

// requireAdminForGovernor keeps an ordinary role from taking nodes through a plugin. Once an administrator has given the policy to
// one of the role's tables, its migrations may use the policy too.
func requireAdminForGovernor(ctx context.Context, b *core.Binder, t *catalog.Table, p *catalog.Placement) {
	snap := b.Config.Catalog
	actor := snap.Actor(b.Config.Role)
	plugins, ok := b.Config.PlacementPolicies.(pluginGovernors)
	if !ok || actor.Superuser {
		return
	}
	for other := range snap.Tables.Values() {
		if other.Placement.Policy == p.Policy && actor.Owns(snap.Entry(other.OID, catalog.TableClass)) {
			return
		}
	}
	if plugins.PluginMayGovern(ctx, t, p) {
		b.Privileges.RequireRole(catalog.Admin)
	}
}

// FindPluginPolicy returns the named placement policy that a plugin implements, or nil if there is none.
func FindPluginPolicy(b *core.Binder, name string) *catalog.PlacementPolicy {
	all := b.Config.Catalog.Policies
	if i := slices.IndexFunc(all, func(p catalog.PlacementPolicy) bool { return p.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}
