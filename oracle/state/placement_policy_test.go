package state

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Dropping a table's previous placement policy must wait as long as the change to the table can still be rolled
// back.
func TestDropPolicyWaitsForSchemaChanges(t *testing.T) {
	w := newWorld(t)
	w.group.apply(&changePolicy{Request: RequestID{50}, Change: catalog.PlacementPolicyChange{Policy: geoPolicy()}})
	w.group.apply(&CreateTable{Request: RequestID{51}, Spec: placedBy("p", "geo")})
	snap := w.group.machine.Snapshot()
	d := snap.Relation("public", "p")
	next := *d
	next.Placement = catalog.Placement{Policy: "list"}
	w.group.apply(&alterTable{Request: RequestID{52}, Change: catalog.TableChange{Base: refOf(d), Table: &next, NotNull: []int{1}}})
	drop := &changePolicy{Request: RequestID{53}, Change: catalog.PlacementPolicyChange{Base: snap.Policies[0].Version, Policy: geoPolicy(), Drop: true}}
	if got := w.group.apply(drop)[0].(SchemaChangeResult); !got.Busy {
		t.Errorf("before the schema change has finished: %+v, want busy", got)
	}
	job := w.alterJob()
	w.group.apply(&AdvanceJob{Job: job.ID, From: job.Phase, Err: pgerror.New(pgerror.NotNullViolation, "no")})
	if got := w.group.apply(drop)[0].(SchemaChangeResult); got.Busy || got.Request.Err == nil || got.Request.Err.Code != pgerror.DependentObjectsStillExist {
		t.Errorf("after the rollback: %+v, want 2BP01", got)
	}
	w.group.restart()
	if got := w.group.apply(drop)[0].(SchemaChangeResult); got.Request.Err == nil || got.Request.Err.Code != pgerror.DependentObjectsStillExist {
		t.Errorf("the same request again: %+v, want the first response", got)
	}
}

// alterJob returns the ALTER TABLE job that is in progress.
func (w *world) alterJob() SchemaJob {
	for _, j := range w.group.machine.Work().Jobs {
		if j.Kind == JobAlter {
			return j
		}
	}
	w.t.Fatal("no table is being changed")
	return SchemaJob{}
}

// Applying a catalog delta on a node reproduces the oracle's snapshot.
func TestCatalogDeltaCoversPoliciesAndLimits(t *testing.T) {
	g := newGroup(t)
	g.apply(initialCommand())
	first := g.machine.Snapshot()
	g.apply(&changePolicy{Request: RequestID{1}, Change: catalog.PlacementPolicyChange{Policy: geoPolicy()}})
	second := g.machine.Snapshot()
	g.apply(&changePartition{Request: RequestID{2}, Change: catalog.PartitionChange{Partition: 2, Limits: catalog.PartitionLimits{Closed: true}}})
	third := g.machine.Snapshot()
	g.apply(&changePolicy{Request: RequestID{3}, Change: catalog.PlacementPolicyChange{Base: second.Policies[0].Version, Policy: geoPolicy(), Drop: true}})
	last := g.machine.Snapshot()
	all := []*catalog.Snapshot{first, second, third, last}
	for i, next := range all[1:] {
		for n, old := range append([]*catalog.Snapshot{nil}, all[:i+1]...) {
			text, err := json.Marshal(DiffCatalogs(old, next))
			if err != nil {
				t.Fatal(err)
			}
			d, err := DecodeDelta(text)
			if err != nil {
				t.Fatal(err)
			}
			from := old
			if from == nil {
				from = all[i] // a full delta replaces any existing snapshot
			}
			got, err := d.Apply(from)
			if err != nil || !slices.Equal(policyNames(got), policyNames(next)) || got.Partition(2).Closed != next.Partition(2).Closed || got.Version != next.Version {
				t.Errorf("from %d to %d: %v, %+v", n-1, i+1, err, got)
			}
		}
	}
	if id := object.PartitionID(2); first.Partition(id).Closed || len(second.Policies) != 1 || len(last.Policies) != 0 {
		t.Errorf("snapshots: %+v, %+v", second.Policies, last.Policies)
	}
}

// geoPolicy returns a placement policy that is implemented by a plugin.
func geoPolicy() catalog.PlacementPolicy {
	return catalog.PlacementPolicy{Name: "geo", Plugin: "geo-policy", SHA256: "ab", Options: map[string]string{"map": "de=1"}}
}

// placedBy returns the specification of a table that uses the given plugin placement policy.
func placedBy(name, policy string) catalog.TableSpec {
	spec := tableSpec(name, false)
	spec.Table.Placement = catalog.Placement{Policy: policy, IsPlugin: true, Options: map[string]string{"geo.map": "x"}}
	spec.Table.Rules = catalog.PlacementRules{Require: map[string]string{"region": "eu"}, Fallback: "hash", Budget: catalog.MoveBudget{Moves: 7, Cooldown: 60}}
	return spec
}

func policyNames(snap *catalog.Snapshot) []string {
	var names []string
	for _, p := range snap.Policies {
		names = append(names, p.Name)
	}
	return names
}
