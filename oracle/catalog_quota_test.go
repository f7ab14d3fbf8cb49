package oracle

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/state"
)

// newRole creates a role with a quota of one percent of the catalog's capacity.
func (o *oracleUnderTest) newRole(name string) *catalog.Role {
	o.t.Helper()
	if err := o.cache.ChangeRoles(o.ctx(), catalog.RoleChange{Set: []catalog.Role{{Name: name, ConnectionLimit: -1}}}); err != nil {
		o.t.Fatal(err)
	}
	r := o.cache.Catalog().Role(name)
	quota := catalog.SettingChange{Setting: catalog.Setting{Role: r.ID, Name: catalog.QuotaSetting, Value: "1"}}
	if err := o.cache.ChangeRoles(o.ctx(), catalog.RoleChange{Settings: []catalog.SettingChange{quota}}); err != nil {
		o.t.Fatal(err)
	}
	return r
}

// A role that has exhausted its catalog quota does not prevent other roles from creating objects.
func TestPerRoleCatalogQuota(t *testing.T) { bubble.Test(t, testPerRoleCatalogQuota) }

func testPerRoleCatalogQuota(t *testing.T) {
	o := startOracle(t)
	ctx := o.ctx()
	greedy, honest := o.newRole("greedy"), o.newRole("honest")
	table := func(role *catalog.Role, i int) error {
		spec := tableSpec(fmt.Sprint(role.Name, i), true)
		spec.Owner = role.ID
		_, _, err := o.cache.CreateTable(ctx, spec)
		return err
	}
	schema := func(role *catalog.Role, i int) error {
		return o.cache.ChangeSchema(ctx, catalog.SchemaChange{Schema: catalog.Schema{Name: fmt.Sprint(role.Name, i)}, Owner: role.ID})
	}
	setting := func(role *catalog.Role, i int) error {
		set := catalog.SettingChange{Setting: catalog.Setting{Role: role.ID, Name: fmt.Sprint("a.b", i), Value: "x"}}
		return o.cache.ChangeRoles(ctx, catalog.RoleChange{Settings: []catalog.SettingChange{set}})
	}
	for what, c := range map[string]struct {
		take    func(role *catalog.Role, i int) error
		maximum int
	}{
		"tables": {table, state.MaxTables / 100}, "schemas": {schema, state.MaxSchemas / 100}, "settings": {setting, catalog.MaxSettings/100 - 1}, // the quota itself is one setting
	} {
		for i := range c.maximum {
			if err := c.take(greedy, i); err != nil {
				t.Fatalf("%s %d: %v", what, i, err)
			}
		}
		if err := c.take(greedy, c.maximum); sqlState(err) != pgerror.ConfigurationLimitExceeded {
			t.Errorf("%s over the quota: %v, want 53400", what, err)
		}
		if err := c.take(honest, 0); err != nil {
			t.Errorf("%s by another role: %v", what, err)
		}
	}
	if err := setting(greedy, 0); err != nil {
		t.Errorf("changing an existing setting: %v", err)
	}

	// The role cannot exceed its quota through a catalog transaction, or by receiving objects from other roles.
	d := o.cache.BeginCatalogTxn(transaction(1), greedy.ID)
	t.Cleanup(d.Rollback)
	spec := tableSpec("t", true)
	spec.Owner = greedy.ID
	if _, _, err := d.CreateTable(ctx, spec); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Prepare(ctx, true); sqlState(err) != pgerror.ConfigurationLimitExceeded {
		t.Errorf("committing a table over the quota: %v, want 53400", err)
	}
	given := *o.cache.Catalog().Entry(o.cache.Catalog().Relation("public", "honest0").OID, catalog.TableClass)
	given.ChangeOwner(greedy.ID)
	if err := o.cache.ChangeEntries(ctx, catalog.EntryChange{Set: []catalog.Entry{given}}); sqlState(err) != pgerror.ConfigurationLimitExceeded {
		t.Errorf("transferring a table to the role: %v, want 53400", err)
	}
}

// A role that keeps its maximum number of catalog transactions open does not prevent other roles from starting
// theirs.
func TestPerRoleCatalogTransactionLimit(t *testing.T) {
	bubble.Test(t, testPerRoleCatalogTransactionLimit)
}

func testPerRoleCatalogTransactionLimit(t *testing.T) {
	o := startOracle(t)
	greedy := o.newRole("greedy")
	make := func(n int, role object.RoleID) error {
		d := o.cache.BeginCatalogTxn(transaction(uint64(n)), role)
		t.Cleanup(d.Rollback)
		_, _, err := d.CreateTable(o.ctx(), tableSpec(fmt.Sprint("t", n), true))
		return err
	}
	maximum := state.MaxCatalogTxns / 100
	for n := range maximum {
		if err := make(n+1, greedy.ID); err != nil {
			t.Fatal(err)
		}
	}
	if err := make(maximum+1, greedy.ID); sqlState(err) != pgerror.ConfigurationLimitExceeded {
		t.Errorf("one more: %v, want 53400", err)
	}
	if err := make(maximum+2, catalog.BootstrapRole); err != nil {
		t.Errorf("another role: %v", err)
	}
}
