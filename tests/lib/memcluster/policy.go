package memcluster

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Policies stands in for the node's registry of placement policies.
type Policies struct {
	// Choose is the placement policy for tables without static placement. If it is nil, objects go to their home
	// partitions.
	Choose func(routing.PlacementRequest) ([]object.PartitionID, error)
	// RelocateOn names the columns whose update triggers a call of Rechoose, for tables without static placement.
	// If Rechoose is nil, objects stay.
	RelocateOn []string
	Rechoose   func(routing.PlacementRequest) ([]object.PartitionID, error)

	w *Cluster
}

// Placement implements bind.PlacementPolicies. It supports the placement policies "hash", "column" (with option
// column.columns) and "chosen", which calls Policies.Choose.
func (s *Policies) Placement(_ context.Context, t *catalog.Table, policy string, options map[string]string) (catalog.Placement, error) {
	p := catalog.Placement{Policy: policy, Options: options}
	switch policy {
	case "", "hash":
		p.Policy, p.Static = "hash", true
	case "column":
		p.Static = true
		for _, name := range strings.Split(options["column.columns"], ",") {
			at := -1
			for k, c := range t.PrimaryKey {
				if t.Columns[c].Name == strings.TrimSpace(name) {
					at = k
				}
			}
			if at < 0 {
				return p, pgerror.New(pgerror.InvalidParameterValue, "column %q is not in the key", name)
			}
			p.Columns = append(p.Columns, at)
		}
	case "chosen":
	default:
		if slices.ContainsFunc(s.w.Catalog().Policies, func(p catalog.PlacementPolicy) bool { return p.Name == policy }) {
			p.IsPlugin = true
			return p, nil
		}
		return p, pgerror.New(pgerror.InvalidParameterValue, "unknown placement policy %q", policy)
	}
	return p, nil
}

// Builtin reports whether policy is one of the built-in placement policies.
func (s *Policies) Builtin(policy string) bool {
	return policy == "hash" || policy == "column" || policy == "chosen"
}

// Fallback accepts only "hash" as a fallback policy.
func (s *Policies) Fallback(_ *catalog.Table, policy string) error {
	if policy != "hash" {
		return pgerror.New(pgerror.InvalidParameterValue, "policy %q cannot be a fall-back", policy)
	}
	return nil
}

// policyVersion is the version that all placement policies report.
const policyVersion = "1.0"

// Place calls Policies.Choose. An object for which it chooses an unknown partition goes to its home partition.
// If a partition is not allowed, the first allowed one is used instead. If Choose fails, new objects go to their
// home partitions and existing objects stay.
func (s *Policies) Place(_ context.Context, r routing.PlacementRequest) (routing.PlacementResult, error) {
	if err := s.w.hook("place", 0); err != nil {
		return routing.PlacementResult{}, err
	}
	out := routing.PlacementResult{Partitions: slices.Clone(r.Homes), Policy: r.Table.Placement.Policy, Version: policyVersion}
	if s.Choose != nil {
		chosen, err := s.Choose(r)
		if err != nil || len(chosen) != len(r.Homes) {
			out.Policy, out.Version, out.Notice = "hash", "", "the policy failed"
			copy(out.Partitions, r.Current) // existing objects stay
		} else {
			copy(out.Partitions, chosen)
		}
	}
	snap := s.w.Catalog()
	for i, p := range out.Partitions {
		if snap.Partition(p) == nil {
			p = r.Homes[i]
			out.Notice = "the policy chose a partition that does not exist"
		}
		if why, ok := allowed(snap, r.Table, p); !ok {
			out.Notice = why
			if p = firstAllowedPartition(snap, r.Table); p == 0 {
				return routing.PlacementResult{}, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "%s", why)
			}
		}
		out.Partitions[i] = p
	}
	out.Reasons = reasons(out.Policy, len(out.Partitions))
	return out, nil
}

func reasons(policy string, n int) []string {
	return slices.Repeat([]string{policy + " said so"}, n)
}

// allowed reports whether the placement rules and partition limits in s let partition p receive objects of t.
func allowed(s *catalog.Snapshot, t *catalog.Table, p object.PartitionID) (why string, ok bool) {
	if found := s.Partition(p); found != nil && t != nil {
		return t.Rules.Allows(p, &found.PartitionLimits)
	}
	return "", true
}

// firstAllowedPartition returns the first partition that may receive objects of t, or 0 if there is none.
func firstAllowedPartition(s *catalog.Snapshot, t *catalog.Table) object.PartitionID {
	for _, p := range s.Partitions {
		if _, ok := allowed(s, t, p.ID); ok {
			return p.ID
		}
	}
	return 0
}

// RelocateColumns returns the columns of t that are named in Policies.RelocateOn.
func (s *Policies) RelocateColumns(t *catalog.Table) []int {
	var out []int
	for i := range t.Columns {
		if slices.Contains(s.RelocateOn, t.Columns[i].Name) {
			out = append(out, i)
		}
	}
	return out
}

// Relocate calls Policies.Rechoose. If Rechoose is nil or fails, all objects stay.
func (s *Policies) Relocate(_ context.Context, r routing.PlacementRequest) (routing.PlacementResult, error) {
	if err := s.w.hook("replace", 0); err != nil {
		return routing.PlacementResult{}, err
	}
	out := routing.PlacementResult{Partitions: r.Current, Policy: r.Table.Placement.Policy, Version: policyVersion}
	if s.Rechoose == nil {
		return out, nil
	}
	if chosen, err := s.Rechoose(r); err == nil {
		out.Partitions, out.Reasons = chosen, reasons(out.Policy, len(chosen))
	}
	return out, nil
}

// Allowed fails if the node's copy of the catalog does not let partition p receive objects of t.
func (s *Policies) Allowed(t *catalog.Table, p object.PartitionID, _ int64) error {
	if why, ok := allowed(s.w.Catalog(), t, p); !ok {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "%s", why)
	}
	return nil
}

// Check accepts every plugin except the one named "missing".
func (s *Policies) Check(_ context.Context, p catalog.PlacementPolicy) error {
	if err := s.w.hook("check", 0); err != nil {
		return err
	}
	if p.Plugin == "missing" {
		return pgerror.New(pgerror.UndefinedObject, "there is no program %q", p.Plugin)
	}
	return nil
}
