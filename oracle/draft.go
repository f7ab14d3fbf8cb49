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

// Draft is the catalog as a transaction has changed it. Nobody else sees the changes until they are
// committed. It belongs to one goroutine, and ends with Commit, Rollback or Abandon.
//
// Its changes are steps over the node's newest catalog, and are made anew when that has changed. The
// rules are the oracle's own: a step is a command of its log that is applied to a state in memory.
// DESIGN.md says how it is committed.
type Draft struct {
	c    *Cache
	id   object.TransactionID
	role object.RoleID // whose transaction it is

	steps []step
	// public is the catalog that the steps were made over, and snapshot the one with them.
	public, snapshot *catalog.Snapshot
	// failed is why the steps cannot be made any more: others have changed what they change.
	failed error

	claimed atomic.Bool // the oracle knows of the draft
	lost    atomic.Bool // it has given it up
	names   map[catalog.Name]bool
	made    []object.TableID // all tables, groups, and tables of index entries in groups, that are, or were, in no other catalog
	// own are the newest descriptors of tables that nobody else can use.
	own map[object.TableID]*catalog.Table
	// next and end are the numbers that the next step gives out. changes counts tables that steps
	// have changed: as many versions are left for Undo.
	next, end numbers
	changes   int
	bytes     int64

	sequences map[object.OID]catalog.Position // see ownSequence
	decision  object.TableID
}

// Draft begins the schema changes of a transaction of a role. Nothing is sent by it.
func (c *Cache) Draft(id object.TransactionID, role object.RoleID) *Draft {
	return &Draft{c: c, id: id, role: role, names: make(map[catalog.Name]bool), own: make(map[object.TableID]*catalog.Table)}
}

// Catalog returns the newest catalog of the node with the draft's changes.
func (d *Draft) Catalog() *catalog.Snapshot {
	if public := d.c.Catalog(); public != d.public {
		d.rebase(public)
	}
	return d.snapshot
}

// Own returns the newest descriptor of a table that the transaction has for itself; nil for any other.
func (d *Draft) Own(id object.TableID) *catalog.Table {
	d.Catalog()
	return d.own[id]
}

// Bytes is about what the changes take in memory.
func (d *Draft) Bytes() int64 { return d.bytes }

const (
	// maxDraftBytes bounds what the changes of a transaction take in memory.
	maxDraftBytes = 64 << 20
	// maxPublishedBytes bounds the descriptions of what a transaction has changed: they are published by one
	// entry of the log, within some ten milliseconds.
	maxPublishedBytes = 1 << 20
)

// stepBytes is about what a step takes beside its command.
const stepBytes = 4 << 10

// Changed reports whether there is something to commit.
func (d *Draft) Changed() bool { return len(d.steps) > 0 }

// Failed is why the draft cannot be committed any more; nil where it can.
func (d *Draft) Failed() error {
	_, err := d.current()
	return err
}

// current is Catalog, where the draft can still be committed. Who looks at the catalog again for that may find
// another one, and what he has made of the first would take back what others have changed since.
func (d *Draft) current() (*catalog.Snapshot, error) {
	now := d.Catalog()
	if d.lost.Load() {
		d.fail(errDraftLost())
	}
	return now, d.failed
}

// rebase makes the steps over another catalog.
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
			if t := next.Tables[id]; t != nil && made.Tables[id] == nil { // what was read of it is yet to be compared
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
	return pgerror.New(pgerror.SerializationFailure, "what the transaction has changed of the schema was changed by another one").
		WithDetail("The transaction did not take effect.")
}

// missesLabels reports whether something could be left with a label that is gone. Who renames one rewrites the tables and domains that he
// knows of: so either others have not known of the draft's, or have made some that the draft has not known of.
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

// held returns the catalog in which tables that the transaction has for itself are not fenced.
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
			d.fail(pgerror.New(pgerror.SerializationFailure, "the groups of table \"%s\" were made, or dropped, by another transaction", t.Name).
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

// change makes a schema change in the draft. It waits for tables and names that others have.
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
			return nil, pgerror.New(pgerror.ProgramLimitExceeded, "a transaction changes too much of the schema").
				WithHint("Commit between the changes.")
		}
		s := step{command: c, from: d.next}
		if s.from == (numbers{}) { // to see what it needs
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

// What a claim asks for beyond what its step needs, for the next ones.
const (
	spareOIDs     = 8
	spareVersions = 64
)

// add makes a step the draft's last one.
func (d *Draft) add(s step, next *catalog.Snapshot, to numbers) {
	d.steps, d.next = append(d.steps, s), to
	d.changes += len(s.versions)
	d.bytes += stepBytes + int64(len(s.command.append(nil)))
	for id := range s.versions {
		d.bytes += int64(len(next.Tables[id].Columns)) * int64(unsafe.Sizeof(catalog.Column{})) // several times their encoding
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

// wants lists what a step changes, or names, that is not the draft's alone yet; changed are the
// tables with their new versions.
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

// claim has the oracle hold tables and names for the draft, and takes new numbers.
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

// pause waits for what is in the way of a step.
func (d *Draft) pause(ctx context.Context) error {
	select {
	case <-d.c.Changed():
	case <-time.After(callRetryMost):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return d.c.Refresh(ctx)
}

// retarget has a change name the versions that tables have since they are held.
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

// Mark is how far the draft has come, for Undo.
func (d *Draft) Mark() int { return len(d.steps) }

// Undo takes back what was changed since a Mark, and returns the Mark that this is from now on.
// What is held stays so. Partitions may know tables as they were; those that are left get a new
// version, so that they hear of how they are.
func (d *Draft) Undo(mark int) int {
	undone := d.steps[mark:]
	d.steps = slices.Clip(d.steps[:mark])
	if len(undone) == 0 {
		return mark
	}
	versions := make(map[object.TableID]object.SchemaVersion) // 0: a new one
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
