package tables

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// PlacementOptions holds the table options that control the placement of rows. Options with a dot in their names
// belong to the placement policy.
type PlacementOptions struct {
	Policy            string
	options           map[string]string // cloned before each change
	rules             catalog.PlacementRules
	regionColumn      string // the value of require_column
	regionColumnReset bool
	policyChanged     bool   // the placement policy or its options were changed
	policyNamed       bool   // SET or WITH has named the placement policy
	defaultPolicy     string // the result of RESET (placement)
}

// ruleOptionNames lists the options that apply regardless of the placement policy, in display order.
var ruleOptionNames = []string{"require", "require_column", "fallback", "move_limit", "move_bytes_limit", "move_cooldown"}

// isIgnoredStorageOption reports whether name is a PostgreSQL storage parameter, which ssmr accepts and ignores.
func isIgnoredStorageOption(name string) bool {
	switch name {
	case "fillfactor", "log_autovacuum_min_duration", "parallel_workers", "toast_tuple_target", "user_catalog_table", "vacuum_index_cleanup", "vacuum_truncate":
		return true
	}
	return strings.HasPrefix(name, "toast.") || strings.HasPrefix(name, "autovacuum_")
}

// mayBePlacementOption reports whether name is a built-in placement option, or could be an option of a plugin.
func mayBePlacementOption(name string) bool {
	switch name {
	case "placement", "placement.columns", catalog.GroupOption, catalog.GroupNameOption, catalog.FollowOption:
		return true
	}
	return slices.Contains(ruleOptionNames, name) || strings.Contains(name, ".") && !strings.HasPrefix(name, "placement.")
}

func unknownTableOption(o *core.OptionItem) error {
	return o.ErrUnknown().WithHint("Valid options are placement, tenant, %s, and the options of the placement policy, which have a dot in their names.", strings.Join(ruleOptionNames, ", "))
}

// Set applies the options of WITH (...) or SET (...). Setting a placement policy discards the previous policy's
// options. The placement group options are kept, because they do not belong to the policy.
func (p *PlacementOptions) Set(list []ast.Option) error {
	p.options = maps.Clone(p.options)
	if slices.ContainsFunc(list, func(o ast.Option) bool { return o.Name == "placement" }) {
		p.clearPolicyOptions()
	}
	defer p.translateColumnPolicy()
	return core.EachOption(list, func(o *core.OptionItem) error {
		switch {
		case o.Name == "placement":
			p.Policy, p.policyChanged, p.policyNamed = o.Text, true, true
		case isIgnoredStorageOption(o.Name), o.Name == catalog.FollowOption: // see setFollowOption
		case o.Name == "oids": // obsolete PostgreSQL option
			if on, err := o.Bool(); err != nil || on {
				return cmp.Or(err, error(pgerror.NotSupported("a table WITH OIDS").At(o.Position())))
			}
		case strings.Contains(o.Name, "."):
			if p.options == nil {
				p.options = make(map[string]string)
			}
			p.options[o.Name], p.policyChanged = o.Text, true
		default:
			return p.setRule(o)
		}
		return nil
	})
}

// translateColumnPolicy rewrites placement "column" as hash placement with placement groups. Rows with equal values
// in the listed columns form a group, and its hash determines the home partition. Older tables may still use the
// policy named "column".
func (p *PlacementOptions) translateColumnPolicy() {
	columns, ok := p.options["placement.columns"]
	if _, grouped := p.options[catalog.GroupOption]; p.policyChanged && ok && !grouped && p.Policy == "column" {
		p.Policy, p.options[catalog.GroupOption] = "hash", columns
		delete(p.options, "placement.columns")
	}
}

// clearPolicyOptions removes all options except those of the placement group.
func (p *PlacementOptions) clearPolicyOptions() {
	maps.DeleteFunc(p.options, func(name, _ string) bool { return name != catalog.GroupOption && name != catalog.GroupNameOption })
}

func (p *PlacementOptions) setRule(o *core.OptionItem) (err error) {
	switch o.Name {
	case "require":
		p.rules.Require, err = Labels(o)
	case "require_column":
		p.regionColumn = o.Text
	case "fallback":
		p.rules.Fallback = o.Text
	case "move_limit":
		p.rules.Budget.Moves, err = o.NonNegativeInt()
	case "move_bytes_limit":
		p.rules.Budget.Bytes, err = o.Bytes()
	case "move_cooldown":
		p.rules.Budget.Cooldown, err = o.Duration()
	default:
		err = unknownTableOption(o)
	}
	return err
}

// Labels parses a list such as 'region=eu, disk=ssd'. It returns nil for an empty list.
func Labels(o *core.OptionItem) (map[string]string, error) {
	labels, err := catalog.ParseLabels(o.Text)
	if err != nil {
		return nil, o.ErrInvalid("").WithDetail("%v.", err)
	}
	if len(labels) == 0 {
		return nil, nil
	}
	return labels, nil
}

// reset applies RESET (...), which restores the listed options to their defaults.
func (p *PlacementOptions) reset(list []ast.Option) error {
	p.options = maps.Clone(p.options)
	return core.EachOption(list, func(o *core.OptionItem) error {
		switch o.Name {
		case "placement":
			p.Policy, p.policyChanged = p.defaultPolicy, true
			p.clearPolicyOptions()
		case "require":
			p.rules.Require = nil
		case "require_column":
			p.regionColumn, p.regionColumnReset = "", true
		case "fallback":
			p.rules.Fallback = ""
		case "move_limit":
			p.rules.Budget.Moves = 0
		case "move_bytes_limit":
			p.rules.Budget.Bytes = 0
		case "move_cooldown":
			p.rules.Budget.Cooldown = 0
		default:
			switch {
			case isIgnoredStorageOption(o.Name), o.Name == catalog.FollowOption:
			case !strings.Contains(o.Name, "."):
				return unknownTableOption(o)
			default:
				delete(p.options, o.Name)
				if p.policyChanged = true; o.Name == catalog.GroupOption {
					delete(p.options, catalog.GroupNameOption)
				}
			}
		}
		return nil
	})
}

// Place validates the options of a new table, and sets t.Rules and t.Placement.
func Place(ctx context.Context, b *core.Binder, t *catalog.Table, o *PlacementOptions) error {
	if s := schemaGroupOf(b, t); s != nil {
		return placeInSchemaGroup(ctx, b, t, s)
	}
	t.Rules, t.Placement.OverridesDefault = o.rules, overridesDefault(b, o)
	if err := cmp.Or(checkAutoOptions(b, t, o), setRegionColumn(t, o.regionColumn)); err != nil {
		return err
	}
	return setPlacement(ctx, b, t, o.Policy, o.options)
}

// setPlacement validates a table's placement policy, options and rules, and sets t.Placement.
func setPlacement(ctx context.Context, b *core.Binder, t *catalog.Table, policy string, options map[string]string) error {
	if len(options) == 0 {
		options = nil
	}
	_, named := options[catalog.GroupNameOption]
	_, regrouped := options[catalog.GroupOption]
	group, options, err := extractPlacementGroup(t, options)
	if err != nil {
		return err
	}
	if group, err = joinPlacementGroups(b, t, group, named); err != nil {
		return err
	}
	if regrouped {
		if err := checkGroupMeaning(b, t, group); err != nil {
			return err
		}
	}
	if IsAutoPolicy(b, policy) && (group.Columns > 0 || t.Rules.Restricts()) {
		policy = catalog.HashPolicy
	}
	old := t.Placement
	t.Placement.Group = group // the placement policy reads it
	if t.Placement, err = resolvePlacement(ctx, b, t, policy, options); err != nil {
		return err
	}
	t.Placement.AwaitedKey, t.Placement.AwaitedColumns = old.AwaitedKey, old.AwaitedColumns
	t.Placement.OverridesDefault = old.OverridesDefault
	if t.Rules.Restricts() { // the key's home may be a partition that the rules exclude
		t.Placement.Static, t.Placement.Columns = false, nil
	}
	if err := setPlacementGroup(t, group); err != nil {
		return err
	}
	if other := otherGroupMember(b, t); other != nil && !other.Placement.Static { // the groups have directory entries
		t.Placement.Static = false
	}
	return checkPlacementRules(b, t)
}

func resolvePlacement(ctx context.Context, b *core.Binder, t *catalog.Table, policy string, options map[string]string) (catalog.Placement, error) {
	if IsReplicatedPolicy(b, policy) {
		return replicatedPlacement(b, t, options)
	}
	if IsAutoPolicy(b, policy) {
		return autoPlacement(b, t, options)
	}
	if p := (catalog.Placement{Policy: policy, Options: options}); mayLackPolicyColumn(b, t, &p) {
		return p, nil
	}
	if b.Config.PlacementPolicies != nil {
		p, err := b.Config.PlacementPolicies.Placement(ctx, t, policy, options)
		if err == nil && p.IsPlugin {
			requireAdminForGovernor(ctx, b, t, &p)
		}
		return p, err
	}
	if policy == "hash" && len(options) == 0 {
		return catalog.Placement{Policy: "hash", Static: true}, nil
	}
	return catalog.Placement{}, pgerror.New(pgerror.UndefinedObject, "placement policy %q does not exist", policy)
}

// checkPlacementRules validates a table's region column and its fallback policy.
func checkPlacementRules(b *core.Binder, t *catalog.Table) error {
	if err := cmp.Or(checkReplicatedRules(t), checkRegionColumn(t)); err != nil {
		return err
	}
	if t.Rules.Fallback != "" && b.Config.PlacementPolicies != nil {
		return b.Config.PlacementPolicies.Fallback(t, t.Rules.Fallback)
	}
	return nil
}
