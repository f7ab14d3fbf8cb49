package tables

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// A divided table has no rows, so it never follows a key itself. It keeps the option placement.follow for its subtables, like a
// table that awaits its key.

// hasDefaultPlacement reports whether neither a user nor the server has chosen a placement for t.
func hasDefaultPlacement(t *catalog.Table) bool {
	p := &t.Placement
	isDefaultPolicy := (p.IsAuto() || p.Policy == catalog.HashPolicy) && !p.OverridesDefault && !p.Replicated && len(p.Options) == 0
	return isDefaultPolicy && !t.Grouped() && !t.InSchemaGroup() && p.AwaitedKey == "" && !t.Rules.Restricts()
}

// placementModel returns the table whose placement a new subtable of parent gets, or nil if it gets none. own has the subtable's
// options.
//
// The placement advice places only the tables that have rows. If parent has the default placement, the model is therefore the
// newest table of the tree that is in placement groups.
func (d *Builder) placementModel(parent *catalog.Table, own []ast.Option) *catalog.Table {
	placesItself := slices.ContainsFunc(own, func(o ast.Option) bool { return mayBePlacementOption(o.Name) && !isIgnoredStorageOption(o.Name) })
	switch {
	case parent == nil || placesItself || parent.InSchemaGroup() || schemaGroupOf(d.Binder, d.Table) != nil:
		return nil
	case parent.Division == nil && parent.FollowOptionValue() != "": // INHERITS does not copy the key
		return nil
	case parent.Division == nil || !hasDefaultPlacement(parent):
		return parent
	}
	snap, model := d.Binder.Config.Catalog, parent
	lineage := snap.Lineage(parent)
	for _, t := range snap.Descendants(lineage[len(lineage)-1]) {
		if (model == parent || t.OID > model.OID) && suitsSiblings(t, parent) {
			model = t
		}
	}
	return model
}

// suitsSiblings reports whether t is in placement groups that any subtable of parent can join. A requirement of t may apply
// only to its own range of keys.
func suitsSiblings(t, parent *catalog.Table) bool {
	if t.Follows() {
		return subtable.MatchForeignKeys(t, parent)[t.FollowOptionValue()] != ""
	}
	columns := subtable.Columns(t, parent)
	isNullable := func(c int) bool { return columns[c] < 0 || !parent.Columns[columns[c]].NotNull }
	return t.Grouped() && !t.InSchemaGroup() && !t.Rules.Restricts() && !slices.ContainsFunc(t.PrimaryKey[:t.Placement.Group.Columns], isNullable)
}

// inheritedPlacement returns the placement options of a new table, before its own. model may be nil.
func (d *Builder) inheritedPlacement(model *catalog.Table) PlacementOptions {
	switch {
	case model == nil:
		return PlacementOptions{Policy: DefaultPolicy(d.Binder)}
	case model.Follows():
		return PlacementOptions{Policy: catalog.HashPolicy}
	case model.FollowOptionValue() != "":
		return PlacementOptions{Policy: catalog.HashPolicy, rules: model.Rules}
	}
	o := PlacementOptions{Policy: model.Placement.Policy, policyNamed: model.Placement.OverridesDefault, options: model.PlacementOptions(), rules: model.Rules}
	if c := model.RegionColumn(); c >= 0 {
		o.regionColumn = model.Columns[c].Name
	}
	return o
}

// keyFollowedLike returns the name of the foreign key of t that matches the one in the option placement.follow of model. If there
// is none, t must await a key of the same name.
func keyFollowedLike(model, t *catalog.Table) string {
	key := model.FollowOptionValue()
	if match, ok := subtable.MatchForeignKeys(model, t)[key]; ok {
		return match
	}
	return key
}

// followLike gives a new table the option placement.follow of model, which may be nil. It is called after followAtCreation.
func (d *Builder) followLike(model *catalog.Table) error {
	if model == nil || model.FollowOptionValue() == "" {
		return nil
	}
	t := d.Table
	t.Placement.AwaitedKey = keyFollowedLike(model, t)
	parent, reason := followedParent(d.Binder, t, nil, (*catalog.ForeignKey).Valid)
	if reason != nil || t.Division != nil {
		return nil
	}
	requireFollowable(d.Binder, parent)
	return d.startFollowing(parent)
}

func textOption(name, value string) ast.Option {
	return ast.Option{Name: name, Value: &ast.Literal{Kind: ast.String, Text: value}}
}

// setFollowLike sets placement.follow for an existing subtable, as model has it.
func (a *Alterer) setFollowLike(model *catalog.Table) error {
	a.follow.mayStart = true
	return a.setOptions(&ast.SetOptions{Options: []ast.Option{textOption(catalog.FollowOption, keyFollowedLike(model, a.Table))}})
}

// inheritFollowOption repeats a statement's SET or RESET of placement.follow, which has changed the divided table above.
func (a *Alterer) inheritFollowOption(parent *Alterer) error {
	switch {
	case parent.Table.Division == nil:
	case parent.follow.declared:
		return a.setFollowLike(parent.Table)
	case parent.follow.reset && a.Table.FollowOptionValue() == keyFollowedLike(parent.Base, a.Base):
		return a.setOptions(&ast.SetOptions{Reset: true, Options: []ast.Option{{Name: catalog.FollowOption}}})
	}
	return nil
}

// joinGroupsOf puts a table that is being attached into the placement groups of model, which may be nil. A table whose
// placement was chosen keeps it.
func (a *Alterer) joinGroupsOf(model *catalog.Table) error {
	if model == nil || !hasDefaultPlacement(a.Table) || schemaGroupOf(a.Binder, a.Table) != nil {
		return nil
	}
	if model.FollowOptionValue() != "" {
		err := a.setFollowLike(model)
		a.follow.declared = false // the table awaits a key that it cannot follow
		return err
	}
	if !model.Grouped() {
		return nil
	}
	set, options := &ast.SetOptions{}, model.PlacementOptions()
	if policy := model.Placement.Policy; policy != catalog.HashPolicy {
		set.Options = append(set.Options, textOption("placement", policy))
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		set.Options = append(set.Options, textOption(name, options[name]))
	}
	return a.setOptions(set)
}
