package state

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// While the change log has consumers, the oracle stores each change of the catalog as two deltas. Readers apply the forward deltas.
// The backward deltas turn the current catalog into that of an earlier timestamp, at which a reader starts.

// maxHistoryPageBytes is the size at which a page of forward deltas ends.
const maxHistoryPageBytes = 1 << 20

// historyKey returns the key of a delta. offset is Capture.End, which orders the deltas with the same timestamp.
func historyKey(direction byte, at hlc.Timestamp, offset int64) []byte {
	return binary.BigEndian.AppendUint64(numberKey(direction, uint64(at)), uint64(offset))
}

func decodeHistoryKey(key []byte) (at hlc.Timestamp, offset int64) {
	r := wire.NewReader(key[1:], storage.ErrCorrupt)
	return hlc.Timestamp(r.Fixed64()), int64(r.Fixed64())
}

// settledCatalog returns the catalog without the changes of ALTER TABLE jobs that may still be rolled back. Rows are written with the
// old descriptor until the fence has reached their partition.
//
// It omits the tables that are being dropped, because the types, routines and sequences that were dropped with them are already gone.
func (s *state) settledCatalog() *catalog.Snapshot {
	snap := s.snapshot()
	for _, j := range s.jobs {
		if j.Kind == JobAlter && j.Phase < PhaseInstall {
			snap.PutTable(j.Base)
		}
		if j.Kind != JobDrop || j.Phase >= PhaseInstall {
			continue
		}
		for _, d := range j.Tables {
			for _, sequence := range snap.Sequences(d) {
				snap.RemoveDefinition(sequence.OID)
				snap.RemoveEntry(sequence.OID)
			}
			snap.RemoveTable(d)
			snap.RemoveEntry(d.OID)
		}
	}
	return snap
}

// resetHistory makes the current catalog the base of the next delta.
func (s *state) resetHistory() {
	if s.recorded = nil; s.capture.Recording() {
		s.recorded = s.settledCatalog()
	}
}

// recordHistory stores the catalog changes of the command that was just executed.
func (t *applyContext) recordHistory(c Command) {
	if t.recorded == nil || !t.catalogChanged {
		return
	}
	before, after := new(*t.recorded), t.settledCatalog()
	before.Version = after.Version // the recorded version depends on when this replica last restarted
	t.recorded = after
	forward := DiffCatalogs(before, after)
	if forward.IsEmpty() {
		return
	}
	at := t.timestamps.Next()
	if f, ok := c.(*FinalizeCatalogTxn); ok && f.Timestamp != 0 {
		at = min(at, f.Timestamp)
	}
	offset := t.capture.End
	t.capture.End += int64(t.store.setJSON(historyKey(keyForwardDelta, at, offset), forward.sorted()))
	t.capture.End += int64(t.store.setJSON(historyKey(keyBackwardDelta, at, offset), DiffCatalogs(after, before).sorted()))
	t.store.setJSON([]byte{keyCapture}, &t.capture)
}

// sorted puts the lists of d into the same order on all replicas, and returns d.
func (d *CatalogDelta) sorted() *CatalogDelta {
	slices.SortFunc(d.Tables, func(a, b *catalog.Table) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(d.Entries, func(a, b *catalog.Entry) int { return cmp.Compare(a.OID, b.OID) })
	slices.SortFunc(d.Definitions, func(a, b *catalog.Definition) int { return cmp.Compare(a.OID, b.OID) })
	slices.Sort(d.Removed)
	slices.Sort(d.RemovedEntries)
	slices.Sort(d.RemovedDefinitions)
	return d
}

// trimHistory deletes the deltas up to a timestamp.
func (t *applyContext) trimHistory(floor hlc.Timestamp) {
	c := &t.capture
	if floor <= c.Floor {
		return
	}
	t.store.b.DeleteRange([]byte{keySequenceHistory}, historyKey(keySequenceHistory, floor+hlc.Tick, 0))
	if c.Floor = floor; c.End > c.Start {
		kept, err := t.store.b.FirstKeys(historyKey(keyForwardDelta, floor+hlc.Tick, 0), []byte{keyForwardDelta + 1}, 1)
		if c.Start = c.End; err != nil {
			t.store.fail(err)
		} else if len(kept) > 0 {
			_, c.Start = decodeHistoryKey(kept[0])
		}
		for _, direction := range []byte{keyForwardDelta, keyBackwardDelta} {
			t.store.b.DeleteRange([]byte{direction}, historyKey(direction, floor+hlc.Tick, 0))
		}
	}
	t.store.setJSON([]byte{keyCapture}, c)
}

// historyView is the state of the history that readers see.
type historyView struct {
	catalog *catalog.Snapshot // the settled catalog; nil unless the history is being recorded
	end     int64             // Capture.End for that catalog
	// prepared is the timestamp at which the committing catalog transaction was prepared, or 0. Its delta will get the later
	// timestamp of its rows.
	prepared hlc.Timestamp
}

func (s *state) historyView() historyView {
	v := historyView{catalog: s.recorded, end: s.capture.End}
	if s.prepared != nil {
		v.prepared = s.prepared.PreparedAt
	}
	return v
}

// readHistory calls read with the history after a timestamp, and returns the timestamp up to which that is complete. The caller
// must obtain applied from replication.RaftGroup.Timestamp before the call.
func (m *Machine) readHistory(after, applied hlc.Timestamp, read func(snap *storage.Snapshot, v *historyView, resolved hlc.Timestamp) error) error {
	m.mu.RLock()
	v := m.history
	m.mu.RUnlock()
	if v.prepared != 0 {
		applied = min(applied, v.prepared)
	}
	snap, err := m.space.Load().Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close()
	var c Capture
	if b, found, err := snap.Get(nil, []byte{keyCapture}); err != nil {
		return err
	} else if found {
		if err := format.Unmarshal(b, &c); err != nil {
			return err
		}
	}
	if v.catalog == nil || !c.Recording() || c.Floor > after {
		return changelog.ErrDiscarded
	}
	return read(snap, &v, applied)
}

// CatalogAt returns the catalog as of a timestamp, or nil if that is not decided yet. The error is changelog.ErrDiscarded if the history
// does not reach back that far. See readHistory for applied.
func (m *Machine) CatalogAt(at, applied hlc.Timestamp) (past *catalog.Snapshot, err error) {
	err = m.readHistory(at, applied, func(snap *storage.Snapshot, v *historyView, resolved hlc.Timestamp) (err error) {
		if resolved < at {
			return nil
		}
		it, err := snap.NewIterator(historyKey(keyBackwardDelta, at+hlc.Tick, 0), []byte{keyBackwardDelta + 1})
		if err != nil {
			return err
		}
		past = v.catalog
		for ok := it.Last(); ok && err == nil; ok = it.Prev() {
			if _, offset := decodeHistoryKey(it.Key()); offset >= v.end {
				continue // the snapshot is newer than v
			}
			var d *CatalogDelta
			if d, err = DecodeDelta(it.Value()); err == nil {
				past, err = d.Apply(past)
			}
		}
		return errors.Join(err, it.Err(), it.Close())
	})
	return past, err
}

// HistoryPage lists consecutive changes of the catalog.
type HistoryPage struct {
	Deltas []TimestampedDelta `json:"deltas"`
	// Resolved is the timestamp up to which there are no others.
	Resolved hlc.Timestamp `json:"resolved"`
}

// TimestampedDelta is an encoded CatalogDelta and the timestamp at which it takes effect.
type TimestampedDelta struct {
	Timestamp hlc.Timestamp   `json:"timestamp"`
	Delta     json.RawMessage `json:"delta"`
}

// CatalogHistory returns the next changes after a timestamp. The arguments and errors are those of CatalogAt.
func (m *Machine) CatalogHistory(after, applied hlc.Timestamp) (page HistoryPage, err error) {
	err = m.readHistory(after, applied, func(snap *storage.Snapshot, _ *historyView, resolved hlc.Timestamp) error {
		if page.Resolved = resolved; resolved <= after {
			return nil
		}
		it, err := snap.NewIterator(historyKey(keyForwardDelta, after+hlc.Tick, 0), historyKey(keyForwardDelta, resolved+hlc.Tick, 0))
		if err != nil {
			return err
		}
		bytes := 0
		for ok := it.First(); ok; ok = it.Next() {
			at, _ := decodeHistoryKey(it.Key())
			if bytes >= maxHistoryPageBytes && at > page.Deltas[len(page.Deltas)-1].Timestamp {
				page.Resolved = at - hlc.Tick
				break
			}
			page.Deltas, bytes = append(page.Deltas, TimestampedDelta{at, slices.Clone(it.Value())}), bytes+len(it.Value())
		}
		return errors.Join(it.Err(), it.Close())
	})
	return page, err
}

// PreparedAt returns the timestamp at which a catalog transaction was prepared, or 0.
func (m *Machine) PreparedAt(txn object.TransactionID) hlc.Timestamp {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if c := m.st.catalogTxns[txn]; c != nil {
		return c.PreparedAt
	}
	return 0
}
