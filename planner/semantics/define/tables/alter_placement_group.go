package tables

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// AlterPlacementGroup binds ALTER PLACEMENT GROUP, which applies the same options to each table that shares the
// placement groups. No row is rewritten or moved.
func AlterPlacementGroup(ctx context.Context, b *core.Binder, s *ast.AlterPlacementGroup) (*plan.Plan, error) {
	tables, err := b.Names.PlacementGroupTables(s.Name)
	if err != nil {
		return nil, err
	}
	if err := checkSharedOptions(s.Options); err != nil {
		return nil, err
	}
	var change catalog.PlacementGroupChange
	for _, t := range tables {
		b.Names.DependOnTable(t)
		b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
		next, err := withSharedOptions(ctx, b, t, s)
		if err != nil {
			return nil, err
		}
		change.Tables = append(change.Tables, catalog.TablePlacement{
			Base: catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}, Placement: next.Placement, Rules: next.Rules,
		})
	}
	// The policy is not asked about the rows of a following table, so it need not accept that table's columns.
	leader := slices.IndexFunc(tables, func(t *catalog.Table) bool { return !t.Follows() })
	for i := range change.Tables {
		if p, from := &change.Tables[i].Placement, &change.Tables[max(leader, 0)].Placement; p.Follow != 0 {
			p.Policy, p.Options, p.IsPlugin, p.Static = from.Policy, from.Options, from.IsPlugin, from.Static
		}
	}
	return &plan.Plan{Tag: "ALTER PLACEMENT GROUP", Root: &plan.ChangePlacementGroup{Change: change}}, nil
}

// checkSharedOptions rejects the options that decide which rows form a placement group.
func checkSharedOptions(list []ast.Option) error {
	return core.EachOption(list, func(o *core.OptionItem) error {
		switch {
		case o.Name == "placement" && (o.Text == "replicated" || o.Text == "column"):
			return o.ErrInvalid("").WithHint("Use ALTER TABLE to give a table this placement.")
		case o.Name == catalog.GroupOption, o.Name == catalog.GroupNameOption, o.Name == catalog.FollowOption:
			return pgerror.New(pgerror.InvalidParameterValue, "option %q cannot be changed by ALTER PLACEMENT GROUP", o.Name).
				WithHint("Use ALTER TABLE to change the placement groups of a table.").At(o.Position())
		case isIgnoredStorageOption(o.Name), o.Name == "oids":
			return unknownTableOption(o)
		}
		return nil
	})
}

// withSharedOptions returns a copy of t with the options of an ALTER PLACEMENT GROUP. A following table gets only the rules.
func withSharedOptions(ctx context.Context, b *core.Binder, t *catalog.Table, s *ast.AlterPlacementGroup) (*catalog.Table, error) {
	if t.Placement.Replicated {
		return nil, pgerror.New(pgerror.WrongObjectType, "table %q is replicated", t.Name).WithHint("Use ALTER TABLE to change its placement.")
	}
	o := PlacementOptions{Policy: t.Placement.Policy, options: t.Placement.Options, rules: t.Rules, defaultPolicy: catalog.HashPolicy}
	if c := t.RegionColumn(); c >= 0 {
		o.regionColumn = t.Columns[c].Name
	}
	regionColumn, change := o.regionColumn, o.Set
	if s.Reset {
		change = o.reset
	}
	if err := cmp.Or(change(s.Options), checkAutoOptions(b, t, &o)); err != nil {
		return nil, err
	}
	next := CloneTable(t)
	if next.Rules = o.rules; o.regionColumn == "" {
		next.Rules.RegionKey = 0
	}
	newRegion := next.Rules.RequiresRegion() && !next.Rules.SameRegions(&t.Rules) && b.Config.Catalog.Cluster.HasRegions()
	if newRegion || o.regionColumn != "" && o.regionColumn != regionColumn {
		return nil, pgerror.NotSupported("changing the region with ALTER PLACEMENT GROUP").
			WithDetail("The tables must be rewritten, so that no row remains outside its region.").
			WithHint("Use ALTER TABLE for each table, and set a new value for option %q in the same statement.", catalog.GroupNameOption)
	}
	var err error
	if o.policyChanged && !t.Follows() {
		err = setPlacement(ctx, b, next, o.Policy, o.options)
	} else {
		err = checkPlacementRules(b, next)
	}
	if e := pgerror.As(err); e != nil && e.Code == pgerror.InvalidParameterValue && e.Detail == "" {
		e.WithDetail("The options must be valid for table %q.", t.Name)
	}
	// Placement groups that have directory entries keep them, because the groups need not be at their homes.
	next.Placement.Static = next.Placement.Static && t.Placement.Static && !next.Rules.Restricts()
	return next, err
}

// otherGroupMember returns another table that shares the placement groups of t, or nil if there is none. It ignores
// following tables, which change together with their parents.
func otherGroupMember(b *core.Binder, t *catalog.Table) *catalog.Table {
	if !t.Grouped() {
		return nil
	}
	for _, other := range b.Config.Catalog.GroupTables(t.Placement.Group.ID) {
		if other.ID != t.ID && !other.Follows() {
			return other
		}
	}
	return nil
}

// checkSharedPlacement rejects an ALTER TABLE that changes the placement policy of only one of the tables that share
// placement groups.
func (a *Alterer) checkSharedPlacement() error {
	other, p := otherGroupMember(a.Binder, a.Table), &a.Table.Placement
	if other == nil || p.Group.ID != a.Base.Placement.Group.ID {
		return nil
	}
	if q := &a.currentTable(other).Placement; p.Policy == q.Policy && p.Static == q.Static && maps.Equal(p.Options, q.Options) {
		return nil
	}
	return pgerror.New(pgerror.InvalidParameterValue, "cannot change the placement of table %q alone", a.Table.Name).
		WithDetail("The table shares placement groups %q with table %q.", p.Group.Name, other.Name).
		WithHint("Use ALTER PLACEMENT GROUP %s SET (...) to change all tables that share them.", expr.QuoteIdent(p.Group.Name))
}
