package state

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// RequestRecord is the stored status and outcome of a schema change request. It makes retries idempotent.
type RequestRecord struct {
	Sequence uint64         `json:"sequence"`
	ID       RequestID      `json:"id"`
	Job      uint64         `json:"job"` // the job to wait for; 0 if there is none
	Done     bool           `json:"done"`
	Created  bool           `json:"created"`          // CreateTable created a new table
	Voided   uint64         `json:"voided,omitempty"` // holder of the sequence blocks that the request invalidated
	Table    object.TableID `json:"table,omitempty"`
	Reserved *IDCounters    `json:"numbers,omitempty"` // start of the OIDs and versions reserved by a claim
	Stale    bool           `json:"stale,omitempty"`   // the transaction was prepared against an outdated catalog
	Err      *pgerror.Error `json:"err,omitempty"`
}

// SchemaChangeResult is the result of applying a schema change command.
type SchemaChangeResult struct {
	Request RequestRecord
	// Busy means that a conflicting change is in progress. The request was not recorded, and must be proposed again
	// after that change ends.
	Busy bool
	// BehindCommit means that this change is the commit of a catalog transaction.
	BehindCommit bool
	// Holder is the catalog transaction that blocks a claim, if any.
	Holder object.TransactionID
}

// schemaChange runs fn and records the outcome. For a request that was already recorded, it returns the stored
// outcome instead.
func (t *applyContext) schemaChange(id RequestID, fn func(r *RequestRecord) (busy bool)) SchemaChangeResult {
	if r := t.requests[id]; r != nil {
		return SchemaChangeResult{Request: *r}
	}
	r := &RequestRecord{ID: id}
	if !t.hasJobCapacity() || t.inDoubt() || t.spreadingSlots() || fn(r) {
		return SchemaChangeResult{Busy: true, BehindCommit: t.inDoubt()}
	}
	r.Done, r.Voided = r.Job == 0, t.invalidated
	r.Sequence = t.NextRequest
	t.NextRequest++
	t.requests[id] = r
	t.requestOrder = append(t.requestOrder, r)
	t.saveRequest(r)
	if len(t.requestOrder) > maxRequests { // a done request exists, because each job has at most one pending request
		i := slices.IndexFunc(t.requestOrder, func(r *RequestRecord) bool { return r.Done })
		old := t.requestOrder[i]
		t.requestOrder = slices.Delete(t.requestOrder, i, i+1)
		delete(t.requests, old.ID)
		t.store.delete(numberKey(keyRequest, old.Sequence))
	}
	return SchemaChangeResult{Request: *r}
}

func (t *applyContext) saveRequest(r *RequestRecord) {
	t.store.setJSON(numberKey(keyRequest, r.Sequence), r)
}

// tableReferences returns descriptors that only identify the given ones and their partitions.
func tableReferences(tables []*catalog.Table) []*catalog.Table {
	refs := make([]*catalog.Table, len(tables))
	for i, d := range tables {
		refs[i] = &catalog.Table{ID: d.ID, Version: d.Version}
		if d.Placement.IsAuto() {
			refs[i].Placement = d.Placement
		}
	}
	return refs
}

// resolve replaces references made by tableReferences with the full descriptors, if the catalog still has those
// versions.
func (s *state) resolve(refs []*catalog.Table) {
	for i, ref := range refs {
		if d := s.Tables.Get(ref.ID); d != nil && d.Version == ref.Version {
			refs[i] = d
		}
	}
}

func tableKey(id object.TableID) []byte {
	return binary.BigEndian.AppendUint32([]byte{keyTable}, uint32(id))
}

// tableFenceState is a table's version, fence flag and fence holder. It is stored separately from the descriptor,
// which may be large, because one log entry can fence thousands of tables.
type tableFenceState struct {
	Version    object.SchemaVersion  `json:"version"`
	Fenced     bool                  `json:"fenced"`
	Holder     object.TransactionID  `json:"holder"`
	Compatible catalog.Compatibility `json:"compatible,omitzero"`
}

func (s *tableFenceState) applyTo(d *catalog.Table) {
	d.Version, d.Fenced, d.Holder, d.Compatible = s.Version, s.Fenced, s.Holder, s.Compatible
}

func fenceStateKey(id object.TableID) []byte {
	return binary.BigEndian.AppendUint32([]byte{keyFenceState}, uint32(id))
}

// setFenceState fences or unfences a table and gives it a new version, without rewriting its stored descriptor. It
// returns the new descriptor.
func (t *applyContext) setFenceState(old *catalog.Table, fenced bool, holder object.TransactionID, keeps catalog.Access) *catalog.Table {
	now, d := tableFenceState{object.SchemaVersion(t.tick()), fenced, holder, old.Successor(keeps)}, *old
	now.applyTo(&d)
	t.PutTableVersion(&d)
	t.store.setJSON(fenceStateKey(d.ID), &now)
	t.catalogChanged, t.changed = true, true
	return &d
}

// assignDatabase sets d.Database. It keeps the sender's value if the schema is staged, or is published by the same command.
func (s *state) assignDatabase(d *catalog.Table) {
	schema := s.schemaByID(d.Schema)
	if !s.cluster.Has(format.DatabaseIsolation) || schema == nil || s.IsStaged(schema) {
		return
	}
	if database := catalog.DatabaseOrInitial(schema.Database); d.Database != database {
		d.Database = database
	}
}

// setTable stores d as the table's current descriptor.
func (t *applyContext) setTable(d *catalog.Table) {
	if old := t.Tables.Get(d.ID); old != nil && old.OID != d.OID { // a staged table takes the place of another
		t.setDescriptorSize(old.OID, 0)
	}
	t.assignDatabase(d)
	t.PutTable(d)
	t.store.delete(fenceStateKey(d.ID))
	t.setDescriptorSize(d.OID, t.store.setJSON(tableKey(d.ID), d))
	t.catalogChanged, t.changed = true, true
}

func (t *applyContext) removeTable(d *catalog.Table) {
	t.RemoveTable(d)
	t.store.delete(tableKey(d.ID))
	t.store.delete(fenceStateKey(d.ID))
	t.setDescriptorSize(d.OID, 0)
	t.catalogChanged, t.changed = true, true
}

// initialise registers the partitions of a new cluster and distributes the slots among them. It does nothing if the
// cluster is already initialised.
func (t *applyContext) initialise(c *InitialiseCluster) *pgerror.Error {
	if t.Initialised {
		return nil
	}
	if err := cmp.Or(checkPartitions(c.Partitions), checkCluster(&c.Cluster)); err != nil {
		return err
	}
	t.setLayout(c.Partitions, spreadSlots(c.Partitions, object.LocationVersion(t.tick())))
	t.setCluster(c.Cluster)
	t.Initialised = true
	t.saveJob(t.newJob(JobSlots, PhaseInstall, RequestID{}))
	return nil
}

func checkPartitions(partitions []catalog.Partition) *pgerror.Error {
	if len(partitions) == 0 || len(partitions) > maxPartitions {
		return pgerror.New(pgerror.InvalidParameterValue, "a cluster must have between 1 and %d partitions, not %d", maxPartitions, len(partitions))
	}
	last := object.PartitionID(0)
	for _, p := range partitions {
		if p.ID <= last {
			return pgerror.New(pgerror.InvalidParameterValue, "partitions must be numbered from 1 in ascending order")
		}
		if len(p.Replicas) == 0 {
			return pgerror.New(pgerror.InvalidParameterValue, "partition %d has no replica", p.ID)
		}
		last = p.ID
	}
	return nil
}

// tableNamed returns the table that has the given name or that a job is renaming to it, or nil.
func (s *state) tableNamed(name catalog.QualifiedName) *catalog.Table {
	return cmp.Or(s.TablesByName.Get(name), s.Tables.Get(s.renames[name]))
}

// nameTaken returns an error if a name is in use. It reports busy if the name may become free, because it is only
// reserved or its table is being changed.
func (t *applyContext) nameTaken(name catalog.QualifiedName) (err *pgerror.Error, busy bool) {
	other := t.tableNamed(name)
	if _, defined := t.DefinitionOIDs.Lookup(name); defined {
		return ErrDefinitionChanged(), false
	}
	if other == nil {
		return nil, t.reserved(name, object.TransactionID{})
	}
	if other.Fenced {
		return nil, true
	}
	return pgerror.New(pgerror.DuplicateTable, "relation \"%s\" already exists", name.Name), false
}

func (t *applyContext) createTable(c *CreateTable) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) bool {
		d := *c.Spec.Table
		err, busy := t.nameTaken(d.FullName())
		switch {
		case busy:
			return true
		case err != nil && c.Spec.IfNotExists && t.tableNamed(d.FullName()) != nil:
			r.Table = t.tableNamed(d.FullName()).ID
			return false
		case err != nil:
			r.Err = err
			return false
		case t.reachedOldCap(t.Tables.Len(), oldMaxTables):
			r.Err = pgerror.New(pgerror.ProgramLimitExceeded, "cannot have more than %d tables", t.Tables.Len())
			return false
		}
		if r.Err = t.checkPolicyExists(&d.Placement); r.Err != nil {
			return false
		}
		if t.placementGroupsChanging(&d) || t.groupNameArriving(&d) {
			return true
		}
		if r.Err = t.joinGroup(&d, cmp.Or(c.Spec.Owner, catalog.BootstrapRole)); r.Err != nil {
			return false
		}
		if r.Err = t.checkOwnerExists(c.Spec.Owner); r.Err == nil {
			r.Err = t.checkSchemaExists(d.Schema)
		}
		if r.Err == nil && !t.schemaByID(d.Schema).Admits(&d) {
			r.Err = errSchemaChanged()
		}
		if r.Err == nil {
			r.Err = t.checkColumnTypes(&d, nil)
		}
		if r.Err != nil {
			return false
		}
		if r.Err, busy = t.checkConstraints(&d); busy || r.Err != nil {
			return busy
		}
		if r.Err, busy = t.checkDependencies(&d, nil); busy || r.Err != nil {
			return busy
		}
		j := t.newJob(JobCreate, PhaseInstall, c.Request)
		d.OID = t.newOID()
		t.syncOwnedSequences(nil, &d, c.Spec.Owner)
		if g := &d.Placement.Group; g.Columns > 0 && g.ID == 0 {
			g.ID = object.TableID(t.newOID())
		}
		t.joinSchemaGroup(&d, nil)
		d.ID, d.Version, d.Fenced = object.TableID(d.OID), object.SchemaVersion(j.ID), false
		if t.registerConstraints(j, &d); len(j.Parents) > 0 {
			j.Phase, d.Fenced = PhaseFence, true
		}
		j.Table = &d
		t.setTable(&d)
		t.createEntry(d.OID, catalog.TableClass, t.schemaByID(d.Schema).Scope(), c.Spec.Owner, c.Spec.Comments...)
		t.saveJob(j)
		r.Job, r.Table, r.Created = j.ID, d.ID, true
		return false
	})
}

// currentTable returns the table that ref identifies, or 40001 if the table was dropped, changed or fenced.
func (t *applyContext) currentTable(ref catalog.TableRef) (*catalog.Table, *pgerror.Error) {
	d := t.Tables.Get(ref.ID)
	if d == nil || d.Version != ref.Version || d.Fenced {
		return nil, pgerror.New(pgerror.SerializationFailure, "table \"%s\" was changed by another statement", ref.Name)
	}
	return d, nil
}

// fence stores a fenced copy of d with a new version, so that no new statement can use the table.
func (t *applyContext) fence(d *catalog.Table, keeps catalog.Access) *catalog.Table {
	return t.fenceForChange(d, &catalog.TableChange{Keeps: keeps})
}

// fenceForChange is like fence, and leaves older plans the access that a change specifies.
func (t *applyContext) fenceForChange(d *catalog.Table, change *catalog.TableChange) *catalog.Table {
	keeps := change.Keeps
	f, old := *d, t.Tables.Get(d.ID)
	f.Version, f.Fenced, f.Compatible = object.SchemaVersion(t.tick()), true, old.Successor(keeps)
	if keeps == catalog.WriteAccess {
		f.Compatible.Writes = max(f.Compatible.Writes, change.OldestWriter)
	}
	if keeps != catalog.NoAccess && len(f.Columns) > len(old.Columns) {
		f.Compatible.Widenings = append(f.Compatible.Widenings, catalog.Widening{Version: f.Version, ColumnsBefore: len(old.Columns)})
	}
	if keeps != catalog.NoAccess && !slices.Equal(f.Placement.MovedTo, old.Placement.MovedTo) {
		f.Compatible.Ranges = f.Version
	}
	t.setTable(&f)
	return &f
}

func (t *applyContext) alterTable(c *alterTable) SchemaChangeResult {
	if c.Change.Rekeyed {
		return t.rekey(c)
	}
	return t.schemaChange(c.Request, func(r *RequestRecord) bool {
		base, err := t.currentTable(c.Change.Base)
		if err == nil {
			err = checkChange(base, &c.Change)
		}
		if err == nil {
			err = cmp.Or(t.checkRegionChange(base, c.Change.Table), t.checkAutoChange(base, c.Change.Table))
		}
		if err == nil {
			err = t.checkColumnTypes(c.Change.Table, base)
		}
		if err == nil {
			err = t.checkPolicyExists(&c.Change.Table.Placement)
		}
		if err == nil && !t.rowSecurityRolesExist(&c.Change.Table.Security) {
			err = pgerror.New(pgerror.SerializationFailure, "a role was dropped by another statement")
		}
		if err == nil {
			err = t.checkColumnDependents(base, c.Change.Table)
		}
		if err != nil {
			r.Err = err
			return false
		}
		if err, busy := t.checkDependencies(c.Change.Table, base); busy || err != nil {
			r.Err = err
			return busy
		}
		next := *c.Change.Table
		next.ID, next.OID, next.Fenced = base.ID, base.OID, true
		if r.Err = t.checkSharedPlacement(base, &next); r.Err != nil {
			return false
		}
		// A slot split relies on which tables are static. In a transaction, Preview rejects such a change anyway.
		if t.cluster.SlotSplit != nil && t.store.b != nil && base.Placement.Static && !sameStaticPlacement(&base.Placement, &next.Placement) {
			return true
		}
		if name := next.FullName(); name != base.FullName() {
			if r.Err = t.checkSchemaExists(name.Schema); r.Err != nil {
				return false
			}
			err, busy := t.nameTaken(name)
			if err == nil && !busy && next.Schema != base.Schema {
				err, busy = t.groupNameTaken(&next)
			}
			if r.Err = err; busy || err != nil {
				return busy
			}
			t.renames[name] = base.ID
		}
		if err, busy := t.checkConstraints(&next); busy || err != nil {
			if r.Err = err; next.FullName() != base.FullName() {
				delete(t.renames, next.FullName())
			}
			return busy
		}
		j := t.newJob(JobAlter, PhaseFence, c.Request)
		t.registerConstraints(j, &next)
		// A change of placement makes the table non-static. A table that was already non-static keeps its directory
		// entries. A static table has none for most objects, so they must be backfilled.
		if stays := sameStaticPlacement(&base.Placement, &next.Placement); !stays {
			makeDynamic(&next, base)
			j.Backfill = base.Placement.Static
		}
		fenced := next
		fenced.Name, fenced.Schema = base.Name, base.Schema
		j.Table, j.Base = &next, base
		j.Change = &catalog.TableChange{Base: c.Change.Base, NotNull: c.Change.NotNull, Checks: c.Change.Checks, Empty: c.Change.Empty}
		t.fenceForChange(&fenced, &c.Change)
		t.saveJob(j)
		r.Job, r.Table = j.ID, base.ID
		return false
	})
}

// rekey changes a table's primary key by replacing the table with an empty one. It is allowed only in a catalog
// transaction, which must then insert the rows again.
func (t *applyContext) rekey(c *alterTable) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		base, err := t.currentTable(c.Change.Base)
		next := *c.Change.Table
		switch {
		case t.store.b != nil:
			err = pgerror.NotSupported("changing the primary key of a table outside of a transaction")
		case err != nil:
		case next.FullName() != base.FullName():
			err = pgerror.NotSupported("renaming a table whose primary key changes")
		default:
			if err = cmp.Or(t.checkColumnTypes(&next, base), t.checkColumnDependents(base, &next)); err == nil {
				err, busy = t.checkConstraints(&next)
			}
			if err == nil && !busy {
				err, busy = t.checkDependencies(&next, base)
			}
		}
		if r.Err = err; busy || err != nil {
			return busy
		}
		var j SchemaJob
		t.registerConstraints(&j, &next)
		next.ID, next.OID = object.TableID(t.newOID()), base.OID
		next.Version, next.Fenced, next.Compatible = object.SchemaVersion(t.tick()), false, catalog.Compatibility{}
		t.syncOwnedSequences(base, &next, t.ownerOf(base.OID))
		t.removeTable(base)
		if r.Err = t.joinGroup(&next, t.ownerOf(base.OID)); r.Err != nil {
			return false // the failed step is discarded, so the transaction is unchanged
		}
		if g := &next.Placement.Group; g.Columns > 0 && g.ID == 0 {
			g.ID = object.TableID(t.newOID())
		}
		if c.Change.Table.Placement.Group == base.Placement.Group {
			t.joinSchemaGroup(&next, base)
		} else {
			t.joinSchemaGroup(&next, nil)
		}
		t.setTable(&next)
		t.publishParents(&j)
		r.Table = next.ID
		return false
	})
}

// rowSecurityRolesExist reports whether all roles named by the row security policies exist.
func (t *applyContext) rowSecurityRolesExist(s *catalog.RowSecurity) bool {
	return !slices.ContainsFunc(s.Policies, func(p catalog.RowSecurityPolicy) bool {
		return slices.ContainsFunc(p.Roles, func(r object.RoleID) bool { return r != privilege.Public && !t.roleExists(r) })
	})
}

// sameStaticPlacement reports whether two placements put objects without a directory entry in the same partitions.
func sameStaticPlacement(a, b *catalog.Placement) bool {
	return a.Static == b.Static && a.IsAuto() == b.IsAuto() && a.Slot == b.Slot && slices.Equal(a.Columns, b.Columns)
}

func checkChange(base *catalog.Table, c *catalog.TableChange) *pgerror.Error {
	next := c.Table
	if len(next.Columns) < len(base.Columns) || !slices.Equal(next.PrimaryKey, base.PrimaryKey) {
		return pgerror.NotSupported("changing the primary key or the column positions of a table")
	}
	if next.Placement.Replicated != base.Placement.Replicated {
		return pgerror.NotSupported("adding or removing the copies of a table without rewriting it")
	}
	for _, list := range [][]int{c.NotNull, c.Empty} {
		for _, i := range list {
			if i < 0 || i >= len(next.Columns) {
				return pgerror.New(pgerror.InternalError, "table change refers to column %d, but the table has %d columns", i, len(next.Columns))
			}
		}
	}
	for _, i := range c.Checks {
		if i < 0 || i >= len(next.Checks) {
			return pgerror.New(pgerror.InternalError, "table change refers to constraint %d, but the table has %d constraints", i, len(next.Checks))
		}
	}
	return nil
}

func (t *applyContext) dropTables(c *dropTables) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) bool {
		empty, err, busy := t.schemasToDrop(&c.Drop)
		if err == nil {
			err = t.checkDropDependencies(&c.Drop)
		}
		if err == nil {
			err = t.validateEntries(c.Drop.Entries)
		}
		if err == nil {
			err = t.checkNoDependentViews(c.Drop.Tables)
		}
		children := t.withoutKeysTo(c.Drop.Tables)
		if err == nil && slices.ContainsFunc(children, func(d *catalog.Table) bool { return d.Fenced }) {
			busy = true // the change in progress would publish the foreign key again
		}
		changeRoles := func() {}
		if err == nil && !busy && len(c.Drop.Roles) > 0 {
			changeRoles, err = t.prepareRoles(&catalog.RoleChange{Set: c.Drop.Roles})
		}
		if r.Err = err; busy || err != nil {
			return busy
		}
		j := t.fenceAll(JobDrop, c.Request, c.Drop.Tables, r)
		if r.Err != nil {
			return false
		}
		for _, d := range children { // the dropped tables are fenced, so they cannot gain new foreign keys
			d.Version, d.Compatible = object.SchemaVersion(t.tick()), catalog.Compatibility{}
			t.setTable(d)
			j.New = append(j.New, d)
		}
		for _, ref := range c.Drop.Definitions {
			t.removeDefinition(ref.OID)
		}
		t.setEntries(c.Drop.Entries)
		changeRoles()
		if j != nil {
			j.Schemas = empty
			t.saveJob(j)
		} else {
			t.removeSchemas(empty)
		}
		return false
	})
}

func (t *applyContext) truncate(c *truncateTables) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) bool {
		if j := t.fenceAll(JobTruncate, c.Request, c.Truncate.Tables, r); j != nil {
			j.Restart = c.Truncate.RestartIdentity
			t.saveJob(j)
		}
		return false
	})
}

// fenceAll fences the tables in refs and returns a new job that drops or truncates them. The caller must save the
// job. If refs is empty, fenceAll returns nil. If a reference is outdated, it sets r.Err and returns nil.
func (t *applyContext) fenceAll(kind JobKind, id RequestID, refs []catalog.TableRef, r *RequestRecord) *SchemaJob {
	var tables []*catalog.Table
	named := make(map[object.TableID]bool, len(refs))
	for _, ref := range refs {
		d, err := t.currentTable(ref)
		if err != nil {
			r.Err = err
			return nil
		}
		if !named[d.ID] {
			tables, named[d.ID] = append(tables, d), true
		}
	}
	if len(tables) == 0 {
		return nil
	}
	j := t.newJob(kind, PhaseFence, id)
	for _, d := range tables {
		j.Tables = append(j.Tables, t.setFenceState(d, true, object.TransactionID{}, catalog.NoAccess))
	}
	r.Job = j.ID
	return j
}
