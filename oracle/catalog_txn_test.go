package oracle

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

func transaction(n uint64) object.TransactionID {
	return object.TransactionID{Node: "a", Incarnation: 1, Sequence: n}
}

// newCatalogTxn begins a catalog transaction that is rolled back when the test ends.
func (o *oracleUnderTest) newCatalogTxn(n uint64) *CatalogTxn {
	d := o.cache.BeginCatalogTxn(transaction(n), catalog.BootstrapRole)
	o.t.Cleanup(d.Rollback)
	return d
}

// free waits until no catalog transactions or schema jobs remain, and then refreshes the cache.
func (o *oracleUnderTest) free() {
	o.t.Helper()
	poll.Until(o.t, "no catalog transaction is left", func() bool { return len(o.group.machine.CatalogTxns()) == 0 })
	poll.Until(o.t, "no job is left", func() bool { return len(o.group.machine.Work().Jobs) == 0 })
	if err := o.cache.Refresh(o.ctx()); err != nil {
		o.t.Fatal(err)
	}
}

// The objects that a catalog transaction creates are private until it commits, and are then published atomically.
func TestCatalogTransactionPublishesAtomically(t *testing.T) {
	bubble.Test(t, testCatalogTransactionPublishesAtomically)
}

func testCatalogTransactionPublishesAtomically(t *testing.T) {
	o := startOracle(t)
	ctx := o.ctx()
	d := o.newCatalogTxn(1)
	if err := d.ChangeSchema(ctx, catalog.SchemaChange{Schema: catalog.Schema{Name: "s"}}); err != nil {
		t.Fatal(err)
	}
	spec := tableSpec("t", true)
	spec.Table.Schema = d.Catalog().Schema("s").ID
	made, created, err := d.CreateTable(ctx, spec)
	if err != nil || !created || d.Catalog().Relation("s", "t") != made || d.Own(made.ID) != made {
		t.Fatalf("%+v, created %v, %v", made, created, err)
	}
	if o.cache.Catalog().Schema("s") != nil || o.group.machine.Snapshot().Schema("s") != nil {
		t.Error("uncommitted changes are visible to other sessions")
	}
	if _, _, err := d.CreateTable(ctx, spec); sqlState(err) != pgerror.DuplicateTable {
		t.Errorf("the same name again: %v, want 42P07", err)
	}
	if _, err := d.Prepare(ctx, true); err != nil {
		t.Fatal(err)
	}
	public := o.cache.Catalog().Relation("s", "t")
	if public == nil || public.ID != made.ID || public.Version != made.Version {
		t.Errorf("public is %+v, want %+v", public, made)
	}
	if e := o.cache.Catalog().Entries.Get(made.OID); e == nil || e.Owner != catalog.BootstrapRole {
		t.Errorf("the catalog entry is %+v", e)
	}
	o.free()
	if other := o.createTable("other", true); other.ID <= made.ID || other.Version <= made.Version {
		t.Errorf("%+v reuses an ID or version of %+v", other, made)
	}
}

// A table that a catalog transaction changes is fenced for other sessions. A rollback restores its previous
// definition.
func TestCatalogTransactionRollback(t *testing.T) { bubble.Test(t, testCatalogTransactionRollback) }

func testCatalogTransactionRollback(t *testing.T) {
	o := startOracle(t)
	ctx := o.ctx()
	was, gone := o.createTable("t", true), o.createTable("gone", true)
	d := o.newCatalogTxn(1)
	if _, err := d.AlterTable(ctx, alter(was)); err != nil {
		t.Fatal(err)
	}
	if err := d.Drop(ctx, catalog.DropRequest{Tables: []catalog.TableRef{refOf(gone)}}); err != nil {
		t.Fatal(err)
	}
	private, _, err := d.CreateTable(ctx, tableSpec("gone", true))
	if err != nil {
		t.Fatal(err)
	}
	if own := d.Own(was.ID); len(own.Columns) != 3 || own.Fenced || own.Version <= was.Version {
		t.Errorf("the transaction sees %+v", own)
	}
	if public := o.cache.Catalog().Tables.Get(was.ID); !public.Fenced || public.Holder != transaction(1) || len(public.Columns) != 2 {
		t.Errorf("other sessions see %+v", public)
	}
	o.partitions.mu.Lock()
	for _, p := range o.partitions.all {
		if now := p.tables[was.ID]; now.Version <= was.Version {
			t.Errorf("partition %d was not notified that the table is fenced", p.id)
		}
	}
	o.partitions.mu.Unlock()
	version := d.Own(was.ID).Version
	d.Rollback()
	o.free()
	for _, before := range []*catalog.Table{was, gone} {
		now := o.cache.Catalog().Tables.Get(before.ID)
		if now == nil || now.Fenced || !now.Holder.IsZero() || len(now.Columns) != 2 || now.Name != before.Name {
			t.Errorf("after the rollback the table is %+v", now)
		}
	}
	if now := o.cache.Catalog().Tables.Get(was.ID); now.Version <= version {
		t.Errorf("version %d is not above %d, which partitions may have", now.Version, version)
	}
	if !o.partitions.dropped(private.ID) {
		t.Error("a partition may keep a table that was never committed")
	}
}

// Rolling back to a savepoint gives the restored descriptor a new version, and keeps the changes from before the
// savepoint.
func TestCatalogTransactionRollbackToSavepoint(t *testing.T) {
	bubble.Test(t, testCatalogTransactionRollbackToSavepoint)
}

func testCatalogTransactionRollbackToSavepoint(t *testing.T) {
	o := startOracle(t)
	ctx := o.ctx()
	d := o.newCatalogTxn(1)
	made, _, err := d.CreateTable(ctx, tableSpec("t", true))
	if err != nil {
		t.Fatal(err)
	}
	marks := []int{d.Mark()}
	for range 3 {
		if _, err := d.AlterTable(ctx, alter(d.Own(made.ID))); err != nil {
			t.Fatal(err)
		}
		marks = append(marks, d.Mark())
	}
	if _, _, err := d.CreateTable(ctx, tableSpec("u", true)); err != nil {
		t.Fatal(err)
	}
	last := d.Own(made.ID).Version
	for i := 2; i >= 0; i-- {
		mark := d.Undo(marks[i])
		now := d.Catalog().Tables.Get(made.ID)
		if len(now.Columns) != 2+i || now.Version <= last || d.Catalog().Relation("public", "u") != nil {
			t.Errorf("rolled back to %d: %+v, after version %d", i, now, last)
		}
		last = now.Version
		if again := d.Undo(mark); again != mark || d.Catalog().Tables.Get(made.ID).Version != last {
			t.Error("rolling back twice yields a different table")
		}
	}
	if _, err := d.Prepare(ctx, true); err != nil {
		t.Fatal(err)
	}
	if public := o.cache.Catalog().Tables.Get(made.ID); public.Version != last || len(public.Columns) != 2 {
		t.Errorf("published is %+v", public)
	}
}

// A catalog transaction is rebased onto concurrent catalog changes. It fails if both have changed the same object.
func TestCatalogTransactionRebase(t *testing.T) { bubble.Test(t, testCatalogTransactionRebase) }

func testCatalogTransactionRebase(t *testing.T) {
	o := startOracle(t)
	ctx := o.ctx()
	d := o.newCatalogTxn(1)
	made, _, err := d.CreateTable(ctx, tableSpec("t", true))
	if err != nil {
		t.Fatal(err)
	}
	other := o.createTable("u", true)
	if snap := d.Catalog(); snap.Tables.Get(other.ID) == nil || snap.Tables.Get(made.ID) == nil || snap.Tables.Get(made.ID).Version != made.Version {
		t.Error("the catalog transaction does not show the current state of both tables")
	}
	entry := *d.Catalog().Entry(other.OID, catalog.TableClass)
	entry.Owner = 4
	if err := d.ChangeEntries(ctx, catalog.EntryChange{Set: []catalog.Entry{entry}}); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("an owner that does not exist: %v", err)
	}
	entry.Owner, entry.Comments = catalog.BootstrapRole, []catalog.Comment{{Text: "first"}}
	if err := d.ChangeEntries(ctx, catalog.EntryChange{Set: []catalog.Entry{entry}}); err != nil {
		t.Fatal(err)
	}
	entry.Comments = []catalog.Comment{{Text: "second"}}
	if err := o.cache.ChangeEntries(ctx, catalog.EntryChange{Set: []catalog.Entry{entry}}); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Prepare(ctx, true); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("both transactions changed the same comment: %v, want 40001", err)
	}
}

// A catalog transaction that needs a name or table held by another one waits until that one ends.
func TestCatalogTransactionsWaitForEachOther(t *testing.T) {
	bubble.Test(t, testCatalogTransactionsWaitForEachOther)
}

func testCatalogTransactionsWaitForEachOther(t *testing.T) {
	o := startOracle(t)
	table := o.createTable("t", true)
	first, second := o.newCatalogTxn(1), o.newCatalogTxn(2)
	if _, _, err := first.CreateTable(o.ctx(), tableSpec("new", true)); err != nil {
		t.Fatal(err)
	}
	if err := first.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(table)}}); err != nil {
		t.Fatal(err)
	}
	short, cancel := context.WithTimeout(o.ctx(), 50*time.Millisecond)
	defer cancel()
	if _, _, err := second.CreateTable(short, tableSpec("new", true)); err == nil {
		t.Error("two transactions used the same name")
	}
	ended := make(chan error, 2)
	go func() {
		_, _, err := second.CreateTable(o.ctx(), tableSpec("new", true))
		ended <- err
	}()
	go func() {
		_, _, err := o.cache.CreateTable(o.ctx(), tableSpec("t", true))
		ended <- err
	}()
	select {
	case err := <-ended:
		t.Fatalf("the transaction did not wait: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	if _, err := first.Prepare(o.ctx(), true); err != nil {
		t.Fatal(err)
	}
	errs := map[string]bool{sqlState(<-ended): true, sqlState(<-ended): true}
	if !errs[""] || !errs[pgerror.DuplicateTable] {
		t.Errorf("got %v, want 42P07 for the name in use, and success for the free name", errs)
	}
}

// If a node fails, the oracle publishes its catalog transaction if the transaction committed, and aborts it
// otherwise. Until the outcome is known, no node gets a catalog that may be stale.
func TestCatalogTransactionOfFailedNode(t *testing.T) {
	for name, committed := range map[string]bool{"committed": true, "not committed": false} {
		bubble.Run(t, name, func(t *testing.T) {
			o := startOracle(t)
			table := o.createTable("t", true)
			d := o.newCatalogTxn(1)
			if _, err := d.AlterTable(o.ctx(), alter(table)); err != nil {
				t.Fatal(err)
			}
			decision, err := d.Prepare(o.ctx(), false)
			if err != nil {
				t.Fatal(err)
			}
			o.partitions.mu.Lock()
			o.partitions.decisions = decision.ID
			o.partitions.mu.Unlock()
			if committed {
				id, row := catalog.Decision(decision.ID, true)
				o.partitions.put(o.cache.Catalog().Home(decision, id).Partition, id, string(row), 0)
			}
			short, cancel := context.WithTimeout(o.ctx(), 50*time.Millisecond)
			defer cancel()
			if err := o.cache.Refresh(short); err == nil {
				t.Error("the catalog was served while the transaction was in doubt")
			}
			d.Abandon()
			o.changeLeader() // the new leader has had no contact with any node
			o.service.txnLiveness.recordContact(transaction(9))
			o.free()
			if now := o.cache.Catalog().Tables.Get(table.ID); now.Fenced || (len(now.Columns) == 3) != committed {
				t.Errorf("the table is %+v", now)
			}
			if !o.partitions.dropped(decision.ID) {
				t.Error("a partition has kept the decision")
			}
			if _, err := o.partitions.Execute(o.ctx(), 1, &command.InstallTable{Table: decision}); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// Until all nodes accept pieces, a catalog transaction that is too large for one log entry is rejected as a whole, without affecting
// other sessions.
func TestCatalogTransactionSizeLimit(t *testing.T) { bubble.Test(t, testCatalogTransactionSizeLimit) }

func testCatalogTransactionSizeLimit(t *testing.T) {
	o := startOracleOfVersion(t, format.LargeCatalogs.Version()-1)
	ctx := o.ctx()
	const tables = 8
	make := func(d *CatalogTxn, count int) {
		for i := range count {
			spec := tableSpec(fmt.Sprint("t", i), true)
			for c := range 1000 {
				spec.Table.Columns = append(spec.Table.Columns, catalog.Column{Name: fmt.Sprintf("%s%d", strings.Repeat("c", 100), c), Type: datum.Text})
			}
			if _, _, err := d.CreateTable(ctx, spec); err != nil {
				t.Fatal(err)
			}
		}
	}
	d := o.newCatalogTxn(1)
	make(d, tables)
	if _, err := d.Prepare(ctx, true); sqlState(err) != pgerror.ProgramLimitExceeded {
		t.Fatalf("%d large tables: %v, want 54000", tables, err)
	}
	d.Rollback()
	o.free()
	if n := o.cache.Catalog().Tables.Len(); n != 0 {
		t.Errorf("%d tables are left", n)
	}
	d = o.newCatalogTxn(2)
	make(d, 2)
	if _, err := d.Prepare(ctx, true); err != nil {
		t.Errorf("two large tables: %v", err)
	}
}

// Each step of a catalog transaction retains a descriptor. The memory estimate must use the in-memory size of its
// columns, which exceeds their encoded size.
func TestCatalogTransactionMemoryIncludesColumns(t *testing.T) {
	bubble.Test(t, testCatalogTransactionMemoryIncludesColumns)
}

func testCatalogTransactionMemoryIncludesColumns(t *testing.T) {
	o := startOracle(t)
	d, spec := o.newCatalogTxn(1), tableSpec("t", true)
	for c := range 1000 {
		spec.Table.Columns = append(spec.Table.Columns, catalog.Column{Name: fmt.Sprint("c", c), Type: datum.Text})
	}
	if _, _, err := d.CreateTable(o.ctx(), spec); err != nil || d.Bytes() < 1000*int64(unsafe.Sizeof(catalog.Column{})) {
		t.Errorf("%d bytes, %v", d.Bytes(), err)
	}
}

func groupedSpec(name string) catalog.TableSpec {
	spec := tableSpec(name, false)
	spec.Table.Columns[1].NotNull = true
	spec.Table.PrimaryKey = []int{0, 1}
	spec.Table.Placement.Columns, spec.Table.Placement.Group = []int{0}, catalog.PlacementGroup{Name: "rooms", Columns: 1}
	return spec
}

// A catalog transaction can create tables with placement groups, and assign locations to the placement groups,
// before the tables are published.
func TestCatalogTransactionWithPlacementGroups(t *testing.T) {
	bubble.Test(t, testCatalogTransactionWithPlacementGroups)
}

func testCatalogTransactionWithPlacementGroups(t *testing.T) {
	o := startOracle(t)
	ctx := o.ctx()
	first, second := o.newCatalogTxn(1), o.newCatalogTxn(2)
	room, _, err := first.CreateTable(ctx, groupedSpec("room"))
	if err != nil {
		t.Fatal(err)
	}
	post, _, err := first.CreateTable(ctx, groupedSpec("post"))
	if err != nil || !post.Grouped() || post.Placement.Group != room.Placement.Group {
		t.Fatalf("%+v and %+v do not share their placement groups: %v", room.Placement, post.Placement, err)
	}
	if _, _, err := second.CreateTable(ctx, groupedSpec("late")); err != nil {
		t.Fatal(err)
	}
	if _, err := first.Prepare(ctx, false); err != nil {
		t.Fatal(err)
	}
	ids := make([]object.ID, 3) // two rows of one placement group, and one of another
	for i, of := range []*catalog.Table{room, post, post} {
		key, _ := datum.AppendKey(nil, datum.NewInt(int64(i/2)), datum.Int8)
		key, _ = datum.AppendKey(key, datum.NewText("x"), datum.Text)
		ids[i] = object.NewID(of.ID, key)
	}
	places, err := o.cache.Assign(ctx, []catalog.LocationAssignment{{ID: ids[0], Partition: 2}, {ID: ids[1], Partition: 3}, {ID: ids[2], Partition: 4}})
	if err != nil || places[0].Partition != 2 || places[1] != places[0] || places[2].Partition != 4 {
		t.Fatalf("rows of two placement groups are at %v: %v", places, err)
	}
	first.Commit(ctx, 0)
	for i, l := range places {
		if found, err := o.cache.Confirm(ctx, ids[i:i+1]); err != nil || found[0].Location != l {
			t.Errorf("afterwards %v is at %v, want %v: %v", ids[i], found, l, err)
		}
	}
	if o.cache.catalogTxns.groupedTables.Load() == nil {
		t.Error("the other transaction's placement groups were lost")
	}
	if _, err := second.Prepare(ctx, true); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("both transactions created the placement groups: %v, want 40001", err)
	}
	second.Rollback()
	if o.cache.catalogTxns.groupedTables.Load() != nil {
		t.Error("placement groups of finished transactions were retained")
	}
}

// If a transaction alters and then drops a table, its reads of the table are validated with the last descriptor
// that the partitions received. This also holds after the catalog transaction is rebased onto a newer catalog.
func TestCatalogTransactionRemembersDroppedTables(t *testing.T) {
	bubble.Test(t, testCatalogTransactionRemembersDroppedTables)
}

func testCatalogTransactionRemembersDroppedTables(t *testing.T) {
	o := startOracle(t)
	ctx := o.ctx()
	gone, other := o.createTable("t", true), o.createTable("other", true)
	d := o.newCatalogTxn(1)
	altered, err := d.AlterTable(ctx, alter(gone))
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Drop(ctx, catalog.DropRequest{Tables: []catalog.TableRef{refOf(altered)}}); err != nil {
		t.Fatal(err)
	}
	next := *other
	next.Name = "another"
	if _, err := d.AlterTable(ctx, catalog.TableChange{Base: refOf(other), Table: &next}); err != nil {
		t.Fatal(err)
	}
	if now := d.Own(gone.ID).Version; now != altered.Version {
		t.Errorf("version %d became %d", altered.Version, now)
	}
}

// Publishing a catalog transaction must not undo changes that other sessions made while it was being prepared.
func TestCatalogTransactionKeepsConcurrentChanges(t *testing.T) {
	bubble.Test(t, testCatalogTransactionKeepsConcurrentChanges)
}

func testCatalogTransactionKeepsConcurrentChanges(t *testing.T) {
	o := startOracle(t)
	ctx := o.ctx()
	change := func(name string) {
		if err := o.cache.ChangeSchema(ctx, catalog.SchemaChange{Schema: catalog.Schema{Name: name}}); err != nil {
			t.Error(err)
		}
	}
	d := o.newCatalogTxn(1)
	if _, _, err := d.CreateTable(ctx, groupedSpec("room")); err != nil {
		t.Fatal(err)
	}
	change("before")
	o.cache.catalogTxns.mu.Lock() // blocks the catalog transaction when it is rebased
	prepared := make(chan error, 1)
	go func() {
		_, err := d.Prepare(ctx, true)
		prepared <- err
	}()
	change("meanwhile")
	o.cache.catalogTxns.mu.Unlock()
	if err := <-prepared; err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"before", "meanwhile"} {
		if o.group.machine.Snapshot().Schema(name) == nil {
			t.Errorf("schema %s is gone", name)
		}
	}
}

// A partition delays the drop of a table while it installs a large transaction, and snapshots must not wait for that.
func TestAwaitInstalledIgnoresDrops(t *testing.T) { bubble.Test(t, testAwaitInstalledIgnoresDrops) }

func testAwaitInstalledIgnoresDrops(t *testing.T) {
	o := startOracle(t)
	old, _, err := o.cache.CreateTable(o.ctx(), tableSpec("old", true))
	if err != nil {
		t.Fatal(err)
	}
	d := o.newCatalogTxn(1)
	if err := d.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(old)}}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := d.CreateTable(o.ctx(), tableSpec("new", true)); err != nil {
		t.Fatal(err)
	}
	o.partitions.mu.Lock()
	o.partitions.before = func(_ object.PartitionID, body command.Body) error {
		if _, drops := body.(*command.DropTable); drops {
			return errors.New("the table is locked")
		}
		return nil
	}
	o.partitions.mu.Unlock()
	if _, err := d.Prepare(o.ctx(), true); err != nil {
		t.Fatal(err)
	}
	if err := o.service.awaitDescriptors(o.ctx(), nil); err != nil {
		t.Errorf("waiting for the descriptors: %v", err)
	}
	if len(o.group.machine.InstallingJobs()) == 0 {
		t.Error("the job has ended, although no partition has dropped the table")
	}
}

// A catalog transaction's tables are published before the partitions have installed them. A node can wait for the
// installation, and does so once per catalog version.
func TestAwaitInstalled(t *testing.T) { bubble.Test(t, testAwaitInstalled) }

func testAwaitInstalled(t *testing.T) {
	o := startOracle(t)
	d := o.newCatalogTxn(1)
	made, _, err := d.CreateTable(o.ctx(), tableSpec("t", true))
	if err != nil {
		t.Fatal(err)
	}
	var reachable atomic.Bool
	o.partitions.mu.Lock()
	o.partitions.before = func(p object.PartitionID, _ command.Body) error {
		if p == 2 && !reachable.Load() {
			return errors.New("no answer")
		}
		return nil
	}
	o.partitions.mu.Unlock()
	if _, err := d.Prepare(o.ctx(), true); err != nil {
		t.Fatal(err)
	}
	short, cancel := context.WithTimeout(o.ctx(), 20*time.Millisecond)
	defer cancel()
	if o.cache.AwaitInstalled(short); o.cache.installed.Load() >= o.cache.Catalog().Version {
		t.Fatal("did not wait for partition 2")
	}
	reachable.Store(true)
	o.cache.AwaitInstalled(o.ctx())
	if o.cache.installed.Load() != o.cache.Catalog().Version {
		t.Error("the node would query the oracle again")
	}
	poll.Until(t, "nothing is left to wait for", func() bool { return len(o.group.machine.InstallingJobs()) == 0 })
	o.partitions.mu.Lock()
	defer o.partitions.mu.Unlock()
	if o.partitions.all[2].tables[made.ID] == nil {
		t.Error("partition 2 does not have the table")
	}
}
