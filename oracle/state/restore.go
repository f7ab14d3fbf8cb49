package state

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

// A restore is a catalog transaction that publishes its tables before it commits, so that rows can be loaded and moved
// by the usual means. The tables are in staged schemas, which no session sees because their database does not exist
// yet. If the transaction aborts or is orphaned, the oracle drops the staged schemas with their contents.

// RestorePhase says which part of a restore a PreparedChanges is. The values are stored on disk, so add new ones only
// at the end.
type RestorePhase uint8

const (
	NoRestore     RestorePhase = iota
	RestoreStage               // publishes staged objects, and leaves the transaction open
	RestoreCommit              // commits, and may also change placement policies and partition limits
	ChangesPiece               // stores a part of the changes of any catalog transaction, and publishes nothing
)

// RestoreChanges returns the changes that apply a step of a restore to the catalog base.
func RestoreChanges(txn object.TransactionID, phase RestorePhase, base *catalog.Snapshot, step *catalog.StagingStep) *PreparedChanges {
	p := &PreparedChanges{Txn: txn, Restore: phase, Delta: &CatalogDelta{
		Version: base.Version, Base: base.Version,
		Tables: step.Tables, Removed: step.RemovedTables, Definitions: step.Definitions, Entries: step.Entries, RemovedEntries: step.RemovedEntries,
		Roles: step.Roles, Settings: step.Settings, Policies: step.Policies,
	}}
	schemas := base.Schemas
	schemas.Update(step.Schemas, step.RemovedSchemas)
	p.Delta.setSchemas(base.Schemas, schemas, &base.Cluster)
	if step.Partitions != nil {
		p.Delta.Slots = appendCluster(nil, step.Partitions, base.Slots)
	}
	for _, d := range step.Definitions {
		if at, ok := step.Positions[d.OID]; ok && d.Sequence != nil {
			p.Sequences = append(p.Sequences, SequenceStart{State: d.Sequence.State, At: at})
		}
	}
	return p
}

// checkRestoreCommit rejects placement policies and partition limits that the state machine cannot store.
func checkRestoreCommit(d *CatalogDelta) error {
	for _, p := range d.Policies {
		if err := checkPolicy(&catalog.PlacementPolicyChange{Policy: p}); err != nil {
			return err
		}
	}
	if len(d.Slots) == 0 {
		return nil
	}
	partitions, _, err := decodeCluster(d.Slots)
	for i := 0; i < len(partitions) && err == nil; i++ {
		err = checkLimits(&partitions[i].PartitionLimits)
	}
	return err
}

// stage publishes staged objects. The request completes when all partitions have the descriptors.
func (t *applyContext) stage(txn *catalogTxnRecord, p *PreparedChanges, r *RequestRecord) {
	if !txn.Staged {
		t.saveClaims(&catalogTxnRecord{Txn: txn.Txn, Number: txn.Number, Staged: true})
	}
	if tables, _ := t.publishAll(p); len(tables) > 0 {
		j := t.newJob(JobHold, PhaseInstall, r.ID)
		j.New, r.Job = tables, j.ID
		t.saveJob(j)
	}
}

// publishPlacement applies the placement policies and partition limits of a restore's commit.
func (t *applyContext) publishPlacement(d *CatalogDelta) {
	for _, p := range d.Policies {
		if at, found := t.policy(p.Name); !found {
			p.Version = t.tick()
			t.policies, t.catalogChanged = slices.Insert(slices.Clone(t.policies), at, p), true
			t.store.setJSON(append([]byte{keyPolicy}, p.Name...), &p)
		}
	}
	if len(d.Slots) == 0 {
		return
	}
	restored, _, _ := decodeCluster(d.Slots) // checkRestoreCommit has accepted it
	t.partitions = slices.Clone(t.partitions)
	for i := range restored {
		if p := t.partition(restored[i].ID); p != nil {
			limits := restored[i].PartitionLimits
			if limits.Require = p.Require; t.cluster.HasRegions() { // the restore has set the requirements before it loaded rows
				limits.Labels = maps.Clone(limits.Labels)
				delete(limits.Labels, catalog.RegionLabel)
			}
			p.PartitionLimits = limits
		}
	}
	t.setLayout(t.partitions, t.slots)
}

// postponesAbort reports whether txn is a restore that must keep its staged schemas until another transaction has ended. That
// transaction has prepared the complete list of schemas, as all do before format.LargeCatalogs, so its commit would bring them back. Its commit may also precede the abort
// in the history of the catalog, and the abort's list would then remove the new schemas for all readers of the change log.
func (s *state) postponesAbort(txn *catalogTxnRecord) bool {
	if !txn.Staged || txn.Prepared != nil || !s.inDoubt() {
		return false
	}
	return s.prepared.Prepared.Delta.Schemas != nil && s.cluster.Has(format.PostponedRestoreAborts)
}

// PostponesAbort reports whether a FinalizeCatalogTxn for an open transaction would have no effect now.
func (m *Machine) PostponesAbort(id object.TransactionID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	txn := m.st.catalogTxns[id]
	return txn != nil && m.st.postponesAbort(txn)
}

// dropStaged removes the schemas that an aborted restore has staged, and everything in them.
func (t *applyContext) dropStaged(txn *catalogTxnRecord) {
	staged := make(map[object.OID]bool)
	for s := range t.schemas.All() {
		if slices.ContainsFunc(txn.OIDs, func(r oidRange) bool { return r.Start <= s.ID && s.ID < r.End }) {
			staged[s.ID] = true
		}
	}
	for _, id := range slices.Sorted(t.Tables.Keys()) {
		if table := t.Tables.Get(id); staged[table.Schema] {
			t.removeTable(table)
			t.removeEntry(table.OID)
		}
	}
	for _, id := range slices.Sorted(t.Definitions.Keys()) {
		if staged[t.Definitions.Get(id).Schema] {
			t.removeDefinition(id)
		}
	}
	t.removeSchemas(slices.Sorted(maps.Keys(staged)))
}

// isStaged reports whether a table id or placement group id belongs to a restore that has not committed.
func (s *state) isStaged(id object.TableID) bool {
	txn := s.catalogTxns[s.claimerOf(object.OID(id))]
	return txn != nil && txn.Staged
}

// ExplicitPlacements scans up to limit directory pages of the table or placement groups that from belongs to. It
// returns the pinned entries, or all entries if placement is static. next is the starting point for the following call,
// or "" at the end.
func (m *Machine) ExplicitPlacements(from object.ID, limit int) (list []catalog.ExplicitPlacement, next object.ID, err error) {
	space, table := m.space.Load(), m.Table(from.Table())
	if space == nil || table == nil {
		return nil, "", nil
	}
	_, upper := directoryRange(from.Table())
	it, err := space.NewIterator(append([]byte{keyDirectory}, from...), upper)
	if err != nil {
		return nil, "", err
	}
	defer it.Close()
	const maxBytes = 1 << 20
	var page directoryPage
	for ok, bytes := it.First(), 0; ok; ok = it.Next() {
		key := it.Key()[1:]
		if limit--; limit < 0 || bytes > maxBytes {
			return list, object.ID(key), nil
		}
		if err := page.decode(it.Value()); err != nil {
			return nil, "", fmt.Errorf("oracle: directory entry: %w", err)
		}
		for at := range page.entries {
			if e := &page.entries[at]; e.pinned() || table.Placement.Static && !e.IsZero() {
				list = append(list, catalog.ExplicitPlacement{ID: idAt(key, at), Partition: e.Partition, Pinned: e.pinned()})
				bytes += len(key)
			}
		}
	}
	return list, "", it.Err()
}
