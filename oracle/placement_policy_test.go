package oracle

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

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

func TestCreateReplaceAndDropPolicy(t *testing.T) { bubble.Test(t, testCreateReplaceAndDropPolicy) }

func testCreateReplaceAndDropPolicy(t *testing.T) {
	o := startOracle(t)
	change := func(c catalog.PlacementPolicyChange) error { return o.cache.ChangePolicy(o.ctx(), c) }
	if err := change(catalog.PlacementPolicyChange{Policy: geoPolicy()}); err != nil {
		t.Fatal(err)
	}
	made := o.cache.Catalog().Policies[0]
	want := geoPolicy()
	if want.Version, want.OID = made.Version, made.OID; made.Version == 0 || made.OID < catalog.FirstOID || !reflect.DeepEqual(made, want) {
		t.Fatalf("the catalog has %+v", made)
	}
	if err := change(catalog.PlacementPolicyChange{Policy: geoPolicy()}); sqlState(err) != pgerror.DuplicateObject {
		t.Errorf("a duplicate name: %v, want 42710", err)
	}
	other := geoPolicy()
	other.Name = "abc"
	if err := change(catalog.PlacementPolicyChange{Policy: other}); err != nil {
		t.Fatal(err)
	}
	if got := policyNames(o.cache.Catalog()); !slices.Equal(got, []string{"abc", "geo"}) {
		t.Errorf("policies %v, want them sorted by name", got)
	}
	next := geoPolicy()
	next.Plugin = "geo-policy-v2"
	if err := change(catalog.PlacementPolicyChange{Base: made.Version, Policy: next}); err != nil {
		t.Fatal(err)
	}
	replaced := o.cache.Catalog().Policies[1]
	if replaced.Plugin != "geo-policy-v2" || replaced.Version <= made.Version {
		t.Errorf("replaced by %+v", replaced)
	}
	for _, drop := range []bool{false, true} {
		if err := change(catalog.PlacementPolicyChange{Base: made.Version, Policy: next, Drop: drop}); sqlState(err) != pgerror.SerializationFailure {
			t.Errorf("a change of an old version (drop %v): %v, want 40001", drop, err)
		}
	}
	if err := change(catalog.PlacementPolicyChange{Policy: catalog.PlacementPolicy{Name: "no"}, Drop: true}); sqlState(err) != pgerror.UndefinedObject {
		t.Errorf("dropping a nonexistent policy: %v, want 42704", err)
	}
	o.changeLeader()
	if err := change(catalog.PlacementPolicyChange{Base: replaced.Version, Policy: next, Drop: true}); err != nil {
		t.Fatal(err)
	}
	if got := policyNames(o.cache.Catalog()); !slices.Equal(got, []string{"abc"}) {
		t.Errorf("policies %v after one was dropped", got)
	}
}

// A placement policy cannot be dropped while a table uses it, and a table cannot be created with a dropped
// placement policy.
func TestPolicyInUseCannotBeDropped(t *testing.T) { bubble.Test(t, testPolicyInUseCannotBeDropped) }

func testPolicyInUseCannotBeDropped(t *testing.T) {
	o := startOracle(t)
	if _, _, err := o.cache.CreateTable(o.ctx(), placedBy("t", "geo")); sqlState(err) != pgerror.UndefinedObject {
		t.Fatalf("a table with a nonexistent policy: %v, want 42704", err)
	}
	if err := o.cache.ChangePolicy(o.ctx(), catalog.PlacementPolicyChange{Policy: geoPolicy()}); err != nil {
		t.Fatal(err)
	}
	d, _, err := o.cache.CreateTable(o.ctx(), placedBy("t", "geo"))
	if err != nil {
		t.Fatal(err)
	}
	if want := placedBy("t", "geo").Table; !reflect.DeepEqual(d.Rules, want.Rules) || !reflect.DeepEqual(d.Placement, want.Placement) {
		t.Errorf("rules %+v, placement %+v", d.Rules, d.Placement)
	}
	drop := catalog.PlacementPolicyChange{Base: o.cache.Catalog().Policies[0].Version, Policy: geoPolicy(), Drop: true}
	if err := o.cache.ChangePolicy(o.ctx(), drop); sqlState(err) != pgerror.DependentObjectsStillExist || !strings.Contains(pgerror.As(err).Detail, "t") {
		t.Errorf("dropping a policy in use: %v, want 2BP01", err)
	}
	next := *d
	next.Rules = catalog.PlacementRules{Require: map[string]string{"disk": "ssd"}}
	if d, err = o.cache.AlterTable(o.ctx(), catalog.TableChange{Base: refOf(d), Table: &next}); err != nil || !reflect.DeepEqual(d.Rules, next.Rules) {
		t.Fatalf("altered rules: %+v, %v", d, err)
	}
	o.everyPartitionHas(d)
	next = *d
	next.Placement = catalog.Placement{Policy: "other", IsPlugin: true}
	if _, err := o.cache.AlterTable(o.ctx(), catalog.TableChange{Base: refOf(d), Table: &next}); sqlState(err) != pgerror.UndefinedObject {
		t.Errorf("altered to a nonexistent policy: %v, want 42704", err)
	}
	next.Placement = catalog.Placement{Policy: "list"}
	if _, err := o.cache.AlterTable(o.ctx(), catalog.TableChange{Base: refOf(d), Table: &next}); err != nil {
		t.Fatal(err)
	}
	if err := o.cache.ChangePolicy(o.ctx(), drop); err != nil {
		t.Errorf("dropping an unused policy: %v", err)
	}
}

// If a placement policy is dropped while tables are concurrently created and altered, no table ends up with a
// nonexistent placement policy.
func TestRaceDropPolicyAndTableDDL(t *testing.T) { bubble.Test(t, testRaceDropPolicyAndTableDDL) }

func testRaceDropPolicyAndTableDDL(t *testing.T) {
	o := startOracle(t)
	ends := make(map[string]int)
	for round := range 30 {
		if err := o.cache.ChangePolicy(o.ctx(), catalog.PlacementPolicyChange{Policy: geoPolicy()}); err != nil {
			t.Fatal(err)
		}
		policies := o.cache.Catalog().Policies
		var wg sync.WaitGroup
		ctx, plain := o.ctx(), tableSpec(fmt.Sprint("plain", round), false)
		base, _, err := o.cache.CreateTable(ctx, plain)
		if err != nil {
			t.Fatal(err)
		}
		var made, altered, dropped error
		wg.Go(func() { _, _, made = o.cache.CreateTable(ctx, placedBy(fmt.Sprint("t", round), "geo")) })
		wg.Go(func() {
			next := *base
			next.Placement = catalog.Placement{Policy: "geo", IsPlugin: true}
			_, altered = o.cache.AlterTable(ctx, catalog.TableChange{Base: refOf(base), Table: &next})
		})
		wg.Go(func() {
			dropped = o.cache.ChangePolicy(ctx, catalog.PlacementPolicyChange{Base: policies[0].Version, Policy: geoPolicy(), Drop: true})
		})
		wg.Wait()
		ends[fmt.Sprint(sqlState(made), sqlState(altered), sqlState(dropped))]++
		snap := o.cache.Catalog()
		drop := catalog.DropRequest{}
		for d := range snap.Tables.Values() {
			if d.Placement.IsPlugin && d.Placement.Policy == "geo" && len(snap.Policies) == 0 {
				t.Fatalf("table %s has a policy that was dropped: %v, %v, %v", d.Name, made, altered, dropped)
			}
			drop.Tables = append(drop.Tables, refOf(d))
		}
		if (dropped == nil) != (sqlState(made) == pgerror.UndefinedObject && sqlState(altered) == pgerror.UndefinedObject) {
			t.Fatalf("created: %v, altered: %v, dropped: %v", made, altered, dropped)
		}
		if err := o.cache.Drop(o.ctx(), drop); err != nil {
			t.Fatal(err)
		}
		for _, p := range o.cache.Catalog().Policies {
			if err := o.cache.ChangePolicy(o.ctx(), catalog.PlacementPolicyChange{Base: p.Version, Policy: geoPolicy(), Drop: true}); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Log(ends)
}

func TestPartitionLimits(t *testing.T) { bubble.Test(t, testPartitionLimits) }

func testPartitionLimits(t *testing.T) {
	o := startOracle(t)
	limits := catalog.PartitionLimits{Labels: map[string]string{"region": "eu"}, Capacity: 10 << 30, Closed: true}
	before := o.cache.Catalog()
	if err := o.cache.ChangePartition(o.ctx(), catalog.PartitionChange{Partition: 3, Limits: limits}); err != nil {
		t.Fatal(err)
	}
	if err := o.cache.ChangePartition(o.ctx(), catalog.PartitionChange{Partition: 9}); sqlState(err) != pgerror.UndefinedObject {
		t.Errorf("limits of a nonexistent partition: %v, want 42704", err)
	}
	if err := o.cache.ChangePartition(o.ctx(), catalog.PartitionChange{Partition: 3, Limits: catalog.PartitionLimits{Capacity: -1}}); sqlState(err) != pgerror.InvalidParameterValue {
		t.Errorf("a negative capacity: %v, want 22023", err)
	}
	if before.Partition(3).Closed {
		t.Error("a snapshot has changed")
	}
	stale := catalog.PartitionChange{Partition: 3, Base: &before.Partition(3).PartitionLimits}
	if err := o.cache.ChangePartition(o.ctx(), stale); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("a change based on stale limits: %v, want 40001", err)
	}
	same := limits
	same.Labels = map[string]string{"region": "eu"}
	if err := o.cache.ChangePartition(o.ctx(), catalog.PartitionChange{Partition: 3, Base: &same, Limits: limits}); err != nil {
		t.Errorf("a change based on current limits: %v", err)
	}
	o.changeLeader()
	for name, snap := range map[string]*catalog.Snapshot{"cache": o.cache.Catalog(), "new leader": o.group.machine.Snapshot()} {
		p := snap.Partition(3)
		if !maps.Equal(p.Labels, limits.Labels) || p.Capacity != limits.Capacity || !p.Closed || snap.Partition(2).Closed || len(p.Replicas) != 1 {
			t.Errorf("%s: %+v", name, p)
		}
	}
}
