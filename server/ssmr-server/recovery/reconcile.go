package recovery

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// transaction holds the participants' records of one transaction.
type transaction map[object.PartitionID]stored.Transaction

// unfinished reports whether a participant still holds locks for the transaction.
func (t transaction) unfinished() bool {
	for _, record := range t {
		if record.State != command.TransactionCommitted || record.Staged+record.Released+len(record.BulkLoads) > 0 {
			return true
		}
	}
	return false
}

// decide returns the outcome of the transaction. doubtful is true if the outcome may differ between participants.
// A participant without a record has either lost its prepare, or has committed and forgotten the transaction.
func (t transaction) decide() (commit, doubtful bool) {
	count := make(map[command.TransactionState]int)
	participants := 0
	for _, record := range t {
		count[record.State]++
		participants = max(participants, len(record.Participants))
	}
	prepared, committed := count[command.TransactionPrepared], count[command.TransactionCommitted]
	if committed > 0 {
		return true, prepared+committed < participants
	}
	return prepared == len(t) && prepared >= participants, prepared > 0 && count[command.TransactionAborted] == 0 && len(t) < participants
}

// finishTransactions commits or aborts all transactions that hold locks. That may let queued commands prepare more
// transactions, so it repeats until none is left.
func (r *rebuilder) finishTransactions() error {
	for again := true; again; {
		again = false
		all := make(map[object.TransactionID]transaction)
		for id, p := range r.partitions {
			for _, record := range p.Transactions() {
				if all[record.ID] == nil {
					all[record.ID] = make(transaction)
				}
				all[record.ID][id] = record
			}
		}
		for id, t := range all {
			if !t.unfinished() {
				continue
			}
			again = true
			commit, doubtful := t.decide()
			if commit {
				r.report.Committed++
			} else {
				r.report.Aborted++
			}
			if doubtful {
				r.report.Doubtful++
			}
			for p, record := range t {
				if err := r.partitions[p].Finalize(id, commit && (record.State == command.TransactionPrepared || record.State == command.TransactionCommitted)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// resetTables makes the partitions' descriptors agree with the catalog. clock is the oracle's clock before the
// recovery.
func (r *rebuilder) resetTables(clock object.SchemaVersion) error {
	tables, inUse := r.oracle.Tables()
	var altered, emptied []object.TableID
	for _, p := range r.partitions {
		damage, err := p.ResetTables(tables, inUse, clock)
		if err != nil {
			return err
		}
		altered, emptied = append(altered, damage.Altered...), append(emptied, damage.Emptied...)
	}
	r.report.Altered, r.report.Emptied = r.tableNames(altered), r.tableNames(emptied)
	return nil
}

// resetCopies makes all copies of reference tables equal to their originals. Each object must already have one owner.
func (r *rebuilder) resetCopies() error {
	tables, _ := r.oracle.Tables()
	var repaired []object.TableID
	for _, t := range tables {
		if !t.Placement.Replicated {
			continue
		}
		originals := make(map[object.ID][]byte)
		for _, p := range r.partitions {
			if err := p.Rows(t.ID, func(id object.ID, row []byte) { originals[id] = slices.Clone(row) }); err != nil {
				return err
			}
		}
		for _, p := range r.partitions {
			if differed, err := p.SetCopies(t.ID, originals); err != nil {
				return err
			} else if differed {
				repaired = append(repaired, t.ID)
			}
		}
	}
	r.report.RepairedCopies = r.tableNames(repaired)
	return nil
}

// tableNames returns the sorted names of the catalog's tables with the given IDs. It ignores entry tables.
func (r *rebuilder) tableNames(ids []object.TableID) []string {
	names := make(map[string]bool)
	for _, id := range ids {
		if t := r.oracle.Snapshot().Tables.Get(id); t != nil {
			names[t.Name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// rebuildDirectory gives each stored object or placement group one owner, and records it in the directory and in
// the partitions' markers.
func (r *rebuilder) rebuildDirectory() error {
	arrived := func(to object.PartitionID, move object.LocationVersion) (bool, error) {
		if p := r.partitions[to]; p != nil {
			return p.Arrived(move)
		}
		return false, stored.Corrupt("destination of a move")
	}
	holdings, err := r.Scratch.Space(0)
	if err != nil {
		return err
	}
	missing := make(map[object.ID]bool) // departed, not arrived, and not found elsewhere yet
	for id, p := range r.partitions {
		departed, err := p.UndoDepartures(arrived)
		if err != nil {
			return err
		}
		for _, id := range departed {
			missing[id] = true
		}
		if err := addHoldings(holdings, id, p); err != nil {
			return err
		}
	}
	version, floor, err := r.oracle.ForgetMoves()
	if err != nil {
		return err
	}
	for _, p := range r.partitions {
		if err := p.ForgetMoves(floor); err != nil {
			return err
		}
	}
	err = chooseOwners(holdings, func(owners []state.Owner) error {
		items := make([]oraclestate.DirectoryItem, len(owners))
		for i, o := range owners {
			items[i] = oraclestate.DirectoryItem{ID: o.ID, Location: object.Location{Partition: o.Partition, Version: version}}
			r.report.Duplicates += min(len(o.Others), 1)
			delete(missing, o.ID)
		}
		for _, p := range r.partitions {
			if err := p.SetOwners(owners, version); err != nil {
				return err
			}
		}
		return r.oracle.SetLocations(items)
	})
	if err != nil {
		return err
	}
	r.report.LostInMoves = make(map[string]int)
	for id := range missing {
		for _, t := range r.oracle.TablesOf(id.Table()) {
			if !t.IndexEntries {
				r.report.LostInMoves[t.Name]++
			}
		}
	}
	return r.oracle.RemoveLocationsBefore(version)
}

// The holdings of all partitions are sorted in the scratch store. A key consists of the length of the directory id,
// the id, a byte that is 0 for a hidden copy, the location version and the partition. The last key of an id
// therefore names its best copy.
const (
	holdingPrefixBytes = 4
	holdingSuffixBytes = 1 + 8 + 4
	// holdingBatchBytes and ownersPerBatch limit the memory of one batch.
	holdingBatchBytes = 1 << 20
	ownersPerBatch    = 4096
)

func addHoldings(holdings *storage.Space, id object.PartitionID, p *state.Offline) error {
	b := holdings.NewWriteBatch()
	defer func() { b.Close() }()
	var key []byte
	err := p.Holdings(func(h state.Holding) error {
		visible := byte(1)
		if h.Hidden {
			visible = 0
		}
		key = append(append(binary.BigEndian.AppendUint32(key[:0], uint32(len(h.ID))), h.ID...), visible)
		key = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(key, uint64(h.Version)), uint32(id))
		if b.Set(key, nil); b.Bytes() < holdingBatchBytes {
			return nil
		}
		err := b.Commit(storage.NoSync)
		b.Close()
		b = holdings.NewWriteBatch()
		return err
	})
	if err != nil {
		return err
	}
	return b.Commit(storage.NoSync)
}

// chooseOwners passes the owner of each directory id to the callback, in batches.
func chooseOwners(holdings *storage.Space, each func([]state.Owner) error) error {
	var owners []state.Owner
	err := stored.ScanRange(holdings, nil, nil, func(key, _ []byte) error {
		id := object.ID(key[holdingPrefixBytes : len(key)-holdingSuffixBytes])
		p := object.PartitionID(binary.BigEndian.Uint32(key[len(key)-4:]))
		if n := len(owners); n > 0 && owners[n-1].ID == id {
			o := &owners[n-1]
			o.Others = slices.DeleteFunc(append(o.Others, o.Partition), func(other object.PartitionID) bool { return other == p })
			o.Partition = p
			return nil
		}
		if len(owners) == ownersPerBatch {
			if err := each(owners); err != nil {
				return err
			}
			owners = owners[:0]
		}
		owners = append(owners, state.Owner{ID: id, Partition: p})
		return nil
	})
	if err != nil {
		return err
	}
	return each(owners)
}
