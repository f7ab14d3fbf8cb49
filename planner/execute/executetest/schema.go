package executetest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/rowlocks"
	"github.com/ssmr/ssmr/planner/status"
)

// catalogEdit applies a schema change to a copy of the catalog. number allocates a unique id.
type catalogEdit func(s *catalog.Snapshot, number func() uint64) error

// applyEdit applies an edit to a copy of old, allocating ids greater than last. It returns the new snapshot and the
// last id allocated.
func applyEdit(old *catalog.Snapshot, last uint64, make catalogEdit) (*catalog.Snapshot, uint64, error) {
	s := *old
	s.Version = last + 1
	err := make(&s, func() uint64 { last++; return last })
	return &s, max(last, s.Version), err
}

// alter applies a schema change and installs the new descriptors in all partitions.
func (w *FakeCluster) alter(make catalogEdit) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	next, last, err := applyEdit(w.catalog, w.index, make)
	if err == nil {
		w.index = last
		w.publish(next)
	}
	return err
}

// publish makes next the current catalog. The caller must hold mu.
func (w *FakeCluster) publish(next *catalog.Snapshot) {
	before := w.catalog
	if w.catalog = next; !w.lagging {
		w.nodeCatalog = next
	}
	for id := range before.Tables.Keys() {
		for _, entries := range before.Tables.Get(id).EntryTables(next.Tables.Get(id)) {
			w.drop(entries.ID)
		}
		if next.Tables.Get(id) == nil {
			w.seizeRowLocks(id)
			w.drop(id)
		}
	}
	for id, t := range next.Tables.All() {
		if before.Tables.Get(id) == t {
			continue
		}
		w.seizeRowLocks(id)
		for _, p := range w.partitions {
			p.applied++
			p.tables[id] = t
		}
	}
}

// seizeRowLocks revokes all row locks on a table.
func (w *FakeCluster) seizeRowLocks(t object.TableID) {
	r := &rowlocks.Request{Mode: command.ForUpdate, Spans: []command.Span{{Start: object.NewID(t, nil), End: object.NewID(t+1, nil)}}}
	w.locks.Seize(r)
	w.locks.Done(r)
}

// change applies a catalog edit that cannot fail. The caller must hold mu.
func (w *FakeCluster) change(make func(*catalog.Snapshot)) {
	next, last, _ := applyEdit(w.catalog, w.index, func(s *catalog.Snapshot, _ func() uint64) error { make(s); return nil })
	w.index = last
	w.publish(next)
}

// placementVersion is the format version that added followers and reference tables.
const placementVersion = 8

// UsePlacementFormat gives the cluster placementVersion. Tables with static placement then get their placement
// groups, which the fake otherwise ignores. It cannot move them.
func (w *FakeCluster) UsePlacementFormat() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.change(func(s *catalog.Snapshot) { s.Cluster.Version = placementVersion })
}

// CreateTable creates a table and installs it in all partitions.
func (w *FakeCluster) CreateTable(_ context.Context, spec catalog.TableSpec) (t *catalog.Table, created bool, err error) {
	err = w.alter(createTableEdit(spec, &t, &created))
	return t, created, err
}

func createTableEdit(spec catalog.TableSpec, made **catalog.Table, created *bool) catalogEdit {
	return func(s *catalog.Snapshot, number func() uint64) error {
		if old := s.TablesByName.Get(spec.Table.FullName()); old != nil {
			if *made = old; spec.IfNotExists {
				return nil
			}
			return pgerror.New(pgerror.DuplicateTable, "relation \"%s\" already exists", spec.Table.Name)
		}
		t := *spec.Table
		n := number()
		t.ID, t.OID, t.Version = object.TableID(n), object.OID(n), object.SchemaVersion(n)
		linkIndexesAndKeys(s, &t, number)
		addOwnerEntry(s, t.OID, catalog.TableClass, t.Schema, spec.Owner)
		t.Columns = slices.Clone(t.Columns)
		syncOwnedSequences(s, &t, spec.Owner, number)
		s.PutTable(&t)
		*made, *created = &t, true
		return nil
	}
}

// linkIndexesAndKeys allocates ids for a table's new indexes and foreign keys, and registers the table with the
// tables that it references.
func linkIndexesAndKeys(s *catalog.Snapshot, t *catalog.Table, number func() uint64) {
	t.Indexes, t.ForeignKeys = slices.Clone(t.Indexes), slices.Clone(t.ForeignKeys)
	defer t.ResolveFollowedKey()
	if g := &t.Placement.Group; g.Columns > 0 && g.ID == 0 && t.Placement.Static && s.Cluster.Version >= placementVersion {
		g.ID = object.TableID(number())
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.OID == 0 {
			x.OID = object.OID(number())
		}
		if x.Global() && x.Entries == 0 {
			x.Entries = object.TableID(number())
		}
	}
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		if k.OID != 0 {
			continue
		}
		if k.OID = object.OID(number()); k.Parent == 0 || k.Parent == t.OID {
			k.Parent, t.Referrers = t.OID, append(t.Referrers, t.OID)
			continue
		}
		parent := *s.TableByOID(k.Parent)
		parent.Referrers, parent.Version = append(slices.Clone(parent.Referrers), t.OID), object.SchemaVersion(number())
		s.PutTable(&parent)
	}
}

// ChangeEntries replaces ownership and privilege entries.
func (w *FakeCluster) ChangeEntries(_ context.Context, c catalog.EntryChange) error {
	return w.alter(changeEntriesEdit(c))
}

func changeEntriesEdit(c catalog.EntryChange) catalogEdit {
	return func(s *catalog.Snapshot, _ func() uint64) error {
		for i := range c.Set {
			if old := s.Entries.Get(c.Set[i].OID); old != nil && old.Version != c.Set[i].Version {
				return pgerror.New(pgerror.SerializationFailure, "privileges were changed concurrently")
			}
		}
		replaceEntries(s, c.Set)
		return nil
	}
}

func replaceEntries(s *catalog.Snapshot, set []catalog.Entry) {
	for _, e := range set {
		e.Version = s.Version
		s.PutEntry(&e)
	}
}

// ChangeSchema creates or renames a schema.
func (w *FakeCluster) ChangeSchema(_ context.Context, c catalog.SchemaChange) error {
	return w.alter(changeSchemaEdit(c))
}

func changeSchemaEdit(c catalog.SchemaChange) catalogEdit {
	return func(s *catalog.Snapshot, number func() uint64) error {
		if s.HasSchema(c.Schema.FullName()) {
			return pgerror.New(pgerror.SerializationFailure, "schema was changed concurrently")
		}
		next := c.Schema
		if next.Version = s.Version; next.ID == 0 {
			for next.ID == 0 || s.SchemaByID(next.ID) != nil { // skip the small ids of the system schemas
				next.ID = object.OID(number())
			}
			s.PutEntry(&catalog.Entry{OID: next.ID, Class: catalog.SchemaClass, Version: s.Version, Owner: max(c.Owner, catalog.BootstrapRole)})
		}
		s.Schemas = catalog.WithSchema(s.Schemas, next)
		return nil
	}
}

// ForgetDescriptor removes a table's descriptor from a partition, as if the partition had not received it yet.
func (w *FakeCluster) ForgetDescriptor(p object.PartitionID, t object.TableID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.partition(p).tables, t)
}

func checkTableVersions(s *catalog.Snapshot, refs ...catalog.TableRef) error {
	for _, ref := range refs {
		if t := s.Tables.Get(ref.ID); t == nil || t.Version != ref.Version {
			return pgerror.New(pgerror.SerializationFailure, "table \"%s\" was changed concurrently", ref.Name)
		}
	}
	return nil
}

// AlterTable replaces a descriptor.
func (w *FakeCluster) AlterTable(_ context.Context, c catalog.TableChange) (t *catalog.Table, err error) {
	change := alterTableEdit(c, &t)
	err = w.alter(func(s *catalog.Snapshot, number func() uint64) error {
		for _, p := range w.partitions {
			if len(c.Empty) > 0 && p.count(c.Base.ID) > 0 {
				return pgerror.New(pgerror.NotNullViolation, "column \"%s\" of relation \"%s\" contains null values", c.Table.Columns[c.Empty[0]].Name, c.Table.Name)
			}
		}
		return change(s, number)
	})
	return t, err
}

func alterTableEdit(c catalog.TableChange, made **catalog.Table) catalogEdit {
	return func(s *catalog.Snapshot, number func() uint64) error {
		if err := checkTableVersions(s, c.Base); err != nil {
			return err
		}
		t := *c.Table
		t.ID, t.Version = c.Base.ID, object.SchemaVersion(number())
		if c.Rekeyed {
			t.ID = object.TableID(number())
		}
		linkIndexesAndKeys(s, &t, number)
		t.Columns = slices.Clone(t.Columns)
		syncOwnedSequences(s, &t, s.Entry(t.OID, catalog.TableClass).Owner, number)
		s.PutTable(&t)
		*made = &t
		return nil
	}
}

// Drop removes tables and schemas.
func (w *FakeCluster) Drop(_ context.Context, d catalog.DropRequest) error {
	return w.alter(dropEdit(d))
}

func dropEdit(d catalog.DropRequest) catalogEdit {
	return func(s *catalog.Snapshot, number func() uint64) error {
		if err := checkTableVersions(s, d.Tables...); err != nil {
			return err
		}
		for _, ref := range d.Tables {
			for _, r := range s.ReferencingKeys(s.Tables.Get(ref.ID)) {
				child := *s.Tables.Get(r.Table.ID)
				child.ForeignKeys = slices.DeleteFunc(slices.Clone(child.ForeignKeys), func(k catalog.ForeignKey) bool { return k.OID == r.Key.OID })
				child.Version = object.SchemaVersion(number())
				s.PutTable(&child)
			}
		}
		for _, ref := range d.Tables {
			t := s.Tables.Get(ref.ID)
			s.RemoveEntry(t.OID)
			for _, seq := range s.Sequences(t) {
				removeDefinition(s, seq.OID)
			}
			s.RemoveTable(t)
		}
		for _, ref := range d.Definitions {
			removeDefinition(s, ref.OID)
		}
		for _, ref := range d.Schemas {
			s.Schemas = catalog.WithoutSchema(s.Schemas, ref.ID)
			s.RemoveEntry(ref.ID)
		}
		replaceEntries(s, d.Entries)
		for _, r := range d.Roles {
			s.Roles = catalog.WithRole(s.Roles, r)
		}
		return nil
	}
}

func (w *FakeCluster) drop(t object.TableID) {
	for _, p := range w.partitions {
		p.applied++
		delete(p.tables, t)
		p.dropped[t] = true
		for id := range p.objects {
			if id.Table() == t {
				delete(p.objects, id)
			}
		}
	}
	for id := range w.directory {
		if id.Table() == t {
			w.forget(id)
		}
	}
}

// TruncateTables empties tables by assigning them new ids.
func (w *FakeCluster) TruncateTables(_ context.Context, tr catalog.TruncateRequest) error {
	return w.alter(truncateEdit(tr))
}

func truncateEdit(tr catalog.TruncateRequest) catalogEdit {
	return func(s *catalog.Snapshot, number func() uint64) error {
		if err := checkTableVersions(s, tr.Tables...); err != nil {
			return err
		}
		for _, ref := range tr.Tables {
			t := *s.Tables.Get(ref.ID)
			if tr.RestartIdentity {
				restartSequences(s, &t, number)
			}
			t.Indexes = slices.Clone(t.Indexes)
			for i := range t.Indexes {
				if t.Indexes[i].Entries != 0 {
					t.Indexes[i].Entries = object.TableID(number())
				}
			}
			n := number()
			t.ID, t.Version = object.TableID(n), object.SchemaVersion(n)
			s.PutTable(&t)
		}
		return nil
	}
}

// ChangeRoles applies a change to roles and their settings.
func (w *FakeCluster) ChangeRoles(_ context.Context, c catalog.RoleChange) error {
	return w.alter(changeRolesEdit(c))
}

func changeRolesEdit(c catalog.RoleChange) catalogEdit {
	return func(s *catalog.Snapshot, _ func() uint64) error {
		version, id := s.Version, object.RoleID(1<<20)+object.RoleID(s.Version)<<8
		next, _, failure := c.Apply(s.Roles, func() object.RoleID { id++; return id }, func() uint64 { version++; return version })
		if failure != nil {
			return failure
		}
		settings, failure := c.ApplySettings(s.Settings)
		if failure != nil {
			return failure
		}
		s.Roles, s.Settings = next, settings
		return nil
	}
}

// statusSource supplies the data for the tables in schema ssmr.
type statusSource struct{ w *FakeCluster }

func (statusSource) Nodes(context.Context) (map[object.NodeID]status.Node, error) {
	return map[object.NodeID]status.Node{"one": {Version: "test", Leads: map[object.RaftGroupID]uint64{object.OracleRaftGroup: 1}}}, nil
}

func (v statusSource) Partitions(context.Context) ([]status.Partition, error) {
	v.w.mu.Lock()
	defer v.w.mu.Unlock()
	var out []status.Partition
	for _, p := range v.w.partitions {
		tables := make(map[object.TableID]int64)
		for id := range v.w.catalog.Tables.Keys() {
			tables[id] = int64(p.count(id))
		}
		out = append(out, status.Partition{Partition: p.id, Leader: "one", Known: true, TableObjects: tables,
			Size: status.Size{Objects: int64(len(p.objects))}, Applied: p.applied})
	}
	return out, nil
}

func (v statusSource) Replicas(context.Context) ([]status.Replica, error) {
	v.w.mu.Lock()
	defer v.w.mu.Unlock()
	var out []status.Replica
	for _, p := range v.w.partitions {
		out = append(out,
			status.Replica{Partition: p.id, Node: "one", Leads: true, Known: true, Applied: p.applied, Checksum: uint64(p.id)},
			status.Replica{Partition: p.id, Node: "two"})
	}
	slices.SortFunc(out, func(a, b status.Replica) int { return cmp.Compare(a.Partition, b.Partition) })
	return out, nil
}

func (v statusSource) TableSizes(context.Context) (map[object.TableID]status.Size, error) {
	v.w.mu.Lock()
	defer v.w.mu.Unlock()
	out := make(map[object.TableID]status.Size)
	for id := range v.w.catalog.Tables.Keys() {
		size := status.Size{}
		for _, p := range v.w.partitions {
			size.Objects += int64(p.count(id))
		}
		out[id] = size
	}
	return out, nil
}

func (v statusSource) Moves(context.Context) ([]catalog.Move, error) {
	v.w.mu.Lock()
	defer v.w.mu.Unlock()
	return append([]catalog.Move(nil), v.w.moves...), nil
}

func (v statusSource) AllocatorSteps(context.Context) ([]status.AllocatorStep, error) {
	return nil, nil
}

func (v statusSource) Rebalancing(context.Context) ([]status.Rebalancing, error) {
	return nil, nil
}

func (v statusSource) Policies(context.Context) ([]status.PlacementPolicy, error) {
	return []status.PlacementPolicy{{Name: "hash", Kind: "builtin", Static: true, State: "ready"},
		{Name: "chosen", Kind: "builtin", State: "failed", Error: fmt.Sprintf("%d partitions only", len(v.w.partitions))}}, nil
}

func (v statusSource) Transactions(context.Context) ([]status.Transaction, error) {
	id := object.TransactionID{Node: "two", Incarnation: 1, Sequence: 9}
	return []status.Transaction{{Transaction: id, Partition: 1, State: command.TransactionPrepared,
		Participants: []object.PartitionID{1, 2}, Age: 3 * time.Second}}, nil
}

func (v statusSource) Locks(context.Context) ([]status.Lock, error) {
	list := v.w.locks.List(1000)
	slices.SortFunc(list, func(a, b rowlocks.LockInfo) int { return cmp.Compare(a.ID, b.ID) })
	out := make([]status.Lock, len(list))
	for i, l := range list {
		out[i] = status.Lock{
			Partition: l.Partition, Table: l.ID.Table(), Span: command.Span{Start: l.ID}, Mode: l.Mode.String(),
			Transaction: l.Owner, Granted: !l.Waiting,
		}
	}
	return out, nil
}

// Groups returns nothing, because the fake does not track placement groups.
func (statusSource) Groups(context.Context) ([]status.PlacementGroup, error) { return nil, nil }

func (v statusSource) Counters(context.Context) ([]status.Counter, error) {
	return []status.Counter{{Node: "one", Name: "conflicts", Value: 0}}, nil
}

func (v statusSource) CacheStats() catalog.CacheStats {
	v.w.mu.Lock()
	defer v.w.mu.Unlock()
	s := v.w.stats
	s.Entries = int64(len(v.w.cache))
	return s
}

func (v statusSource) Self() object.NodeID { return "one" }

// UseNewestFormat gives the cluster the newest format version, so that it accepts every statement.
func (w *FakeCluster) UseNewestFormat() *FakeCluster {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.change(func(s *catalog.Snapshot) { s.Cluster.Version = format.Supported().Max })
	return w
}
