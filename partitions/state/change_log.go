package state

import (
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// See DESIGN.md, "The change log".

// maxEntryChangeBytes limits the records of one log entry, whose batch is in memory. The leader keeps entries far smaller, but
// knows only the average size of the rows that they replace. At the limit, the partition discards its change log.
const maxEntryChangeBytes = 256 << 20

// maxChangePageBytes limits ChangeRequest.MaxBytes.
const maxChangePageBytes = 4 << 20

// oldestUnfinished is the transaction with the lowest timestamp among those that are prepared or partly applied.
type oldestUnfinished struct {
	id        object.TransactionID
	timestamp hlc.Timestamp
}

// capture records that the transaction with the timestamp x.commitTime replaces an object. A nil row means that the object is
// absent. The batch must still have the old row, if only its summary was read.
func (x *applyContext) capture(id object.ID, old objects.Record, row []byte) (err error) {
	l := &x.m.changeLog
	if !l.Capturing() || x.commitTime <= l.Floor || id.Table().HoldsCopies() || old.Row == nil && row == nil {
		return nil
	}
	if old.OmittedBytes > 0 {
		var found bool
		if old, found, err = x.read(id); err != nil {
			return err
		} else if !found {
			return stored.Corrupt("object")
		}
	}
	x.key, x.value = stored.AppendChangeKey(x.key[:0], x.commitTime, id), stored.AppendChangeHeader(x.value[:0], l.End, old.Row)
	x.batch.SetParts(x.key, x.value, row)
	size := int64(len(x.key) + len(x.value) + len(row))
	l.End, x.changeBytes, x.changeLogChanged = l.End+size, x.changeBytes+size, true
	if l.End-l.Start > l.MaxBytes || x.changeBytes > maxEntryChangeBytes {
		x.discardChanges()
	}
	return nil
}

// captureWrite records the changes of a Write that has just succeeded.
func (x *applyContext) captureWrite() error {
	if !x.m.changeLog.Capturing() {
		return nil
	}
	x.commitTime = x.clock.Next()
	for _, u := range x.undoObjects {
		if u.command == x.command { // an earlier element has the old row
			continue
		}
		if err := x.capture(u.cell.ID, u.record, u.cell.Record.Row); err != nil {
			return err
		}
	}
	return nil
}

// captureEffect is like capture for an effect, and charges the copy of the old row to the budget.
func (x *applyContext) captureEffect(id object.ID, old objects.Record, e stored.Effect, budget *writeBudget) error {
	if !x.m.changeLog.Capturing() {
		return nil
	}
	budget.bytes -= old.RowBytes()
	if !e.Present {
		e.Record.Row = nil
	}
	return x.capture(id, old, e.Record.Row)
}

// discardChanges deletes all records, and raises the floor above them. Every reader that still needs one of them fails.
func (x *applyContext) discardChanges() {
	l := &x.m.changeLog
	if l.End > l.Start {
		x.batch.DeleteRange([]byte{stored.PrefixChanges}, []byte{stored.PrefixChanges + 1})
	}
	l.Floor, l.Start, x.changeLogChanged = x.clock.Last(), l.End, true
}

// trimChanges raises the floor, and deletes the records up to it.
func (x *applyContext) trimChanges(floor hlc.Timestamp) error {
	l := &x.m.changeLog
	if !l.Capturing() || floor <= l.Floor {
		return nil
	}
	l.Floor, x.changeLogChanged = floor, true
	if l.End == l.Start {
		return nil
	}
	kept := stored.AppendChangeKey(nil, floor+hlc.Tick, "")
	l.Start = l.End
	err := stored.ScanRange(x.batch, kept, []byte{stored.PrefixChanges + 1}, func(key, value []byte) (err error) {
		if _, l.Start, err = stored.DecodeChange(key, value); err != nil {
			return err
		}
		return errBudgetExhausted
	})
	x.batch.DeleteRange([]byte{stored.PrefixChanges}, kept)
	if errors.Is(err, errBudgetExhausted) {
		return nil
	}
	return err
}

// retainChanges starts, trims or stops the change log.
func (x *applyContext) retainChanges(b *command.RetainChanges) (*command.Result, error) {
	l := &x.m.changeLog
	switch {
	case b.Generation < l.Generation:
		return &command.Result{}, nil
	case x.clock.Last() == 0, b.Generation > l.Generation && x.m.handsOverSchema():
		return &command.Result{Rejection: &command.Rejection{Reason: command.Busy}}, nil
	case !l.Capturing() || b.MaxBytes <= 0:
		x.discardChanges()
	}
	l.Generation, l.MaxBytes, x.changeLogChanged = b.Generation, max(b.MaxBytes, 0), true
	x.m.inFlightChanged = true // publishes the oldest unfinished transaction
	return &command.Result{}, x.trimChanges(min(b.After, hlc.Max))
}

// inheritChangeLog makes the new partition of a slot split capture changes if its source does.
func (x *applyContext) inheritChangeLog(source stored.ChangeLog) {
	if source.Start, source.End = 0, 0; source != x.m.changeLog {
		x.m.changeLog, x.changeLogChanged = source, true
	}
}

func (x *applyContext) saveChangeLog() {
	if x.changeLogChanged {
		x.changeLogChanged = false
		x.value = x.m.changeLog.Append(x.value[:0])
		x.batch.Set([]byte{stored.PrefixChangeLog}, x.value)
		x.m.capturing.Store(x.m.changeLog.Capturing())
	}
}

// publishUnfinished tells ReadChanges which records may still be missing from the store.
func (m *Machine) publishUnfinished() {
	var oldest *oldestUnfinished
	if m.changeLog.Capturing() {
		for _, t := range m.transactions.byID {
			unfinished := t.State == command.TransactionPrepared && t.Staged > 0 || t.PartlyApplied()
			if unfinished && (oldest == nil || t.Timestamp < oldest.timestamp) {
				oldest = &oldestUnfinished{t.ID, t.Timestamp}
			}
		}
	}
	m.unfinished.Store(oldest)
}

// ReadChanges answers a request for records. The caller must obtain applied from replication.RaftGroup.Timestamp before the
// call. ReadChanges may be called at any time, on any replica.
func (m *Machine) ReadChanges(q *command.ChangeRequest, applied hlc.Timestamp) (*command.ChangePage, error) {
	page := &command.ChangePage{Resolved: applied}
	// This must precede the snapshot, which then has the records of any transaction that is no longer listed.
	if t := m.unfinished.Load(); t != nil && t.timestamp <= applied {
		page.Resolved, page.Blocker = max(t.timestamp, hlc.Tick)-hlc.Tick, t.id
	}
	space := m.ReadSpace.Load()
	if space == nil {
		return nil, storage.ErrClosed
	}
	snap, err := space.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	l, err := stored.ReadChangeLog(snap)
	if err != nil {
		return nil, err
	}
	page.ChangeLogStatus = command.ChangeLogStatus{Generation: l.Generation, Capturing: l.Capturing(), Floor: l.Floor, Bytes: l.End - l.Start}
	if q.MaxBytes == 0 {
		page.BulkLoading = m.transactions.hasInPlaceLoads()
		return page, nil
	}
	return page, readChangePage(snap, q, page)
}

// readChangePage adds the requested records to page.
func readChangePage(r storage.Reader, q *command.ChangeRequest, page *command.ChangePage) error {
	lower, upper := stored.AppendChangeKey(nil, q.After+hlc.Tick, ""), []byte{stored.PrefixChanges + 1}
	if q.AfterID != "" {
		lower = append(stored.AppendChangeKey(nil, q.After, q.AfterID), 0)
	}
	if !q.Unresolved {
		upper = stored.AppendChangeKey(nil, page.Resolved+hlc.Tick, "")
	}
	if string(lower) >= string(upper) {
		return nil
	}
	left := min(q.MaxBytes, maxChangePageBytes)
	err := stored.ScanRange(r, lower, upper, func(key, value []byte) error {
		if left <= 0 {
			return errBudgetExhausted
		}
		left -= len(key) + len(value)
		c, _, err := stored.DecodeChange(key, slices.Clone(value))
		page.Changes = append(page.Changes, c)
		return err
	})
	if page.More = errors.Is(err, errBudgetExhausted); page.More {
		return nil
	}
	return err
}

// hasInPlaceLoads reports whether any transaction has uncommitted rows under their final keys.
func (l *transactionTable) hasInPlaceLoads() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.byID {
		if len(t.BulkLoads) > 0 {
			return true
		}
	}
	return false
}

// captureCost returns the cost of copying a row of a table to the change log, in the units of objectCost.
func (m *Machine) captureCost(id object.TableID) int {
	if !m.capturing.Load() {
		return 0
	}
	return 1 + m.AverageRowBytes(id)/readBytesPerCost
}
