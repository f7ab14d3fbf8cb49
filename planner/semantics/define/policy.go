package define

import (
	"encoding/hex"
	"maps"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// createPolicy binds CREATE PLACEMENT POLICY.
func createPolicy(b *core.Binder, s *ast.CreatePlacementPolicy) (*plan.Plan, error) {
	b.Privileges.RequireRole(catalog.Admin)
	if isBuiltinPolicy(b, s.Name.Name) {
		return nil, pgerror.New(pgerror.DuplicateObject, "placement policy %q already exists", s.Name.Name).WithDetail("It is built in.")
	}
	if tables.FindPluginPolicy(b, s.Name.Name) != nil {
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
func alterPolicy(b *core.Binder, s *ast.AlterPlacementPolicy) (*plan.Plan, error) {
	b.Privileges.RequireRole(catalog.Admin)
	base, err := existingPolicy(b, s.Name)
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
		err = core.EachOption(s.Options, func(o *core.OptionItem) error {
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
func explainAlterPolicy(b *core.Binder, s *ast.Explain, alter *ast.AlterPlacementPolicy) (*plan.Plan, error) {
	if s.Analyze {
		return nil, pgerror.NotSupported("EXPLAIN ANALYZE of ALTER PLACEMENT POLICY").WithHint("EXPLAIN without ANALYZE tries the new version and changes nothing.")
	}
	p, err := b.Explain(s, func() (*plan.Plan, error) { return alterPolicy(b, alter) })
	if err == nil {
		p.Root.(*plan.Explain).NoCosts = true
	}
	return p, err
}

// dropPolicy binds DROP PLACEMENT POLICY. The oracle checks whether any table still uses the policy.
func dropPolicy(b *core.Binder, s *ast.DropPlacementPolicy) (*plan.Plan, error) {
	b.Privileges.RequireRole(catalog.Admin)
	out := &plan.ChangePlacementPolicy{Change: catalog.PlacementPolicyChange{Policy: catalog.PlacementPolicy{Name: s.Name.Name}, Drop: true}}
	base, err := existingPolicy(b, s.Name)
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

func isBuiltinPolicy(b *core.Binder, policy string) bool {
	return tables.IsReplicatedPolicy(b, policy) || tables.IsAutoPolicy(b, policy) || b.Config.PlacementPolicies != nil && b.Config.PlacementPolicies.Builtin(policy)
}

// existingPolicy looks up a placement policy that the statement alters or drops. Built-in policies are rejected.
func existingPolicy(b *core.Binder, name ast.Ident) (*catalog.PlacementPolicy, error) {
	if isBuiltinPolicy(b, name.Name) {
		return nil, pgerror.New(pgerror.WrongObjectType, "placement policy %q is built in", name.Name).
			WithDetail("Only policies created with CREATE PLACEMENT POLICY can be altered or dropped.")
	}
	if p := tables.FindPluginPolicy(b, name.Name); p != nil {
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
	return core.EachOption(list, func(o *core.OptionItem) (err error) {
		switch o.Name {
		case "sha256":
			p.SHA256 = strings.ToLower(o.Text)
			if sum, err := hex.DecodeString(p.SHA256); err != nil || len(sum) != 32 {
				return o.ErrInvalid("").WithHint("A SHA-256 checksum has 64 hexadecimal digits.")
			}
		case "plain_text":
			p.PlainText, err = o.Bool()
		default:
			if p.Options == nil {
				p.Options = make(map[string]string)
			}
			p.Options[o.Name] = o.Text
		}
		return err
	})
}

// alterPartition binds ALTER PARTITION.
func alterPartition(b *core.Binder, s *ast.AlterPartition) (*plan.Plan, error) {
	b.Privileges.RequireRole(catalog.Admin)
	n, err := strconv.ParseUint(s.Partition.Text, 10, 32)
	p := b.Config.Catalog.Partition(object.PartitionID(n))
	if err != nil || p == nil {
		return nil, pgerror.New(pgerror.InvalidParameterValue, "partition %s does not exist", s.Partition.Text).
			WithHint("Use SELECT partition FROM ssmr.partitions to list the partitions.").At(s.Partition.Position())
	}
	limits := p.PartitionLimits
	change := func(o *core.OptionItem) error { return setPartitionLimit(&limits, o) }
	if s.Reset {
		change = func(o *core.OptionItem) error { return resetPartitionLimit(&limits, o) }
	}
	if err := core.EachOption(s.Options, change); err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "ALTER PARTITION",
		Root: &plan.ChangePartition{Change: catalog.PartitionChange{Partition: p.ID, Base: &p.PartitionLimits, Limits: limits}}}, nil
}

func setPartitionLimit(l *catalog.PartitionLimits, o *core.OptionItem) (err error) {
	switch o.Name {
	case "labels":
		l.Labels, err = tables.Labels(o)
	case "require":
		l.Require, err = tables.Labels(o)
	case "capacity":
		l.Capacity, err = o.Bytes()
	case "accepting":
		var accepting bool
		accepting, err = o.Bool()
		l.Closed = !accepting
	default:
		err = unknownPartitionOption(o)
	}
	return err
}

func resetPartitionLimit(l *catalog.PartitionLimits, o *core.OptionItem) error {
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

func unknownPartitionOption(o *core.OptionItem) error {
	return o.ErrUnknown().WithHint("Valid partition options are require, labels, capacity and accepting.")
}
