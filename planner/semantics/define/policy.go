package define

import (
	"context"
	"encoding/hex"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// createPolicy binds CREATE PLACEMENT POLICY.
func (b *binder) createPolicy(s *ast.CreatePlacementPolicy) (*plan.Plan, error) {
	b.Privileges.RequireRole(catalog.Admin)
	if b.isBuiltinPolicy(s.Name.Name) {
		return nil, pgerror.New(pgerror.DuplicateObject, "placement policy %q already exists", s.Name.Name).WithDetail("It is built in.")
	}
	if b.findPluginPolicy(s.Name.Name) != nil {
		return nil, pgerror.New(pgerror.DuplicateObject, "placement policy %q already exists", s.Name.Name)
	}
	p := catalog.PlacementPolicy{Name: s.Name.Name}
	if err := setPlugin(&p, &s.Program); err != nil {
		return nil, err
	}
	if err := setPolicyOptions(&p, s.Options); err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "CREATE PLACEMENT POLICY", Root: &plan.ChangePlacementPolicy{Change: catalog.PlacementPolicyChange{Policy: p, Owner: b.Config.Role}}}, nil
}

// alterPolicy binds ALTER PLACEMENT POLICY.
func (b *binder) alterPolicy(s *ast.AlterPlacementPolicy) (*plan.Plan, error) {
	b.Privileges.RequireRole(catalog.Admin)
	base, err := b.existingPolicy(s.Name)
	if err != nil {
		return nil, err
	}
	p := *base
	p.Options = maps.Clone(p.Options)
	if s.Program != nil {
		if err := setPlugin(&p, s.Program); err != nil {
			return nil, err
		}
		p.SHA256 = "" // the checksum belonged to the previous plugin
	}
	if s.Reset {
		err = eachOption(s.Options, func(o *optionItem) error {
			switch o.Name {
			case "sha256":
				p.SHA256 = ""
			case "plain_text":
				p.PlainText = false
			default:
				delete(p.Options, o.Name)
			}
			return nil
		})
	} else {
		err = setPolicyOptions(&p, s.Options)
	}
	if err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "ALTER PLACEMENT POLICY", Root: &plan.ChangePlacementPolicy{Change: catalog.PlacementPolicyChange{Base: base.Version, Policy: p}}}, nil
}

// explainAlterPolicy binds EXPLAIN ALTER PLACEMENT POLICY, which needs the same privileges as the statement itself.
func (b *binder) explainAlterPolicy(s *ast.Explain, alter *ast.AlterPlacementPolicy) (*plan.Plan, error) {
	if s.Analyze {
		return nil, pgerror.NotSupported("EXPLAIN ANALYZE of ALTER PLACEMENT POLICY").WithHint("EXPLAIN without ANALYZE tries the new version and changes nothing.")
	}
	p, err := b.Explain(s, func() (*plan.Plan, error) { return b.alterPolicy(alter) })
	if err == nil {
		p.Root.(*plan.Explain).NoCosts = true
	}
	return p, err
}

// dropPolicy binds DROP PLACEMENT POLICY. The oracle checks whether any table still uses the policy.
func (b *binder) dropPolicy(s *ast.DropPlacementPolicy) (*plan.Plan, error) {
	b.Privileges.RequireRole(catalog.Admin)
	out := &plan.ChangePlacementPolicy{Change: catalog.PlacementPolicyChange{Policy: catalog.PlacementPolicy{Name: s.Name.Name}, Drop: true}}
	base, err := b.existingPolicy(s.Name)
	switch e := pgerror.As(err); {
	case s.IfExists && e != nil && e.Code == pgerror.UndefinedObject:
		out.Missing = true
	case err != nil:
		return nil, err
	default:
		out.Change.Base, out.Change.Policy = base.Version, *base
	}
	return &plan.Plan{Tag: "DROP PLACEMENT POLICY", Root: out}, nil
}

func (b *binder) isBuiltinPolicy(policy string) bool {
	return b.isReplicatedPolicy(policy) || b.isAutoPolicy(policy) || b.Config.PlacementPolicies != nil && b.Config.PlacementPolicies.Builtin(policy)
}

// pluginGovernors is an optional interface of bind.PlacementPolicies.
type pluginGovernors interface {
	// PluginMayGovern reports whether the plugin of a placement would decide the limits and the nodes of the placement groups of t.
	PluginMayGovern(ctx context.Context, t *catalog.Table, p *catalog.Placement) bool
}

// requireAdminForGovernor keeps an ordinary role from taking nodes through a plugin. Once an administrator has given the policy to
// one of the role's tables, its migrations may use the policy too.
func (b *binder) requireAdminForGovernor(ctx context.Context, t *catalog.Table, p *catalog.Placement) {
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

// findPluginPolicy returns the named placement policy that a plugin implements, or nil if there is none.
func (b *binder) findPluginPolicy(name string) *catalog.PlacementPolicy {
	all := b.Config.Catalog.Policies
	if i := slices.IndexFunc(all, func(p catalog.PlacementPolicy) bool { return p.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// existingPolicy looks up a placement policy that the statement alters or drops. Built-in policies are rejected.
func (b *binder) existingPolicy(name ast.Ident) (*catalog.PlacementPolicy, error) {
	if b.isBuiltinPolicy(name.Name) {
		return nil, pgerror.New(pgerror.WrongObjectType, "placement policy %q is built in", name.Name).
			WithDetail("Only policies created with CREATE PLACEMENT POLICY can be altered or dropped.")
	}
	if p := b.findPluginPolicy(name.Name); p != nil {
		return p, nil
	}
	return nil, pgerror.New(pgerror.UndefinedObject, "placement policy %q does not exist", name.Name)
}

// setPlugin sets the plugin of a placement policy. The value must be a file name without a directory.
func setPlugin(p *catalog.PlacementPolicy, l *ast.Literal) error {
	if l.Text == "" || strings.HasPrefix(l.Text, ".") || strings.ContainsAny(l.Text, `/\`) {
		return pgerror.New(pgerror.InvalidParameterValue, "%q is not a valid plugin name", l.Text).
			WithHint("Specify the name of a file in the plugin directory of each node.").At(l.Position())
	}
	p.Plugin = l.Text
	return nil
}

// setPolicyOptions merges options into those of a placement policy. It may modify p.Options in place.
func setPolicyOptions(p *catalog.PlacementPolicy, list []ast.Option) error {
	return eachOption(list, func(o *optionItem) (err error) {
		switch o.Name {
		case "sha256":
			p.SHA256 = strings.ToLower(o.text)
			if sum, err := hex.DecodeString(p.SHA256); err != nil || len(sum) != 32 {
				return o.errInvalid("").WithHint("A SHA-256 checksum has 64 hexadecimal digits.")
			}
		case "plain_text":
			p.PlainText, err = o.bool()
		default:
			if p.Options == nil {
				p.Options = make(map[string]string)
			}
			p.Options[o.Name] = o.text
		}
		return err
	})
}

// alterPartition binds ALTER PARTITION.
func (b *binder) alterPartition(s *ast.AlterPartition) (*plan.Plan, error) {
	b.Privileges.RequireRole(catalog.Admin)
	n, err := strconv.ParseUint(s.Partition.Text, 10, 32)
	p := b.Config.Catalog.Partition(object.PartitionID(n))
	if err != nil || p == nil {
		return nil, pgerror.New(pgerror.InvalidParameterValue, "partition %s does not exist", s.Partition.Text).
			WithHint("Use SELECT partition FROM ssmr.partitions to list the partitions.").At(s.Partition.Position())
	}
	limits := p.PartitionLimits
	change := func(o *optionItem) error { return setPartitionLimit(&limits, o) }
	if s.Reset {
		change = func(o *optionItem) error { return resetPartitionLimit(&limits, o) }
	}
	if err := eachOption(s.Options, change); err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "ALTER PARTITION",
		Root: &plan.ChangePartition{Change: catalog.PartitionChange{Partition: p.ID, Base: &p.PartitionLimits, Limits: limits}}}, nil
}

func setPartitionLimit(l *catalog.PartitionLimits, o *optionItem) (err error) {
	switch o.Name {
	case "labels":
		l.Labels, err = o.labels()
	case "require":
		l.Require, err = o.labels()
	case "capacity":
		l.Capacity, err = o.bytes()
	case "accepting":
		var accepting bool
		accepting, err = o.bool()
		l.Closed = !accepting
	default:
		err = unknownPartitionOption(o)
	}
	return err
}

func resetPartitionLimit(l *catalog.PartitionLimits, o *optionItem) error {
	switch o.Name {
	case "labels":
		l.Labels = nil
	case "require":
		l.Require = nil
	case "capacity":
		l.Capacity = 0
	case "accepting":
		l.Closed = false
	default:
		return unknownPartitionOption(o)
	}
	return nil
}

func unknownPartitionOption(o *optionItem) error {
	return o.errUnknown().WithHint("Valid partition options are require, labels, capacity and accepting.")
}
