package oracle

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/oracle/state"
)

// CatalogTxn holds the uncommitted catalog changes of one transaction. Other transactions do not see the changes
// until they are committed. A CatalogTxn is used by one goroutine and ends with Commit, Rollback or Abandon.
//
// The changes are a list of steps on top of the node's latest catalog, and are replayed when that catalog changes.
// Each step is an oracle log command applied to an in-memory state, so it follows the oracle's own rules. DESIGN.md
// describes the commit protocol.
type CatalogTxn struct {
	c    *Cache
	id   object.TransactionID
	role object.RoleID // the role that runs the transaction

	steps []catalogTxnStep
	// published is the committed catalog that the steps are based on. snapshot is that catalog with the steps
	// applied.
	published, snapshot *catalog.Snapshot
	merged              bool // snapshot has changes of other transactions that the steps were not replayed on
	// failed is set if the transaction can no longer commit, for example after a conflicting catalog change.
	failed   error
	database object.OID // see SetDatabase

	claimed       atomic.Bool // the oracle has recorded a claim for this transaction
	expired       atomic.Bool // the oracle has aborted the transaction after a timeout
	names         map[catalog.QualifiedName]bool
	createdTables map[object.TableID]bool // ids of all new tables, placement groups and grouped index tables, even if dropped since
	// ownTables has the latest descriptors of the tables that this transaction holds exclusively.
	ownTables map[object.TableID]*catalog.Table
	// next and end delimit the OIDs and versions that the transaction has claimed but not used yet. The changes
	// field counts the table changes that the steps have made. One unused version is kept in reserve for each table
	// change, because Undo may have to give the table a new version.
	next, end state.IDCounters
	changes   int
	bytes     int64

	sequences map[object.OID]catalog.SequencePosition // see ownSequence
	continued []continuedSequence
	decision  object.TableID
	fences    []*catalog.Table         // see TakeFences
	pieces    []*state.PreparedChanges // the pieces that the oracle has from the last attempt to prepare
}

// BeginCatalogTxn starts a catalog transaction for the given transaction and role. It does not contact the oracle.
func (c *Cache) BeginCatalogTxn(id object.TransactionID, role object.RoleID) *CatalogTxn {
	return &CatalogTxn{
		c: c, id: id, role: role, names: make(map[catalog.QualifiedName]bool),
		createdTables: make(map[object.TableID]bool), ownTables: make(map[object.TableID]*catalog.Table),
	}
}

// Catalog returns the node's latest catalog with the transaction's changes applied.
func (d *CatalogTxn) Catalog() *catalog.Snapshot {
	if public := d.c.Catalog(); public != d.published && !d.merge(public) {
		d.rebase(public)
	}
	return d.snapshot
}

// Own returns the latest descriptor of a table that the transaction holds exclusively, and nil for any other table.
func (d *CatalogTxn) Own(id object.TableID) *catalog.Table {
	d.Catalog()
	return d.ownTables[id]
}

// Bytes returns the approximate memory used by the changes. The caller must limit it.
func (d *CatalogTxn) Bytes() int64 { return d.bytes }

// stepBytes is the approximate memory used by a step, excluding its command.
const stepBytes = 4 << 10

// Changed reports whether the transaction has catalog changes to commit.
func (d *CatalogTxn) Changed() bool { return len(d.steps) > 0 }

// Failed returns the error that prevents the transaction from committing, or nil.
func (d *CatalogTxn) Failed() error {
	_, err := d.current()
	return err
}

// current returns the result of Catalog together with any error that prevents a commit. Callers must keep using the
// returned snapshot instead of calling Catalog again, which may return a newer one. An operation that mixed the two
// snapshots would undo the changes that other transactions committed in between.
func (d *CatalogTxn) current() (*catalog.Snapshot, error) {
	now := d.Catalog()
	if d.expired.Load() {
		d.fail(state.ErrCatalogTxnExpired())
	}
	return now, d.failed
}

// unfenced returns a copy of t that has the version of held and is not fenced.
func unfenced(t, held *catalog.Table) *catalog.Table {
	open := *t
	open.Version, open.Compatible, open.Fenced, open.Holder = held.Version, held.Compatible, false, object.TransactionID{}
	return &open
}

// rebase replays the steps on top of a different published catalog.
func (d *CatalogTxn) rebase(public *catalog.Snapshot) {
	next := d.unfenceHeldTables(public)
	for i := range d.steps {
		made, answer, _, err := d.steps[i].apply(next)
		if err == nil && answer.Request.Err != nil {
			err = answer.Request.Err
		}
		if err != nil || answer.Busy {
			d.fail(errConcurrentSchemaChange())
			break
		}
		for t, now := range persistent.Diff(next.Tables, made.Tables) {
			if now == nil && d.ownTables[t.ID] != nil { // keep a dropped table's descriptor to validate reads of it
				d.ownTables[t.ID] = t
			}
		}
		next = made
	}
	if d.published != nil && d.conflictsWithTypeChange(public, next) {
		d.fail(errConcurrentSchemaChange())
	}
	d.published, d.merged = public, false
	d.setSnapshot(next)
}

func errConcurrentSchemaChange() error {
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent schema change").
		WithDetail("The transaction did not take effect.")
}

func (d *CatalogTxn) fail(err error) {
	if d.failed == nil {
		d.failed = err
	}
}

// unfenceHeldTables returns a view of the catalog in which the tables held by this transaction are not fenced.
func (d *CatalogTxn) unfenceHeldTables(public *catalog.Snapshot) *catalog.Snapshot {
	for id := range d.ownTables {
		if t := public.Tables.Get(id); t != nil && (!t.Fenced || t.Holder != d.id) {
			d.fail(state.ErrCatalogTxnExpired())
		}
	}
	next := *public
	for t := range public.FencedTables.Values() {
		if t.Holder == d.id {
			d.ownTables[t.ID] = unfenced(t, t)
			next.PutTableVersion(d.ownTables[t.ID])
		}
	}
	if next.Tables == public.Tables {
		return public
	}
	return &next
}

func (d *CatalogTxn) setSnapshot(next *catalog.Snapshot) {
	before := cmp.Or(d.snapshot, d.published)
	d.snapshot = next
	for _, t := range persistent.Diff(before.Tables, next.Tables) {
		if t == nil || d.ownTables[t.ID] == nil {
			continue
		}
		was := d.ownTables[t.ID]
		d.ownTables[t.ID] = t
		if !t.Grouped() {
			continue
		}
		if was.Grouped() && was.Placement.Group != t.Placement.Group {
			d.fail(pgerror.New(pgerror.SerializationFailure, "placement groups of table \"%s\" were created or dropped by a concurrent transaction", t.Name).
				WithDetail("The transaction did not take effect."))
		}
		d.c.catalogTxns.addGroupedTable(t)
		for _, entries := range t.EntryTablesInGroups() {
			if d.published.GroupedEntries.Get(entries.ID) == nil && !d.createdTables[entries.ID] {
				d.createdTables[entries.ID] = true
				d.c.catalogTxns.addGroupedTable(entries)
			}
		}
	}
}

// change applies a schema change within the transaction. It waits for tables and names that other transactions
// hold.
func (d *CatalogTxn) change(ctx context.Context, m *state.SchemaRequest) (*state.RequestRecord, error) {
	c, err := m.Command()
	if err != nil {
		return nil, err
	}
	for {
		now, err := d.current()
		if err != nil {
			return nil, err
		}
		s := catalogTxnStep{command: c, from: d.next}
		if s.from == (state.IDCounters{}) { // dry run with placeholder ids, to learn what to claim
			s.from = state.IDCounters{OID: 1 << 31, Clock: now.Version}
		}
		next, answer, to, err := s.apply(now)
		switch {
		case err != nil:
			return nil, err
		case answer.Busy:
			if err := d.waitForCatalogChange(ctx); err != nil {
				return nil, err
			}
			continue
		case answer.Request.Err != nil:
			return nil, answer.Request.Err
		}
		want, changed := d.requiredClaims(now, next)
		if to.OID > d.end.OID { // otherwise the transaction keeps its range
			want.OIDs = uint32(to.OID-s.from.OID) + spareOIDs*d.spareFactor()
		}
		short := want.OIDs > 0 || to.Clock+uint64(d.changes+len(changed)) > d.end.Clock
		if short || len(want.Tables)+len(want.Names) > 0 || d.predatesPlacementGroups(next, changed) {
			want.Versions = to.Clock - s.from.Clock + uint64(d.changes+len(changed)) + spareVersions*uint64(d.spareFactor())
			if err := d.claim(ctx, want); err != nil {
				return nil, err
			}
		} else if want.Tables = d.tightenFences(now, next); len(want.Tables) == 0 {
			s.versions, s.items = changed, newItemChange(m, now)
			d.addStep(s, next, to)
			return &answer.Request, nil
		}
		retarget(m, want.Tables, d.Catalog())
		if c, err = m.Command(); err != nil {
			return nil, err
		}
	}
}

// predatesPlacementGroups reports whether a step would add a table to placement groups that are not static, with an older version
// than their descriptor. The transaction must then reserve newer versions. Nodes rely on a table being newer than the locations
// that they cached while its placement groups were static (see routing.Tracker.MayLackEntry).
func (d *CatalogTxn) predatesPlacementGroups(next *catalog.Snapshot, changed map[object.TableID]object.SchemaVersion) bool {
	for id, version := range changed {
		groups := d.published.Groups.Get(next.Tables.Get(id).Placement.Group.ID)
		if groups != nil && !groups.Placement.Static && version < groups.Version && d.published.Tables.Get(id) == nil {
			return true
		}
	}
	return false
}

// A claim requests this many extra OIDs and versions for later steps.
const (
	spareOIDs      = 8
	spareVersions  = 64
	maxSpareFactor = 64
)

// spareFactor lets a long transaction claim more at a time. The oracle must drop every claimed OID if the transaction is orphaned, so
// the spare ones stay in proportion to its size.
func (d *CatalogTxn) spareFactor() uint32 {
	return uint32(min(1+len(d.steps)/spareOIDs, maxSpareFactor))
}

// addStep appends the step s to the transaction. The next argument is the transaction's catalog after the step, and
// the to argument holds the OID and version counters after the step.
func (d *CatalogTxn) addStep(s catalogTxnStep, next *catalog.Snapshot, to state.IDCounters) {
	d.steps, d.next = append(d.steps, s), to
	d.changes += len(s.versions)
	d.bytes += stepBytes + int64(len(state.EncodeCommand(s.command)))
	for id := range s.versions {
		d.bytes += int64(len(next.Tables.Get(id).Columns)) * int64(unsafe.Sizeof(catalog.Column{})) // columns are much larger in memory than encoded
		if d.published.Tables.Get(id) == nil && d.ownTables[id] == nil {
			d.createdTables[id] = true
			d.ownTables[id] = next.Tables.Get(id)
			if g := next.Tables.Get(id).Placement.Group.ID; g != 0 && d.published.Groups.Get(g) == nil {
				d.createdTables[g] = true
			}
		}
	}
	d.setSnapshot(next)
}

// requiredClaims returns the tables and names that a step uses and that the transaction has not claimed yet.
// changed maps each table that the step changes to its new version.
func (d *CatalogTxn) requiredClaims(now, next *catalog.Snapshot) (want state.ClaimRequest, changed map[object.TableID]object.SchemaVersion) {
	changed = make(map[object.TableID]object.SchemaVersion)
	want.Keeps = make(map[object.TableID]catalog.Access)
	hold := func(t *catalog.Table) {
		if d.ownTables[t.ID] != nil {
			return
		}
		want.Tables = append(want.Tables, catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name})
		if keeps := accessIn(next, t); keeps != catalog.NoAccess {
			want.Keeps[t.ID] = keeps
		}
	}
	name := func(n catalog.QualifiedName) {
		// No other transaction can use a name in a schema that this one has created.
		isPrivate := next.SchemaByID(n.Schema) != nil && d.published.SchemaByID(n.Schema) == nil
		if !d.names[n] && !isPrivate {
			want.Names = append(want.Names, n)
		}
	}
	for old, t := range persistent.Diff(now.Tables, next.Tables) {
		if t == nil {
			hold(old)
			continue
		}
		if old != nil && old.Version == t.Version {
			continue
		}
		changed[t.ID] = t.Version
		if old != nil {
			hold(old)
		}
		if now.TablesByName.Get(t.FullName()) == nil {
			name(t.FullName())
		}
	}
	schemas, _ := catalog.DiffSchemas(now.Schemas, next.Schemas)
	for i := range schemas {
		if n := schemas[i].FullName(); now.Schemas.Named(n) == nil {
			name(n)
		}
	}
	for old, d := range persistent.Diff(now.Definitions, next.Definitions) {
		if d != nil && (old == nil || old.FullName() != d.FullName()) {
			name(d.FullName())
		}
	}
	return want, changed
}

// claim asks the oracle to reserve tables, names, OIDs and versions for the transaction.
//
// It splits a large claim into several requests. Each reserves the versions again, because the versions that the transaction
// uses must be newer than the fences of its tables, even if a later request fails.
func (d *CatalogTxn) claim(ctx context.Context, want state.ClaimRequest) error {
	limit := inject.Shrink(inject.CatalogPieces, claimItems, 2)
	for len(want.Tables)+len(want.Names) > limit {
		tables := min(len(want.Tables), limit)
		some := state.ClaimRequest{Tables: want.Tables[:tables], Names: want.Names[:limit-tables], Versions: want.Versions, Keeps: want.Keeps}
		want.Tables, want.Names = want.Tables[tables:], want.Names[limit-tables:]
		if err := d.sendClaim(ctx, some); err != nil {
			return err
		}
	}
	return d.sendClaim(ctx, want)
}

// claimItems limits the tables and names in one request.
const claimItems = 1024

func (d *CatalogTxn) sendClaim(ctx context.Context, want state.ClaimRequest) error {
	want.Txn, want.Role, want.First = d.id, d.role, !d.claimed.Load()
	allKeeps := want.Keeps
	want.Keeps = make(map[object.TableID]catalog.Access)
	for _, ref := range want.Tables {
		if keeps, ok := allKeeps[ref.ID]; ok {
			want.Keeps[ref.ID] = keeps
		}
	}
	d.c.catalogTxns.register(d)
	reply, err := d.c.client.schema(ctx, &state.SchemaRequest{Claim: &want})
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
	d.next.Clock = reply.Reserved.Clock
	d.end.Clock = d.next.Clock + want.Versions
	if want.OIDs > 0 || want.First {
		d.next.OID = reply.Reserved.OID
		d.end.OID = d.next.OID + object.OID(want.OIDs)
	}
	return nil
}

// waitForCatalogChange waits briefly for a change that blocks a step to finish, and then refreshes the catalog.
func (d *CatalogTxn) waitForCatalogChange(ctx context.Context) error {
	select {
	case <-d.c.Changed():
	case <-time.After(maxCallBackoff):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return d.c.Refresh(ctx)
}

// retarget updates the table versions in a request after a claim, because claiming a table gives it a new version.
func retarget(m *state.SchemaRequest, held []catalog.TableRef, now *catalog.Snapshot) {
	isHeld := make(map[catalog.TableRef]bool, len(held))
	for _, ref := range held {
		isHeld[ref] = true
	}
	follow := func(ref catalog.TableRef) catalog.TableRef {
		if t := now.Tables.Get(ref.ID); t != nil && isHeld[ref] {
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
func (d *CatalogTxn) Mark() int { return len(d.steps) }

// Undo rolls back the changes made since the savepoint mark. It returns a new mark, which the caller must use for
// that savepoint from now on. Claimed tables and names stay claimed.
//
// Partitions may have seen the rolled-back descriptors. Each affected table that still exists therefore gets a new
// version, which supersedes them.
func (d *CatalogTxn) Undo(mark int) int {
	undone := d.steps[mark:]
	d.steps = slices.Clip(d.steps[:mark])
	if len(undone) == 0 {
		return mark
	}
	versions := make(map[object.TableID]object.SchemaVersion) // 0 means that the table needs a new version
	for _, s := range undone {
		for id, version := range s.versions {
			if now, known := versions[id]; s.command != nil || s.keeps != nil {
				versions[id] = 0
			} else if !known || now != 0 {
				versions[id] = version
			}
		}
	}
	d.rebase(d.published)
	for id, version := range versions {
		switch {
		case d.snapshot.Tables.Get(id) == nil:
			delete(versions, id)
		case version == 0:
			d.next.Clock++
			versions[id] = object.SchemaVersion(d.next.Clock)
		}
	}
	if len(versions) == 0 {
		return mark
	}
	s := catalogTxnStep{versions: versions}
	d.steps = append(d.steps, s)
	d.setSnapshot(s.applyVersions(d.snapshot))
	return len(d.steps)
}
