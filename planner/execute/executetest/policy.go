package executetest

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Placement implements bind.PlacementPolicies. It supports the placement policies "hash", "column" (with option
// column.columns) and "chosen", which calls FakeCluster.Choose.
func (w *FakeCluster) Placement(_ context.Context, t *catalog.Table, policy string, options map[string]string) (catalog.Placement, error) {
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
		if slices.ContainsFunc(w.Catalog().Policies, func(p catalog.PlacementPolicy) bool { return p.Name == policy }) {
			p.IsPlugin = true
			return p, nil
		}
		return p, pgerror.New(pgerror.InvalidParameterValue, "unknown placement policy %q", policy)
	}
	return p, nil
}

// Builtin reports whether policy is one of the fake's built-in placement policies.
func (w *FakeCluster) Builtin(policy string) bool {
	return policy == "hash" || policy == "column" || policy == "chosen"
}

// Fallback accepts only "hash" as a fallback policy.
func (w *FakeCluster) Fallback(_ *catalog.Table, policy string) error {
	if policy != "hash" {
		return pgerror.New(pgerror.InvalidParameterValue, "policy %q cannot be a fall-back", policy)
	}
	return nil
}

// policyVersion is the version that all fake placement policies report.
const policyVersion = "1.0"

// Place calls FakeCluster.Choose. An object for which it chooses an unknown partition goes to its home partition.
// If a partition is not allowed, the first allowed one is used instead. If Choose fails, new objects go to their
// home partitions and existing objects stay.
func (w *FakeCluster) Place(_ context.Context, r routing.PlacementRequest) (routing.PlacementResult, error) {
	if err := w.hook("place", 0); err != nil {
		return routing.PlacementResult{}, err
	}
	out := routing.PlacementResult{Partitions: slices.Clone(r.Homes), Policy: r.Table.Placement.Policy, Version: policyVersion}
	if w.Choose != nil {
		chosen, err := w.Choose(r)
		if err != nil || len(chosen) != len(r.Homes) {
			out.Policy, out.Version, out.Notice = "hash", "", "the policy failed"
			copy(out.Partitions, r.Current) // existing objects stay
		} else {
			copy(out.Partitions, chosen)
		}
	}
	snap := w.Catalog()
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

// RelocateColumns returns the columns of t that are named in FakeCluster.RelocateOn.
func (w *FakeCluster) RelocateColumns(t *catalog.Table) []int {
	var out []int
	for i := range t.Columns {
		if slices.Contains(w.RelocateOn, t.Columns[i].Name) {
			out = append(out, i)
		}
	}
	return out
}

// Relocate calls FakeCluster.Rechoose. If Rechoose is nil or fails, all objects stay.
func (w *FakeCluster) Relocate(_ context.Context, r routing.PlacementRequest) (routing.PlacementResult, error) {
	if err := w.hook("replace", 0); err != nil {
		return routing.PlacementResult{}, err
	}
	out := routing.PlacementResult{Partitions: r.Current, Policy: r.Table.Placement.Policy, Version: policyVersion}
	if w.Rechoose == nil {
		return out, nil
	}
	if chosen, err := w.Rechoose(r); err == nil {
		out.Partitions, out.Reasons = chosen, reasons(out.Policy, len(chosen))
	}
	return out, nil
}

// Allowed fails if the node's copy of the catalog does not let partition p receive objects of t.
func (w *FakeCluster) Allowed(t *catalog.Table, p object.PartitionID, _ int64) error {
	if why, ok := allowed(w.Catalog(), t, p); !ok {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "%s", why)
	}
	return nil
}

// Check accepts every plugin except the one named "missing".
func (w *FakeCluster) Check(_ context.Context, p catalog.PlacementPolicy) error {
	if err := w.hook("check", 0); err != nil {
		return err
	}
	if p.Plugin == "missing" {
		return pgerror.New(pgerror.UndefinedObject, "there is no program %q", p.Plugin)
	}
	return nil
}

// ChangePolicy creates, alters or drops a placement policy in the catalog.
func (w *FakeCluster) ChangePolicy(_ context.Context, change catalog.PlacementPolicyChange) error {
	if err := w.hook("policy", 0); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	name, old := change.Policy.Name, uint64(0)
	for _, p := range w.catalog.Policies {
		if p.Name == name {
			old = p.Version
		}
	}
	switch {
	case change.Base == 0 && old != 0:
		return pgerror.New(pgerror.DuplicateObject, "placement policy \"%s\" already exists", name)
	case change.Base != old:
		return pgerror.New(pgerror.SerializationFailure, "placement policy \"%s\" has been changed", name)
	}
	for t := range w.catalog.Tables.Values() {
		if change.Drop && t.Placement.Policy == name {
			return pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop placement policy \"%s\" because tables are placed by it", name).
				WithDetail("table %s is placed by it", t.Name)
		}
	}
	w.change(func(s *catalog.Snapshot) {
		s.Policies = slices.DeleteFunc(slices.Clone(s.Policies), func(p catalog.PlacementPolicy) bool { return p.Name == name })
		if change.Drop {
			return
		}
		p := change.Policy
		p.Version = s.Version
		s.Policies = append(s.Policies, p)
		slices.SortFunc(s.Policies, func(a, b catalog.PlacementPolicy) int { return cmp.Compare(a.Name, b.Name) })
	})
	return nil
}

// ChangePartition stores a partition's limits in the catalog.
func (w *FakeCluster) ChangePartition(_ context.Context, change catalog.PartitionChange) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.catalog.Partition(change.Partition) == nil {
		return pgerror.New(pgerror.UndefinedObject, "partition %d does not exist", change.Partition)
	}
	if change.Base != nil && !change.Base.Equal(&w.catalog.Partition(change.Partition).PartitionLimits) {
		return pgerror.New(pgerror.SerializationFailure, "partition %d was changed by another statement", change.Partition)
	}
	w.change(func(s *catalog.Snapshot) {
		s.Partitions = slices.Clone(s.Partitions)
		s.Partition(change.Partition).PartitionLimits = change.Limits
	})
	return nil
}

// ChangePlacementGroup fails, because the fake cannot create the directory entries of placement groups.
func (*FakeCluster) ChangePlacementGroup(context.Context, catalog.PlacementGroupChange) error {
	return pgerror.NotSupported("ALTER PLACEMENT GROUP in a fake cluster")
}

// History returns an object's placement history.
func (w *FakeCluster) History(_ context.Context, id object.ID) ([]catalog.PlacementEvent, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.history[id]), nil
}

// recordPlacement appends an event to an object's placement history. The caller must hold mu.
func (w *FakeCluster) recordPlacement(id object.ID, from, to object.PartitionID, by catalog.PlacementOrigin) {
	w.history[id] = append(w.history[id], catalog.PlacementEvent{
		At: time.Unix(int64(w.index), 0), From: from, To: to, PlacementOrigin: by, Pinned: w.pinned[id],
	})
}

// forget removes an id's directory entry, pin and history. The caller must hold mu.
func (w *FakeCluster) forget(id object.ID) {
	delete(w.directory, id)
	delete(w.pinned, id)
	delete(w.history, id)
}

// Pinned reports whether a user has pinned an object by moving it manually.
func (w *FakeCluster) Pinned(id object.ID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pinned[id]
}
