package oracle

import (
	"context"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// CatalogTxn holds the uncommitted catalog changes of one transaction. Other transactions do not see the changes
// until they are committed. A CatalogTxn is used by one goroutine and ends with Commit, Rollback or Abandon.
//
// The changes are a list of steps on top of the node's latest catalog, and are replayed when that catalog changes.
// Each step is an oracle log command applied to an in-memory state, so it follows the oracle's own rules. DESIGN.md
// describes the commit protocol.
type Draft struct {
	c    *Cache
	id   object.TransactionID
	role object.RoleID // the role that runs the transaction

	steps []step
	// published is the committed catalog that the steps are based on. snapshot is that catalog with the steps
	// applied.
	public, snapshot *catalog.Snapshot
	// failed is set if the transaction can no longer commit, for example after a conflicting catalog change.
	failed error

	claimed atomic.Bool // the oracle has recorded a claim for this transaction
	lost    atomic.Bool // the oracle has aborted the transaction after a timeout
	names   map[catalog.Name]bool
	made    []object.TableID // ids of all new tables, placement groups and grouped index tables, even if dropped since
	// ownTables has the latest descriptors of the tables that this transaction holds exclusively.
	own map[object.TableID]*catalog.Table
	// next and end delimit the claimed OIDs and versions that later steps may use. changes counts the table changes
	// made by steps; that many versions are kept in reserve for Undo.
	next, end numbers
	changes   int
	bytes     int64

	sequences map[object.OID]catalog.Position // see ownSequence
	decision  object.TableID
}

// BeginCatalogTxn starts a catalog transaction for the given transaction and role. It does not contact the oracle.
func (c *Cache) Draft(id object.TransactionID, role object.RoleID) *Draft {
	return &Draft{c: c, id: id, role: role, names: make(map[catalog.Name]bool), own: make(map[object.TableID]*catalog.Table)}
}

// Catalog returns the node's latest catalog with the transaction's changes applied.
func (d *Draft) Catalog() *catalog.Snapshot {
	if public := d.c.Catalog(); public != d.public {
		d.rebase(public)
	}
	return d.snapshot
}

// Own returns the latest descriptor of a table that the transaction holds exclusively, and nil for any other table.
func (d *Draft) Own(id object.TableID) *catalog.Table {
	d.Catalog()
	return d.own[id]
}

// Bytes returns the approximate memory used by the changes.
func (d *Draft) Bytes() int64 { return d.bytes }

const (
	// maxCatalogTxnBytes limits the memory used by one transaction's catalog changes.
	maxDraftBytes = 64 << 20
	// maxPublishedBytes limits the size of the descriptors that a transaction changes. A single log entry publishes
	// them, and should take no more than tens of milliseconds to apply.
	maxPublishedBytes = 1 << 20
)

// stepBytes is the approximate memory used by a step, excluding its command.
const stepBytes = 4 << 10

// Changed reports whether the transaction has catalog changes to commit.
func (d *Draft) Changed() bool { return len(d.steps) > 0 }

// Failed returns the error that prevents the transaction from committing, or nil.
func (d *Draft) Failed() error {
	_, err := d.current()
	return err
}

// current returns the result of Catalog together with any error that prevents a commit. Callers must keep using the
// returned snapshot. A second call to Catalog may return a newer one, and mixing the two would undo concurrent
// changes.
func (d *Draft) current() (*catalog.Snapshot, error) {
	now := d.Catalog()
	if d.lost.Load() {
		d.fail(errDraftLost())
	}
	return now, d.failed
}

// rebase replays the steps on top of a different published catalog.
func (d *Draft) rebase(public *catalog.Snapshot) {
	next := d.held(public)
	for i := range d.steps {
		made, answer, _, err := d.steps[i].apply(next)
		if err == nil && answer.request.Err != nil {
			err = answer.request.Err
		}
		if err != nil || answer.busy {
			d.fail(errDraftOvertaken())
			break
		}
		for id := range d.own {
			if t := next.Tables[id]; t != nil && made.Tables[id] == nil { // keep a dropped table's descriptor to validate reads of it
				d.own[id] = t
			}
		}
		next = made
	}
	if d.public != nil && d.missesLabels(public, next) {
		d.fail(errDraftOvertaken())
	}
	d.public = public
	d.show(next)
}

func errDraftOvertaken() error {
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent schema change").
		WithDetail("The transaction did not take effect.")
}

// conflictsWithEnumRename reports whether a table or domain could be left with an enum label that no longer exists.
// Renaming a label rewrites only the tables and domains that the renaming transaction can see. There is a conflict
// if a concurrent rename missed this transaction's changes, or if this transaction's rename missed concurrent
// changes.
func (d *Draft) missesLabels(public, next *catalog.Snapshot) bool {
	if public.Relabelled(d.public) {
		return len(d.steps) > 0
	}
	if !next.Relabelled(public) {
		return false
	}
	for id, t := range public.Tables {
		if old := d.public.Tables[id]; t.Holder != d.id && (old == nil || old.Version != t.Version) {
			return true
		}
	}
	for id, x := range public.Definitions {
		if old := d.public.Definitions[id]; x.Domain != nil && (old == nil || old.Version != x.Version) {
			return true
		}
	}
	return false
}

func (d *Draft) fail(err error) {
	if d.failed == nil {
		d.failed = err
	}
}

// unfenceHeldTables returns a view of the catalog in which the tables held by this transaction are not fenced.
func (d *Draft) held(public *catalog.Snapshot) *catalog.Snapshot {
	s := step{versions: make(map[object.TableID]object.SchemaVersion)}
	for id, t := range public.Tables {
		if t.Fenced && t.Holder == d.id {
			s.versions[id] = t.Version
		}
	}
	for id := range d.own {
		if t := public.Tables[id]; t != nil && s.versions[id] == 0 {
			d.fail(errDraftLost())
		}
	}
	if len(s.versions) == 0 {
		return public
	}
	next := s.renumber(public)
	for id := range s.versions {
		t := next.Tables[id]
		t.Fenced, t.Holder = false, object.TransactionID{}
		d.own[id] = t
	}
	return next
}

func (d *Draft) show(next *catalog.Snapshot) {
	d.snapshot = next
	for id, was := range d.own {
		t := next.Tables[id]
		if t == nil {
			continue
		}
		d.own[id] = t
		if !t.Grouped() {
			continue
		}
		if was != nil && was.Grouped() && was.Placement.Group != t.Placement.Group {
			d.fail(pgerror.New(pgerror.SerializationFailure, "placement groups of table \"%s\" were created or dropped by a concurrent transaction", t.Name).
				WithDetail("The transaction did not take effect."))
		}
		d.c.drafts.grouped(t)
		for _, entries := range t.EntryTablesInGroups() {
			if d.public.GroupedEntries[entries.ID] == nil && !slices.Contains(d.made, entries.ID) {
				d.made = append(d.made, entries.ID)
				d.c.drafts.grouped(entries)
			}
		}
	}
}

// change applies a schema change within the transaction. It waits for tables and names that other transactions
// hold.
func (d *Draft) change(ctx context.Context, m *schemaRequest) (*request, error) {
	c, err := m.command()
	if err != nil {
		return nil, err
	}
	for {
		now, err := d.current()
		if err != nil {
			return nil, err
		}
		if d.bytes > maxDraftBytes {
			return nil, pgerror.New(pgerror.ProgramLimitExceeded, "too many schema changes in one transaction").
				WithHint("Split the changes into several transactions.")
		}
		s := step{command: c, from: d.next}
		if s.from == (numbers{}) { // dry run with placeholder ids, to learn what to claim
			s.from = numbers{OID: 1 << 31, Clock: now.Version}
		}
		next, answer, to, err := s.apply(now)
		switch {
		case err != nil:
			return nil, err
		case answer.busy:
			if err := d.pause(ctx); err != nil {
				return nil, err
			}
			continue
		case answer.request.Err != nil:
			return nil, answer.request.Err
		}
		want, changed := d.wants(now, next)
		short := to.OID > d.end.OID || to.Clock+uint64(d.changes+len(changed)) > d.end.Clock
		if short || len(want.Tables)+len(want.Names) > 0 {
			want.OIDs = uint32(to.OID-s.from.OID) + spareOIDs
			want.Versions = to.Clock - s.from.Clock + uint64(d.changes+len(changed)) + spareVersions
			if err := d.claim(ctx, want); err != nil {
				return nil, err
			}
			m.retarget(want.Tables, d.Catalog())
			if c, err = m.command(); err != nil {
				return nil, err
			}
			continue
		}
		s.versions = changed
		d.add(s, next, to)
		return &answer.request, nil
	}
}

// A claim requests this many extra OIDs and versions for later steps.
const (
	spareOIDs     = 8
	spareVersions = 64
)

// addStep appends a step to the transaction and makes next its catalog.
func (d *Draft) add(s step, next *catalog.Snapshot, to numbers) {
	d.steps, d.next = append(d.steps, s), to
	d.changes += len(s.versions)
	d.bytes += stepBytes + int64(len(s.command.append(nil)))
	for id := range s.versions {
		d.bytes += int64(len(next.Tables[id].Columns)) * int64(unsafe.Sizeof(catalog.Column{})) // columns are much larger in memory than encoded
		if d.public.Tables[id] == nil && d.own[id] == nil {
			d.made = append(d.made, id)
			d.own[id] = next.Tables[id]
			if g := next.Tables[id].Placement.Group.ID; g != 0 && d.public.Groups[g] == nil && !slices.Contains(d.made, g) {
				d.made = append(d.made, g)
			}
		}
	}
	d.show(next)
}

// requiredClaims returns the tables and names that a step uses and that the transaction has not claimed yet.
// changed maps each table that the step changes to its new version.
func (d *Draft) wants(now, next *catalog.Snapshot) (want claim, changed map[object.TableID]object.SchemaVersion) {
	want.First = !d.claimed.Load()
	changed = make(map[object.TableID]object.SchemaVersion)
	hold := func(t *catalog.Table) {
		if d.own[t.ID] == nil {
			want.Tables = append(want.Tables, catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name})
		}
	}
	name := func(n catalog.Name) {
		if !d.names[n] {
			want.Names = append(want.Names, n)
		}
	}
	for id, t := range next.Tables {
		old := now.Tables[id]
		if old != nil && old.Version == t.Version {
			continue
		}
		changed[id] = t.Version
		if old != nil {
			hold(old)
		}
		if now.Names[t.FullName()] == nil {
			name(t.FullName())
		}
	}
	for id, t := range now.Tables {
		if next.Tables[id] == nil {
			hold(t)
		}
	}
	for i := range next.Schemas {
		if n := next.Schemas[i].FullName(); !now.HasSchema(n) {
			name(n)
		}
	}
	for id, d := range next.Definitions {
		if old := now.Definitions[id]; old == nil || old.FullName() != d.FullName() {
			name(d.FullName())
		}
	}
	return want, changed
}

// claim asks the oracle to reserve tables, names, OIDs and versions for the transaction.
func (d *Draft) claim(ctx context.Context, want claim) error {
	want.Draft, want.Role = d.id, d.role
	d.c.drafts.enter(d)
	reply, err := d.c.client.schema(ctx, &schemaRequest{Claim: &want})
	if err == nil {
		err = d.c.Refresh(ctx)
	}
	if err != nil {
		return err
	}
	d.claimed.Store(true)
	for _, n := range want.Names {
		d.names[n] = true
	}
	d.next = *reply.Numbers
	d.end = numbers{OID: d.next.OID + object.OID(want.OIDs), Clock: d.next.Clock + want.Versions}
	return nil
}

// waitForCatalogChange waits briefly for a change that blocks a step to finish, and then refreshes the catalog.
func (d *Draft) pause(ctx context.Context) error {
	select {
	case <-d.c.Changed():
	case <-time.After(callRetryMost):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return d.c.Refresh(ctx)
}

// retarget updates the table versions in a request after a claim, because claiming a table gives it a new version.
func (m *schemaRequest) retarget(held []catalog.TableRef, now *catalog.Snapshot) {
	follow := func(ref catalog.TableRef) catalog.TableRef {
		if t := now.Tables[ref.ID]; t != nil && slices.Contains(held, ref) {
			ref.Version = t.Version
		}
		return ref
	}
	all := func(refs []catalog.TableRef) []catalog.TableRef {
		refs = slices.Clone(refs)
		for i := range refs {
			refs[i] = follow(refs[i])
		}
		return refs
	}
	switch {
	case m.Alter != nil:
		m.Alter.Base = follow(m.Alter.Base)
	case m.Drop != nil:
		m.Drop.Tables = all(m.Drop.Tables)
	case m.Truncate != nil:
		m.Truncate.Tables = all(m.Truncate.Tables)
	}
}

// Mark returns a savepoint for Undo.
func (d *Draft) Mark() int { return len(d.steps) }

// Undo rolls back the changes made since mark, and returns the value that identifies the same savepoint from now
// on. Claimed tables and names stay claimed. Partitions may have seen the rolled-back descriptors, so affected
// tables that still exist get a new version to replace them.
func (d *Draft) Undo(mark int) int {
	undone := d.steps[mark:]
	d.steps = slices.Clip(d.steps[:mark])
	if len(undone) == 0 {
		return mark
	}
	versions := make(map[object.TableID]object.SchemaVersion) // 0 means that the table needs a new version
	for _, s := range undone {
		for id, version := range s.versions {
			if now, known := versions[id]; s.command != nil {
				versions[id] = 0
			} else if !known || now != 0 {
				versions[id] = version
			}
		}
	}
	d.rebase(d.public)
	for id, version := range versions {
		switch {
		case d.snapshot.Tables[id] == nil:
			delete(versions, id)
		case version == 0:
			d.next.Clock++
			versions[id] = object.SchemaVersion(d.next.Clock)
		}
	}
	if len(versions) == 0 {
		return mark
	}
	s := step{versions: versions}
	d.steps = append(d.steps, s)
	d.show(s.renumber(d.snapshot))
	return len(d.steps)
}
