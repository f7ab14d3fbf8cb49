package outcomes

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// Outcomes are stored as one record per log entry and sender node:
//
//	prefix + len(node) node slot -> index, incarnation, base, (sequence, outcome)...

// recordRef identifies a stored record, which holds one sender's outcomes from one log entry. The field slot is part
// of the record's key. Keys are reused, so slot is the index of the first log entry that used this key. The field
// named last is the highest sequence number in the record, or 0 if the record has no outcomes.
type recordRef struct{ slot, last uint64 }

// Store writes to the batch the changes made by the log entry at index.
func (w *DedupTable) Store(b *storage.Batch, index uint64) {
	for _, s := range w.touched {
		w.store(b, s, index)
		s.fresh, s.freshLast, s.touched, s.obsolete = s.fresh[:0], 0, false, false
	}
	w.touched = w.touched[:0]
}

// store writes one record with the current log entry's changes to a sender's window. If an older record holds only
// forgotten outcomes, its key is reused.
func (w *DedupTable) store(b *storage.Batch, s *senderWindow, index uint64) {
	if len(s.fresh) == 0 && !s.obsolete && s.base == s.storedBase && len(s.stored) > 0 {
		return // nothing changed
	}
	forgotten := 0
	for forgotten < len(s.stored) && (s.obsolete || s.stored[forgotten].last < s.base) {
		forgotten++
	}
	slot := index
	for i, r := range s.stored[:forgotten] {
		if i == 0 {
			slot = r.slot
			continue
		}
		b.Delete(w.keyOf(s.node, r.slot))
	}
	w.value = binary.AppendUvarint(w.value[:0], index)
	w.value = binary.AppendUvarint(w.value, s.incarnation)
	w.value = append(binary.AppendUvarint(w.value, s.base), s.fresh...)
	b.Set(w.keyOf(s.node, slot), w.value)
	s.stored, s.storedBase = append(s.stored[forgotten:], recordRef{slot, s.freshLast}), s.base
}

// keyOf returns the key of a record. The result is valid until the next call.
func (w *DedupTable) keyOf(node object.NodeID, slot uint64) []byte {
	w.key = binary.AppendUvarint(append(w.key[:0], w.prefix), uint64(len(node)))
	w.key = binary.BigEndian.AppendUint64(append(w.key, node...), slot)
	return w.key
}

// decodedRecord is a stored record of outcomes with its header decoded.
type decodedRecord struct {
	slot, index, incarnation, base uint64
	results                        []byte
}

// Load rebuilds the table from the store.
func (w *DedupTable) Load(r storage.Reader) error {
	records := make(map[object.NodeID][]decodedRecord)
	it, err := r.NewIterator([]byte{w.prefix}, []byte{w.prefix + 1})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var node object.NodeID
		var one decodedRecord
		node, one, err = decode(it.Key()[1:], slices.Clone(it.Value()))
		records[node] = append(records[node], one)
	}
	if err == nil {
		err = it.Err()
	}
	if closeErr := it.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return err
	}
	for node, list := range records {
		slices.SortFunc(list, func(a, b decodedRecord) int { return cmp.Compare(a.index, b.index) })
		newest := list[len(list)-1]
		s := &senderWindow{node: node, incarnation: newest.incarnation, base: newest.base, storedBase: newest.base}
		for _, one := range list {
			last, err := s.decodeResults(one.results)
			if err != nil {
				return err
			}
			s.stored = append(s.stored, recordRef{one.slot, last})
		}
		w.bySender[node] = s
	}
	return nil
}

// decodeResults adds the outcomes of a stored record to the window, and returns the highest sequence number.
func (s *senderWindow) decodeResults(b []byte) (last uint64, err error) {
	for in := wire.NewReader(b, errCorrupt); in.Len() > 0; {
		sequence, outcome := in.Uvarint(), in.Bytes()
		if err := in.Err(); err != nil {
			return 0, err
		}
		last = max(last, sequence)
		if len(outcome) == 0 {
			outcome = nil
		}
		s.keep(sequence, outcome)
	}
	return last, nil
}

var errCorrupt = fmt.Errorf("outcomes: results: %w", storage.ErrCorrupt)

// decode decodes a record's key (without the prefix) and value. The results alias value.
func decode(key, value []byte) (node object.NodeID, r decodedRecord, err error) {
	k, v := wire.NewReader(key, errCorrupt), wire.NewReader(value, errCorrupt)
	node, r.slot = object.NodeID(k.Bytes()), k.Fixed64()
	r.index, r.incarnation, r.base = v.Uvarint(), v.Uvarint(), v.Uvarint()
	r.results = v.Rest()
	return node, r, cmp.Or(k.Done(), v.Err())
}
