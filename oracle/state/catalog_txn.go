package state

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// MaxCatalogTxns limits the concurrent catalog transactions; additional ones wait. Creating a temporary table also
// opens a catalog transaction, so the limit is high enough for all sessions of several nodes.
const MaxCatalogTxns = 4096

// catalogTxnRecord is the oracle's replicated record of an oracle.CatalogTxn. It lists the tables, names and OIDs that are
// reserved for the transaction until it ends.
type catalogTxnRecord struct {
	Txn    object.TransactionID `json:"draft"`
	Number uint64               `json:"number"` // identifies the record's storage keys
	// Role is the role that runs the transaction, or 0 if unknown.
	Role object.RoleID `json:"role,omitempty"`
	// Held lists the tables that the transaction holds exclusively. Each element is a reference with only the
	// table's id and version (see tableReferences).
	Held []*catalog.Table `json:"held,omitempty"`
	// Names are the names reserved for new tables, definitions and schemas. A schema is qualified by its database,
	// so its QualifiedName.Schema holds catalog.Schema.Database.
	Names []catalog.QualifiedName `json:"names,omitempty"`
	// OIDs are the OID ranges that the transaction may have used for new tables.
	OIDs []oidRange `json:"oids,omitempty"`
	// Prepared holds the changes to publish if the transaction commits. It is nil until the transaction is
	// prepared.
	Prepared   *PreparedChanges `json:"prepared,omitempty"`
	PreparedAt hlc.Timestamp    `json:"prepared_at,omitempty"`
	// Staged means that the transaction is a restore that has published staged schemas.
	Staged bool `json:"staged,omitempty"`
	// Pieces holds the parts of the changes that were sent ahead, by their position.
	Pieces map[int]*CatalogDelta `json:"pieces,omitempty"`

	parts int `json:"-"` // number of stored parts; each claim adds one
}

// oidRange is the half-open range of OIDs [Start, End).
type oidRange struct {
	Start object.OID `json:"start"`
	End   object.OID `json:"end"`
}

// claimedOIDRange is a range of OIDs that a catalog transaction may have used for new tables.
type claimedOIDRange struct {
	oidRange
	txn object.TransactionID
}

// ClaimRequest reserves additional tables, names, OIDs and versions for a catalog transaction.
type ClaimRequest struct {
	Txn object.TransactionID `json:"draft"`
	// First is set on a transaction's first claim. If a later claim names a transaction that the oracle does not
	// know, that transaction has timed out.
	First    bool                    `json:"first"`
	Role     object.RoleID           `json:"role,omitempty"` // the role that runs the transaction
	Tables   []catalog.TableRef      `json:"tables,omitempty"`
	Names    []catalog.QualifiedName `json:"names,omitempty"`
	OIDs     uint32                  `json:"oids"`     // number of OIDs to reserve
	Versions uint64                  `json:"versions"` // number of versions to reserve
	// Keeps has the access that other transactions keep to each of Tables. The default is none.
	Keeps map[object.TableID]catalog.Access `json:"keeps,omitempty"`
}

// IDCounters holds a catalog transaction's position in its reserved ranges of OIDs and versions. OID is the counter
// for new OIDs, and Clock is the counter for new versions.
type IDCounters struct {
	OID   object.OID `json:"oid"`
	Clock uint64     `json:"clock"`
}

// PreparedChanges holds the catalog changes of a prepared transaction.
type PreparedChanges struct {
	Txn object.TransactionID `json:"draft"`
	// Delta turns the catalog version Delta.Base into the transaction's catalog.
	Delta *CatalogDelta `json:"delta"`
	// Sequences holds the positions of the private sequences that the transaction has used.
	Sequences []SequenceStart `json:"sequences,omitempty"`
	// Discarded lists tables that partitions may have seen but that will not be in the catalog.
	Discarded []object.TableID `json:"discarded,omitempty"`
	// Decision is the table that records whether the transaction committed (catalog.DecisionTable). It is 0 if the
	// transaction writes nothing else, in which case preparing also commits it.
	Decision object.TableID `json:"decision,omitempty"`
	// Restore is set if the changes are a step of a restore. Decision is then 0.
	Restore RestorePhase `json:"restore,omitempty"`
	// Slot is set if the decision table and all tables that the transaction has created or changed have catalog.AutoPolicy
	// with this slot.
	Slot *object.HashSlot `json:"slot,omitempty"`
	// Pieces is the number of pieces that precede this request. See Split.
	Pieces int `json:"pieces,omitempty"`
}

// SequenceStart is the position at which a private sequence continues after the commit.
type SequenceStart struct {
	State object.OID               `json:"state"`
	At    catalog.SequencePosition `json:"at"`
}

// ErrCatalogTxnExpired returns the error for a catalog transaction that the oracle has aborted after a timeout.
func ErrCatalogTxnExpired() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "schema changes of the transaction were aborted").
		WithDetail("The oracle received no heartbeat from the transaction for several seconds. The transaction did not take effect.")
}

// catalogTxnKey returns the storage key for one part of a catalog transaction's record.
func catalogTxnKey(number uint64, part int) []byte {
	key := numberKey(keyCatalogTxn, number)
	if part > 0 {
		key = binary.BigEndian.AppendUint32(key, uint32(part))
	}
	return key
}

func (s *state) loadCatalogTxn(_, v []byte) error {
	part := new(catalogTxnRecord)
	if err := format.Unmarshal(v, part); err != nil {
		return err
	}
	s.addClaims(part)
	return nil
}

// addClaims merges one part of a catalog transaction's record into the in-memory state.
func (s *state) addClaims(part *catalogTxnRecord) {
	c := s.catalogTxns[part.Txn]
	if c == nil {
		c = &catalogTxnRecord{Txn: part.Txn, Number: part.Number, Role: part.Role}
		s.catalogTxns[c.Txn] = c
	}
	c.parts++
	c.Staged = c.Staged || part.Staged
	c.addPieces(part.Pieces)
	c.Held = append(c.Held, part.Held...)
	c.Names = append(c.Names, part.Names...)
	for _, name := range part.Names {
		s.reservations[name] = c.Txn
	}
	c.OIDs = append(c.OIDs, part.OIDs...)
	for _, r := range part.OIDs {
		at, _ := slices.BinarySearchFunc(s.claimedOIDs, r.Start, comparePrivate)
		s.claimedOIDs = slices.Insert(s.claimedOIDs, at, claimedOIDRange{r, c.Txn})
	}
	if part.Prepared != nil {
		// The pieces are in earlier parts, so they are also loaded first.
		c.Prepared, c.PreparedAt, s.prepared = c.withPieces(part.Prepared), part.PreparedAt, c
	}
}

func comparePrivate(p claimedOIDRange, id object.OID) int { return cmp.Compare(p.Start, id) }

// saveClaims adds a part to a catalog transaction's record and stores it.
func (t *applyContext) saveClaims(part *catalogTxnRecord) {
	n := 0
	if known := t.catalogTxns[part.Txn]; known != nil {
		n = known.parts
	}
	t.addClaims(part)
	t.store.setJSON(catalogTxnKey(part.Number, n), part)
	t.changed = true
}

// releaseClaims deletes a catalog transaction's record and releases its names and OID ranges.
func (t *applyContext) releaseClaims(c *catalogTxnRecord) {
	delete(t.catalogTxns, c.Txn)
	for _, name := range c.Names {
		if t.reservations[name] == c.Txn {
			delete(t.reservations, name)
		}
	}
	if len(c.OIDs) > 0 {
		t.claimedOIDs = slices.DeleteFunc(t.claimedOIDs, func(p claimedOIDRange) bool { return p.txn == c.Txn })
	}
	if t.prepared == c {
		t.prepared = nil
	}
	for i := range c.parts {
		t.store.delete(catalogTxnKey(c.Number, i))
	}
	t.changed = true
}

// isClaimedOID reports whether an OID is in a range reserved by an open catalog transaction.
func (s *state) isClaimedOID(id object.OID) bool { return !s.claimerOf(id).IsZero() }

// claimerOf returns the open catalog transaction that has reserved an OID, or the zero id if there is none.
func (s *state) claimerOf(id object.OID) object.TransactionID {
	switch at, found := slices.BinarySearchFunc(s.claimedOIDs, id, comparePrivate); {
	case found:
		return s.claimedOIDs[at].txn
	case at > 0 && id < s.claimedOIDs[at-1].End:
		return s.claimedOIDs[at-1].txn
	}
	return object.TransactionID{}
}

// reserved reports whether a catalog transaction has reserved name. A reservation by the given transaction itself
// does not count.
func (s *state) reserved(name catalog.QualifiedName, by object.TransactionID) bool {
	return !s.reservedFor(name, by).IsZero()
}

// reservedFor returns the catalog transaction that has reserved name. It returns the zero id if the name is not
// reserved, or is reserved by the given transaction itself.
func (s *state) reservedFor(name catalog.QualifiedName, by object.TransactionID) object.TransactionID {
	if holder := s.reservations[name]; holder != by {
		return holder
	}
	return object.TransactionID{}
}

// inDoubt reports whether a catalog transaction is prepared but not finalized. The transaction may already have
// committed in the partitions.
func (s *state) inDoubt() bool { return s.prepared != nil }

// claimFor reserves tables, names, OIDs and versions for a catalog transaction. The result is busy while another
// transaction or job holds one of the tables or names.
func (t *applyContext) claimFor(c *claimForCatalogTxn) SchemaChangeResult {
	var holder object.TransactionID
	answer := t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		known, by := t.catalogTxns[c.Claim.Txn], c.Claim.Txn
		switch {
		case known == nil && !c.Claim.First:
			r.Err = ErrCatalogTxnExpired()
			return false
		case known == nil && len(t.catalogTxns) >= MaxCatalogTxns:
			return true
		}
		for _, name := range c.Claim.Names {
			if holder = t.reservedFor(name, by); !holder.IsZero() {
				return true
			}
			if other := t.tableNamed(name); other != nil && other.Fenced && other.Holder != by {
				holder = other.Holder
				return true
			}
		}
		var tables []*catalog.Table
		for _, ref := range c.Claim.Tables {
			table := t.Tables.Get(ref.ID)
			switch {
			case table != nil && table.Fenced && table.Holder == by:
				continue
			case table != nil && table.Fenced:
				holder = table.Holder
				return true
			}
			if table, r.Err = t.currentTable(ref); r.Err != nil {
				return false
			}
			tables = append(tables, table)
		}
		part := &catalogTxnRecord{Txn: by, Role: c.Claim.Role, Held: tableReferences(tables), Names: c.Claim.Names}
		if known != nil {
			part.Number = known.Number
		} else {
			part.Number = t.tick()
		}
		t.holdTables(&c.Claim, tables, r)
		r.Reserved = &IDCounters{OID: t.NextOID, Clock: t.tick()}
		t.Clock += c.Claim.Versions
		if t.NextOID += object.OID(c.Claim.OIDs); c.Claim.OIDs > 0 {
			part.OIDs = []oidRange{{r.Reserved.OID, t.NextOID}}
		}
		t.saveClaims(part)
		return false
	})
	answer.Holder = holder
	return answer
}

// holdTables fences tables for a catalog transaction. The request completes only after all partitions have received
// the fence.
func (t *applyContext) holdTables(claim *ClaimRequest, tables []*catalog.Table, r *RequestRecord) {
	if len(tables) == 0 {
		return
	}
	j := t.newJob(JobHold, PhaseInstall, r.ID)
	for _, table := range tables {
		j.New = append(j.New, t.setFenceState(table, true, claim.Txn, claim.Keeps[table.ID]))
	}
	t.saveJob(j)
	r.Job = j.ID
}

// prepare records the changes that a catalog transaction will publish. All other catalog changes are then blocked
// until the transaction commits or aborts.
func (t *applyContext) prepare(c *prepareCatalogTxn) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		known := t.catalogTxns[c.Preparation.Txn]
		p := known.withPieces(&c.Preparation)
		switch {
		case known == nil || p == nil:
			r.Err = ErrCatalogTxnExpired()
			return false
		case p.IsPiece():
			t.saveClaims(&catalogTxnRecord{Txn: known.Txn, Number: known.Number, Pieces: map[int]*CatalogDelta{p.Pieces: p.Delta}})
			return false
		case t.catalogChanged || p.Delta.Base != t.Catalog:
			r.Stale = true
			return false
		}
		for _, j := range t.jobs {
			if t.blocksPrepare(j, p.Delta) || t.overlapsJob(j, p.Delta) {
				return true
			}
		}
		if p.Restore == RestoreStage {
			t.stage(known, p, r)
			return false
		}
		if p.Decision == 0 {
			known.Prepared = p
			t.finalize(&FinalizeCatalogTxn{Txn: p.Txn, Commit: true})
			return false
		}
		t.saveClaims(&catalogTxnRecord{Txn: known.Txn, Number: known.Number, Prepared: &c.Preparation, PreparedAt: t.timestamps.Next()})
		return false
	})
}

// blocksPrepare reports whether a job will change names that a delta may use, or placement groups that its tables may join.
func (s *state) blocksPrepare(j *SchemaJob, d *CatalogDelta) bool {
	renames := j.Phase < PhaseInstall && j.Kind == JobAlter && j.Table.FullName() != j.Base.FullName()
	switch {
	case j.Phase >= PhaseInstall, len(j.Schemas) == 0 && j.Kind != JobPlacementGroup && !renames:
		return false
	case len(j.Schemas) > 0, !s.cluster.Has(format.DatabaseIsolation):
		return true
	}
	changed, removed := d.SchemaChanges(s.schemas)
	return slices.ContainsFunc(j.descriptors(), func(changing *catalog.Table) bool {
		id := changing.Schema
		return slices.ContainsFunc(d.Tables, func(t *catalog.Table) bool { return t.Schema == id }) ||
			slices.ContainsFunc(d.Definitions, func(x *catalog.Definition) bool { return x.Schema == id }) ||
			slices.ContainsFunc(changed, func(c catalog.Schema) bool { return c.ID == id }) || slices.Contains(removed, id) ||
			d.Schemas != nil && s.schemaByID(id) == nil
	})
}

// overlapsJob reports whether a job has yet to change a catalog entry or a definition that a delta replaces. A job may publish while
// a transaction is prepared, and the history may then list the two in the opposite order. They must therefore share no object.
func (s *state) overlapsJob(j *SchemaJob, d *CatalogDelta) bool {
	if j.Phase >= PhaseInstall || len(d.Entries)+len(d.Definitions) == 0 || !s.cluster.Has(format.OrderedSchemaJobs) {
		return false
	}
	pending := make(map[object.OID]bool)
	for _, table := range slices.Concat([]*catalog.Table{j.Base}, j.Tables) {
		if table == nil {
			continue
		}
		if j.Kind == JobDrop {
			pending[table.OID] = true
		}
		for _, sequence := range s.Sequences(table) {
			pending[sequence.OID] = true
		}
	}
	return slices.ContainsFunc(d.Entries, func(e *catalog.Entry) bool { return pending[e.OID] }) ||
		slices.ContainsFunc(d.Definitions, func(x *catalog.Definition) bool { return pending[x.OID] })
}

// HasCatalogTxn reports whether a catalog transaction is open.
func (m *Machine) HasCatalogTxn(id object.TransactionID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.catalogTxns[id] != nil
}

// finalize commits a catalog transaction by publishing its prepared changes, or aborts it by restoring the tables
// that it held. It is idempotent.
func (t *applyContext) finalize(c *FinalizeCatalogTxn) {
	known := t.catalogTxns[c.Txn]
	if known == nil {
		if c.Commit { // already published; assume that it invalidated sequence blocks on any node
			t.invalidated = ManyHolders
		}
		return
	}
	if t.postponesAbort(known) { // the heartbeats have stopped, so the leader repeats the abort
		return
	}
	t.releaseClaims(known)
	discarded, slot := c.CreatedTables, c.Slot
	var changed, gone []*catalog.Table
	switch p := known.Prepared; {
	case c.Commit && p != nil:
		discarded, slot = p.Discarded, p.Slot
		changed, gone = t.publishAll(p)
	case p != nil:
		discarded, slot = slices.Clone(p.Discarded), p.Slot
		for _, table := range p.Delta.Tables {
			if t.Tables.Get(table.ID) == nil {
				discarded = append(discarded, table.ID)
			}
			for _, entries := range table.EntryTables(t.Tables.Get(table.ID)) {
				discarded = append(discarded, entries.ID)
			}
			if g := table.Placement.Group.ID; table.Grouped() && t.placementDescriptor(g) == nil && !slices.Contains(discarded, g) {
				discarded = append(discarded, g)
			}
		}
	case c.Orphaned || known.Staged:
		if slot = nil; known.Staged {
			t.dropStaged(known)
		}
		for _, r := range known.OIDs {
			for id := r.Start; id < r.End; id++ {
				discarded = append(discarded, object.TableID(id))
			}
		}
	}
	for _, held := range known.Held {
		if now := t.Tables.Get(held.ID); now != nil && now.Holder == c.Txn {
			changed = append(changed, t.setFenceState(now, false, object.TransactionID{}, now.Keeps()))
		}
	}
	for _, id := range discarded {
		gone = append(gone, InSlot(&catalog.Table{ID: id}, slot))
	}
	t.announce(changed, gone)
}

// publishAll applies a transaction's prepared changes to the catalog. It returns the changed and dropped tables,
// which must be sent to the partitions.
func (t *applyContext) publishAll(p *PreparedChanges) (changed, gone []*catalog.Table) {
	d := p.Delta
	for _, id := range d.Removed {
		old := t.Tables.Get(id)
		if old == nil {
			continue
		}
		t.removeTable(old)
		gone = append(append(gone, old), old.EntryTables(nil)...)
	}
	for _, next := range d.Tables {
		if old := t.Tables.Get(next.ID); old != nil {
			gone = append(gone, old.EntryTables(next)...)
		}
		t.setTable(next)
	}
	gone = append(gone, t.orphanedGroups(gone)...)
	t.publishNamespace(d)
	t.publishPlacement(d)
	for _, s := range p.Sequences {
		t.setSequence(s.State, SequenceState{SequencePosition: s.At})
	}
	return d.Tables, gone
}

// publishNamespace applies the parts of a delta other than tables. Each changed object gets a new version from the
// oracle's clock.
func (t *applyContext) publishNamespace(d *CatalogDelta) {
	for _, id := range d.RemovedEntries {
		t.removeEntry(id)
	}
	for _, e := range d.Entries {
		t.setEntry(e)
	}
	for _, id := range d.RemovedDefinitions {
		t.removeDefinition(id)
	}
	for _, x := range d.Definitions {
		t.setDefinition(x)
	}
	changed, removed := d.SchemaChanges(t.schemas)
	for _, id := range removed {
		t.forgetSchema(id)
	}
	for _, s := range changed {
		t.setSchema(s)
	}
	t.catalogChanged = t.catalogChanged || d.Schemas != nil
	if d.Roles != nil {
		t.publishRoles(d.Roles)
	}
	if d.Settings != nil {
		t.settings, t.catalogChanged = d.Settings, true
		t.store.setJSON([]byte{keySettings}, t.settings)
	}
}

func (t *applyContext) publishRoles(roles []catalog.Role) {
	old := make(map[object.RoleID]*catalog.Role, len(t.roles))
	for i := range t.roles {
		old[t.roles[i].ID] = &t.roles[i]
	}
	for i := range roles {
		r := &roles[i]
		if was := old[r.ID]; was == nil || was.Version != r.Version {
			r.Version = t.tick()
			t.store.setJSON(numberKey(keyRole, uint64(r.ID)), r)
		}
		delete(old, r.ID)
	}
	for _, id := range slices.Sorted(maps.Keys(old)) {
		t.store.delete(numberKey(keyRole, uint64(id)))
	}
	t.roles, t.catalogChanged = roles, true
}
