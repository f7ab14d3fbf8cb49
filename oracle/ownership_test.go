package oracle

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func (o *oracleUnderTest) createRole(name string) object.RoleID {
	o.t.Helper()
	if err := o.cache.ChangeRoles(o.ctx(), catalog.RoleChange{Set: []catalog.Role{{Name: name}}}); err != nil {
		o.t.Fatal(err)
	}
	return o.cache.Catalog().Role(name).ID
}

// A table has an owner from its creation on. TestTablesHaveOwners follows it through an ownership change, TRUNCATE
// and a restart.
func TestTablesHaveOwners(t *testing.T) { bubble.Test(t, testTablesHaveOwners) }

func testTablesHaveOwners(t *testing.T) {
	o := startOracle(t)
	ann := o.createRole("ann")
	spec := tableSpec("t", true)
	spec.Owner = ann
	d, _, err := o.cache.CreateTable(o.ctx(), spec)
	if err != nil {
		t.Fatal(err)
	}
	entry := func() *catalog.Entry { return o.cache.Catalog().Entry(d.OID, catalog.TableClass) }
	if e := entry(); e.Owner != ann || e.Version == 0 || e.ACL != nil {
		t.Fatalf("the new table's entry is %+v", e)
	}
	old := *entry()
	next := old
	next.ACL = privilege.ACL{{Grantee: privilege.Public, Grantor: ann, Rights: privilege.Select}}
	if err := o.cache.ChangeEntries(o.ctx(), catalog.EntryChange{Set: []catalog.Entry{next}}); err != nil {
		t.Fatal(err)
	}
	if got := o.cache.Catalog().Tables.Get(d.ID); got.Version != d.Version {
		t.Errorf("a grant has changed the table's descriptor")
	}
	if err := o.cache.ChangeEntries(o.ctx(), catalog.EntryChange{Set: []catalog.Entry{old}}); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("a change of an old version: %v, want 40001", err)
	}
	stranger := *entry()
	stranger.Owner = 99999
	if err := o.cache.ChangeEntries(o.ctx(), catalog.EntryChange{Set: []catalog.Entry{stranger}}); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("an owner that does not exist: %v, want 40001", err)
	}
	if err := o.cache.TruncateTables(o.ctx(), catalog.TruncateRequest{Tables: []catalog.TableRef{refOf(d)}}); err != nil {
		t.Fatal(err)
	}
	o.changeLeader()
	for now := range o.cache.Catalog().Tables.Values() {
		if now.OID != d.OID || now.ID == d.ID {
			t.Errorf("TRUNCATE produced table %d, oid %d, from table %d, oid %d", now.ID, now.OID, d.ID, d.OID)
		}
		if e := o.group.machine.Snapshot().Entry(now.OID, catalog.TableClass); e.Owner != ann || len(e.ACL) != 1 {
			t.Errorf("after TRUNCATE the catalog entry is %+v", e)
		}
		if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(now)}}); err != nil {
			t.Fatal(err)
		}
	}
	if n := o.cache.Catalog().Entries.Len() + o.group.machine.Snapshot().Entries.Len(); n != 0 {
		t.Errorf("%d entries of a dropped table remain", n)
	}
}

// An object without a catalog entry belongs to the bootstrap role, and can be transferred to another role.
func TestObjectsWithoutEntriesBelongToBootstrapRole(t *testing.T) {
	bubble.Test(t, testObjectsWithoutEntriesBelongToBootstrapRole)
}

func testObjectsWithoutEntriesBelongToBootstrapRole(t *testing.T) {
	o := startOracle(t)
	ann, d := o.createRole("ann"), o.createTable("t", true)
	o.group.erase(catalogEntryPrefix)
	o.changeLeader()
	e := *(&catalog.Snapshot{}).Entry(d.OID, catalog.TableClass)
	if e.Owner != catalog.BootstrapRole || e.Version != 0 {
		t.Fatalf("it is %+v", e)
	}
	e.Owner = ann
	if err := o.cache.ChangeEntries(o.ctx(), catalog.EntryChange{Set: []catalog.Entry{e}}); err != nil {
		t.Fatal(err)
	}
	if got := o.cache.Catalog().Entry(d.OID, catalog.TableClass).Owner; got != ann {
		t.Errorf("it is %d's, not %d's", got, ann)
	}
}

// If an owner revokes all privileges, including its own, the empty ACL is preserved. It must not become nil, which
// means the default privileges.
func TestEmptyACLIsPreserved(t *testing.T) { bubble.Test(t, testEmptyACLIsPreserved) }

func testEmptyACLIsPreserved(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", true)
	e := *o.cache.Catalog().Entry(d.OID, catalog.TableClass)
	e.ACL = privilege.ACL{}
	database := *o.cache.Catalog().Entry(catalog.Database, catalog.DatabaseClass)
	if err := o.cache.ChangeEntries(o.ctx(), catalog.EntryChange{Set: []catalog.Entry{e, database}}); err != nil {
		t.Fatal(err)
	}
	for _, snap := range []*catalog.Snapshot{o.cache.Catalog(), o.group.machine.Snapshot()} {
		if got := snap.Entry(d.OID, catalog.TableClass); got.ACL == nil || len(got.ACL) != 0 {
			t.Errorf("the ACL is %#v", got.ACL)
		}
	}
}

// Default privileges are dropped with their schema, prevent dropping the roles that they name, and cannot be
// granted to a role that was dropped concurrently.
func TestDefaultPrivilegeDependencies(t *testing.T) { bubble.Test(t, testDefaultPrivilegeDependencies) }

func testDefaultPrivilegeDependencies(t *testing.T) {
	o := startOracle(t)
	ann, bob := o.createRole("ann"), o.createRole("bob")
	if err := o.cache.ChangeSchema(o.ctx(), catalog.SchemaChange{Schema: catalog.Schema{Name: "yard"}, Owner: ann}); err != nil {
		t.Fatal(err)
	}
	yard := *o.cache.Catalog().Schema("yard")
	give := func(to object.RoleID) error {
		creator := *o.cache.Catalog().RoleByID(ann)
		creator.SetDefaults(catalog.TableClass, catalog.PrivilegeScope{Schema: yard.ID}, privilege.ACL{{Grantee: to, Grantor: ann, Rights: privilege.Select}})
		return o.cache.ChangeRoles(o.ctx(), catalog.RoleChange{Set: []catalog.Role{creator}})
	}
	drop := func() error {
		return o.cache.ChangeRoles(o.ctx(), catalog.RoleChange{Drop: []catalog.Role{*o.cache.Catalog().RoleByID(bob)}})
	}
	if err := give(bob); err != nil {
		t.Fatal(err)
	}
	if err := drop(); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("bob was dropped although ann's default privileges name him: %v", err)
	}
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Schemas: []catalog.SchemaRef{{ID: yard.ID, Version: yard.Version}}}); err != nil {
		t.Fatal(err)
	}
	if d := o.cache.Catalog().RoleByID(ann).DefaultPrivileges; len(d) != 0 {
		t.Errorf("%+v outlive their schema", d)
	}
	if err := give(bob); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("default privileges in a dropped schema: %v", err)
	}
	if err := drop(); err != nil {
		t.Error(err)
	}
	if yard.ID = 0; sqlState(give(bob)) != pgerror.SerializationFailure {
		t.Error("default privileges were granted to a dropped role")
	}
}

// A serial column's sequence has its own catalog entry, with the table creator's ownership and default privileges.
// The entry is removed when the table is dropped.
func TestSerialSequencesHaveCatalogEntries(t *testing.T) {
	bubble.Test(t, testSerialSequencesHaveCatalogEntries)
}

func testSerialSequencesHaveCatalogEntries(t *testing.T) {
	o := startOracle(t)
	ann := o.createRole("ann")
	creator := *o.cache.Catalog().RoleByID(ann)
	creator.SetDefaults(catalog.SequenceClass, catalog.PrivilegeScope{}, privilege.ACL{{Grantee: privilege.Public, Grantor: ann, Rights: privilege.Usage}})
	if err := o.cache.ChangeRoles(o.ctx(), catalog.RoleChange{Set: []catalog.Role{creator}}); err != nil {
		t.Fatal(err)
	}
	spec := tableSpec("t", true)
	spec.Owner = ann
	spec.Table.Columns = append(spec.Table.Columns, catalog.Column{Name: "n", Type: datum.Int8, Serial: true})
	d, _, err := o.cache.CreateTable(o.ctx(), spec)
	if err != nil {
		t.Fatal(err)
	}
	seq := d.Columns[len(d.Columns)-1].Sequence
	if err := o.cache.TruncateTables(o.ctx(), catalog.TruncateRequest{Tables: []catalog.TableRef{refOf(d)}}); err != nil {
		t.Fatal(err)
	}
	o.changeLeader()
	now := o.cache.Catalog().Relation("public", "t")
	e := o.cache.Catalog().Entries.Get(seq)
	if e == nil || e.Owner != ann || len(e.ACL) != 1 || now.Columns[len(now.Columns)-1].Sequence != seq {
		t.Fatalf("the entry of sequence %d is %+v", seq, e)
	}
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(now)}}); err != nil {
		t.Fatal(err)
	}
	if n := o.cache.Catalog().Entries.Len() + o.cache.Catalog().Definitions.Len(); n != 0 {
		t.Errorf("%d entries and definitions are left", n)
	}
}
