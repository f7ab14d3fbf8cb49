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

// setBudget starts a new leader with another ServiceConfig.CatalogBytes.
func (o *oracleUnderTest) setBudget(bytes int64) {
	o.budget = bytes
	o.changeLeader()
}

// fill calls add until it fails with the given SQLSTATE, and returns the number of calls that have succeeded.
func fill(t *testing.T, code string, add func(i int) error) int {
	t.Helper()
	const limit = 1000
	for i := range limit {
		if err := add(i); sqlState(err) == code {
			return i
		} else if err != nil {
			t.Fatalf("object %d: %v, want %s", i, err, code)
		}
	}
	t.Fatalf("%d objects were accepted, want %s", limit, code)
	return 0
}

// A full catalog rejects new objects of all owners, except for a bounded amount of temporary ones. It can still shrink.
func TestCatalogBudget(t *testing.T) { bubble.Test(t, testCatalogBudget) }

func testCatalogBudget(t *testing.T) {
	o := startOracle(t)
	ctx, empty := o.ctx(), o.service.CatalogUsage().Bytes
	const budget = 512 << 10
	o.setBudget(budget)
	create := func(schema object.OID) func(int) error {
		return func(i int) error {
			spec := tableSpec(fmt.Sprint("t", i), true)
			spec.Table.Schema = schema
			_, _, err := o.cache.CreateTable(ctx, spec)
			return err
		}
	}
	fill(t, pgerror.ProgramLimitExceeded, create(catalog.PublicSchema))
	used := o.service.CatalogUsage().Bytes
	if used < budget*98/100 || used > budget*101/100 {
		t.Errorf("the full catalog has %d bytes, want about %d", used, budget)
	}

	o.lost = func(o *oracleUnderTest) { o.group.restart() }
	o.setBudget(budget / 2)
	if now := o.service.CatalogUsage().Bytes; now != used {
		t.Errorf("the catalog has %d bytes after a restart, want %d", now, used)
	}
	wantLimit(t, "a schema", o.cache.ChangeSchema(ctx, catalog.SchemaChange{Schema: catalog.Schema{Name: "s"}}))
	wantLimit(t, "a role", o.cache.ChangeRoles(ctx, catalog.RoleChange{Set: []catalog.Role{{Name: "r"}}}))

	d, temporary := o.newCatalogTxn(1), catalog.Schema{Name: catalog.TemporaryPrefix + "1"}
	if err := d.ChangeSchema(ctx, catalog.SchemaChange{Schema: temporary}); err != nil {
		t.Fatal(err)
	}
	spec := tableSpec("first", true)
	spec.Table.Schema = d.Catalog().Schema(temporary.Name).ID
	if _, _, err := d.CreateTable(ctx, spec); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Prepare(ctx, true); err != nil {
		t.Fatalf("the first temporary table: %v", err)
	}
	if n := fill(t, pgerror.ProgramLimitExceeded, create(spec.Table.Schema)); n == 0 || n > 10 {
		t.Errorf("%d more temporary tables were accepted, want a few", n)
	}

	d = o.newCatalogTxn(2)
	if err := d.TruncateTables(ctx, catalog.TruncateRequest{Tables: allTables(d.Catalog())}); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Prepare(ctx, true); err != nil {
		t.Fatalf("truncating the tables: %v", err)
	}
	schema := o.cache.Catalog().Schema(temporary.Name)
	drop := catalog.DropRequest{Tables: allTables(o.cache.Catalog()), Schemas: []catalog.SchemaRef{{ID: schema.ID, Version: schema.Version}}}
	if err := o.cache.Drop(ctx, drop); err != nil {
		t.Fatal(err)
	}
	if now := o.service.CatalogUsage().Bytes; now != empty {
		t.Errorf("the emptied catalog has %d bytes, want %d", now, empty)
	}
}

// A role that has exhausted its catalog quota does not prevent other roles from creating objects.
func TestPerRoleCatalogQuota(t *testing.T) { bubble.Test(t, testPerRoleCatalogQuota) }

func testPerRoleCatalogQuota(t *testing.T) {
	o := startOracle(t)
	ctx := o.ctx()
	greedy, honest := o.newRole("greedy"), o.newRole("honest")
	const budget = 10 << 20
	o.setBudget(budget)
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
	for i := range catalog.MaxSettings/100 - 1 { // the quota itself is one setting
		if err := setting(greedy, i); err != nil {
			t.Fatalf("setting %d: %v", i, err)
		}
	}
	before := o.service.CatalogUsage().Bytes
	objects := fill(t, pgerror.ConfigurationLimitExceeded, func(i int) error { return table(greedy, i) })
	objects += fill(t, pgerror.ConfigurationLimitExceeded, func(i int) error { return schema(greedy, i) })
	if used := o.service.CatalogUsage().Bytes - before; used < budget/100*9/10 || used > budget/100*101/100 {
		t.Errorf("the role has got %d objects with %d bytes, want a hundredth of %d", objects, used, budget)
	}
	for what, take := range map[string]func(*catalog.Role, int) error{"tables": table, "schemas": schema, "settings": setting} {
		if err := take(greedy, catalog.MaxSettings); sqlState(err) != pgerror.ConfigurationLimitExceeded {
			t.Errorf("%s over the quota: %v, want 53400", what, err)
		}
		if err := take(honest, 0); err != nil {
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
