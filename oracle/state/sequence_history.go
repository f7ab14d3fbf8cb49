package state

import (
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// A sequence advances too often to record each step, and a later position serves a reader of the change log just as well. The
// oracle therefore records only the positions that it discards.

// recordSequence stores the position of a sequence before the caller removes or sets it.
func (t *applyContext) recordSequence(state object.OID) {
	s, used := t.sequences[state]
	if !used || t.recorded == nil {
		return
	}
	// The margin puts the record after the catalog change of the same command, whose timestamp is taken later.
	v := changelog.SequenceVersion{State: state, Position: s.SequencePosition, Replaced: t.timestamps.Next().Add(time.Microsecond)}
	t.capture.End += int64(t.store.setJSON(historyKey(keySequenceHistory, v.Replaced, int64(state)), &v))
	t.store.setJSON([]byte{keyCapture}, &t.capture)
}

// SequenceHistory returns the versions of the requested sequences, up to the first one after q.Until. The versions of each sequence
// are in the order of time. The error is changelog.ErrDiscarded if the history does not reach back to q.After.
func (m *Machine) SequenceHistory(q *changelog.SequenceRequest) (versions []changelog.SequenceVersion, err error) {
	err = m.readHistory(q.After, 0, func(snap *storage.Snapshot, _ *historyView, _ hlc.Timestamp) error {
		wanted := make(map[object.OID]bool, len(q.States))
		for _, state := range q.States {
			wanted[state] = true
		}
		it, err := snap.NewIterator(historyKey(keySequenceHistory, q.After+hlc.Tick, 0), []byte{keySequenceHistory + 1})
		if err != nil {
			return err
		}
		for ok := it.First(); ok && err == nil; ok = it.Next() {
			if at, state := decodeHistoryKey(it.Key()); wanted[object.OID(state)] {
				var v changelog.SequenceVersion
				err = format.Unmarshal(it.Value(), &v)
				versions, wanted[object.OID(state)] = append(versions, v), at <= q.Until
			}
		}
		if err = errors.Join(err, it.Err(), it.Close()); err != nil {
			return err
		}
		for _, state := range q.States {
			if !wanted[state] {
				continue
			}
			// The state in memory may be ahead of snap, and lack a position that snap has not recorded yet.
			value, found, err := snap.Get(nil, sequenceStateKey(state))
			if found && err == nil {
				var s SequenceState
				s, err = decodeSequenceState(value)
				versions = append(versions, changelog.SequenceVersion{State: state, Position: s.SequencePosition})
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return versions, err
}
