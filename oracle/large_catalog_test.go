package oracle

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/state"
)

func allTables(snap *catalog.Snapshot) (refs []catalog.TableRef) {
	for t := range snap.Tables.Values() {
		refs = append(refs, catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name})
	}
	return refs
}

// createInTxn creates tables whose descriptors have at least the given size.
func (o *oracleUnderTest) createInTxn(d *CatalogTxn, tables, bytes int) {
	o.t.Helper()
	ctx := o.ctx()
	for i := range tables {
		spec := tableSpec(fmt.Sprint("t", i), true)
		spec.Table.Checks = []catalog.CheckConstraint{{Text: strings.Repeat("x", bytes)}}
		if _, _, err := d.CreateTable(ctx, spec); err != nil {
			o.t.Fatal(err)
		}
	}
}

func (o *oracleUnderTest) commit(d *CatalogTxn) {
	o.t.Helper()
	if _, err := d.Prepare(o.ctx(), true); err != nil {
		o.t.Fatal(err)
	}
}

// largestCommand returns the size of the largest command in the oracle's log.
func (o *oracleUnderTest) largestCommand() (bytes int) {
	o.group.mu.Lock()
	defer o.group.mu.Unlock()
	for _, entry := range o.group.log {
		for _, c := range entry {
			bytes = max(bytes, len(c))
		}
	}
	return bytes
}

// A transaction sends large changes in pieces, which survive a restart and stay invisible until it commits.
func TestLargeCatalogTxn(t *testing.T) {
	for _, commits := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			const tables = 40
			o := startOracle(t)
			d := o.newCatalogTxn(1)
			o.createInTxn(d, tables, 64<<10)
			if _, err := d.Prepare(o.ctx(), false); err != nil {
				t.Fatal(err)
			}
			o.lost = func(o *oracleUnderTest) { o.group.restart() }
			o.changeLeader()
			if n := o.group.machine.Snapshot().Tables.Len(); n != 0 {
				t.Fatalf("%d tables are visible before the commit", n)
			}
			want := 0
			if commits {
				want = tables
				d.Commit(o.ctx(), 0)
			} else {
				d.Discard(o.ctx())
			}
			o.changeLeader()
			if stored, cached := o.group.machine.Snapshot().Tables.Len(), o.cache.Catalog().Tables.Len(); stored != want || cached != want {
				t.Errorf("the oracle has %d tables and the node has %d, want %d", stored, cached, want)
			}
			if bytes := o.largestCommand(); bytes > 1<<20 {
				t.Errorf("a log command has %d bytes, want at most 1 MiB", bytes)
			}
		})
	}
}

// A node gets a large catalog from the update stream, and a transaction claims many tables in several requests.
func TestManyTables(t *testing.T) { bubble.Test(t, testManyTables) }

func testManyTables(t *testing.T) {
	const tables = maxReplyItems/2 + 1 // each has an entry
	o := startOracle(t)
	d := o.newCatalogTxn(1)
	o.createInTxn(d, tables, 0)
	o.commit(d)
	if reply, err := o.service.handleCatalog(o.ctx(), binary.AppendUvarint(nil, 0)); err != nil || reply[0] != streamMark {
		t.Errorf("the reply to a new node has %d bytes and the error %v, want a reference to the stream", len(reply), err)
	}
	late, err := NewCache(CacheConfig{}, o.client)
	if err != nil {
		t.Fatal(err)
	}
	defer late.Close()
	if err := late.Refresh(o.ctx()); err != nil || late.Catalog().Tables.Len() != tables || late.Catalog().Schema("public") == nil {
		t.Fatalf("a new node has %d tables and the error %v, want %d", late.Catalog().Tables.Len(), err, tables)
	}

	d = o.newCatalogTxn(2)
	if err := d.Drop(o.ctx(), catalog.DropRequest{Tables: allTables(d.Catalog())}); err != nil {
		t.Fatal(err)
	}
	o.commit(d)
	if n := o.cache.Catalog().Tables.Len(); n != 0 {
		t.Errorf("%d tables are left, want none", n)
	}
}

// The node that leads the oracle keeps one copy of the catalog.
func TestLeaderSharesCatalog(t *testing.T) { bubble.Test(t, testLeaderSharesCatalog) }

func testLeaderSharesCatalog(t *testing.T) {
	o := startOracle(t)
	o.createTable("before", true)
	o.client.SetLocal(o.service)
	local, err := NewCache(CacheConfig{}, o.client)
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	if _, _, err := local.CreateTable(o.ctx(), tableSpec("after", true)); err != nil {
		t.Fatal(err)
	}
	if local.Catalog() != o.service.LocalCatalog() {
		t.Error("the cache has its own copy of the catalog")
	}
}

// The delta for a new schema has only that schema, unless older nodes may read it.
func TestSchemaDelta(t *testing.T) {
	before := state.InitialCatalog()
	after := *before
	after.Schemas.Put(catalog.Schema{ID: catalog.FirstOID, Name: "s"})
	after.Schemas.Remove(catalog.PublicSchema)
	for version, want := range map[int][3]int{13: {4, 0, 0}, 14: {0, 1, 1}} {
		after.Cluster.Version = version
		d := state.DiffCatalogs(before, &after)
		if got := [3]int{len(d.Schemas), len(d.ChangedSchemas), len(d.RemovedSchemas)}; got != want {
			t.Errorf("version %d lists, changes and removes %v schemas, want %v", version, got, want)
		}
		if got, err := d.Apply(before); err != nil || got.Schema("s") == nil || got.Schema("public") != nil {
			t.Errorf("version %d: applying the delta returned %v and %v", version, got.Schemas.Sorted(), err)
		}
	}
}

// Transactions conflict only if they change the same item of a role or an entry.
func TestChangesOfDifferentItemsMerge(t *testing.T) { bubble.Test(t, testChangesOfDifferentItemsMerge) }

func testChangesOfDifferentItemsMerge(t *testing.T) {
	o := startOracle(t)
	ctx, table := o.ctx(), o.createTable("shared", true)
	north, south, app := o.newRole("north"), o.newRole("south"), o.newRole("app")
	signUp := func(d *CatalogTxn, tenant *catalog.Role, rights privilege.Set) {
		t.Helper()
		if err := d.ChangeSchema(ctx, catalog.SchemaChange{Schema: catalog.Schema{Name: fmt.Sprint(tenant.Name, rights)}}); err != nil {
			t.Fatal(err)
		}
		grant := privilege.ACLItem{Grantee: tenant.ID, Grantor: catalog.BootstrapRole, Rights: rights}
		scope := d.Catalog().Schema(fmt.Sprint(tenant.Name, rights)).Scope()
		for _, change := range []func(*catalog.Role){
			func(r *catalog.Role) {
				r.DefaultPrivileges = append(slices.Clone(r.DefaultPrivileges), catalog.DefaultPrivileges{Class: catalog.TableClass, PrivilegeScope: scope, ACL: privilege.ACL{grant}})
			},
			func(r *catalog.Role) {
				r.MemberOf = append(slices.Clone(r.MemberOf), catalog.Membership{Role: tenant.ID})
			},
		} {
			r := *d.Catalog().RoleByID(app.ID)
			change(&r)
			if err := d.ChangeRoles(ctx, catalog.RoleChange{Set: []catalog.Role{r}}); err != nil {
				t.Fatal(err)
			}
		}
		e := *d.Catalog().Entry(table.OID, catalog.TableClass)
		e.ACL = append(slices.Clone(e.Privileges()), grant)
		if err := d.ChangeEntries(ctx, catalog.EntryChange{Set: []catalog.Entry{e}}); err != nil {
			t.Fatal(err)
		}
	}
	first, second, rival := o.newCatalogTxn(1), o.newCatalogTxn(2), o.newCatalogTxn(3)
	signUp(first, north, privilege.Select)
	signUp(second, south, privilege.Select)
	signUp(rival, north, privilege.Insert)
	o.commit(second)
	o.commit(first)
	if _, err := rival.Prepare(ctx, true); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("another grant to the same role: %v, want 40001", err)
	}
	r, e := o.cache.Catalog().RoleByID(app.ID), o.cache.Catalog().Entry(table.OID, catalog.TableClass)
	if len(r.DefaultPrivileges) != 2 || len(r.MemberOf) != 2 || len(e.ACL) != 3 {
		t.Errorf("the role is %+v and the table's privileges are %v, want the items of both transactions", r, e.ACL)
	}
}

// Partitions receive the descriptors and the drops of many tables in few commands, unless older nodes may read them.
func TestDescriptorsAreBatched(t *testing.T) {
	const tables, partitions = 64, 4
	// Creating, fencing and dropping the tables each take one round of commands. 32 drops fill a batch.
	for version, want := range map[int]int{13: 3 * tables, 14: 4} {
		bubble.Test(t, func(t *testing.T) {
			o, commands := startOracleOfVersion(t, version), 0
			o.partitions.mu.Lock()
			o.partitions.before = func(object.PartitionID, command.Body) error {
				commands++
				return nil
			}
			o.partitions.mu.Unlock()
			d := o.newCatalogTxn(1)
			o.createInTxn(d, tables, 0)
			o.commit(d)
			synctest.Wait()
			if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: allTables(o.cache.Catalog())}); err != nil {
				t.Fatal(err)
			}
			o.partitions.mu.Lock()
			defer o.partitions.mu.Unlock()
			if p := o.partitions.all[1]; commands != want*partitions || len(p.dropped) != tables {
				t.Errorf("version %d: %d commands have dropped %d tables, want %d and %d", version, commands, len(p.dropped), want*partitions, tables)
			}
		})
	}
}

// The commands that a batch leaves out are sent individually.
func TestStoppedBatchIsCompleted(t *testing.T) { bubble.Test(t, testStoppedBatchIsCompleted) }

func testStoppedBatchIsCompleted(t *testing.T) {
	const tables = 2 * minBatchCommands
	o := startOracle(t)
	o.partitions.mu.Lock()
	o.partitions.before = func(_ object.PartitionID, body command.Body) error {
		if b, ok := body.(*command.TableBatch); ok {
			b.Commands = b.Commands[:3]
		}
		return nil
	}
	o.partitions.mu.Unlock()
	d := o.newCatalogTxn(1)
	o.createInTxn(d, tables, 0)
	o.commit(d)
	synctest.Wait()
	o.partitions.mu.Lock()
	defer o.partitions.mu.Unlock()
	for id, p := range o.partitions.all {
		if len(p.tables) != tables {
			t.Errorf("partition %d has %d descriptors, want %d", id, len(p.tables), tables)
		}
	}
}
