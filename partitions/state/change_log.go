package state

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// See DESIGN.md, "The change log".

// maxEntryChangeBytes limits the records of one stream in one log entry, whose batch is in memory. The leader keeps entries far
// smaller, unless the rows grow between its estimate and the entry. At the limit, the partition discards the stream.
const maxEntryChangeBytes = 256 << 20

// maxChangePageBytes limits ChangeRequest.MaxBytes.
const maxChangePageBytes = 4 << 20

// oldestUnfinished is the transaction with the lowest timestamp among those that are prepared or partly applied.
type oldestUnfinished struct {
	id        object.TransactionID
	timestamp hlc.Timestamp
}

// reservePositions advances the clock by one tick for each change, before a transaction takes its timestamp. A stream numbers the
// changes backwards from that timestamp, so their positions then follow those of the earlier transactions. All replicas must issue
// the same timestamps, so this begins with ByDatabase, which has the same format version.
func (x *applyContext) reservePositions(changes int) {
	if l := &x.m.changeLog; l.Capturing() && l.ByDatabase && x.clock.Last() != 0 {
		x.clock.Raise(x.clock.Last() + hlc.Timestamp(changes)*hlc.Tick)
	}
}

// pieceBytesPerTick is the size of the changes in a change list for which one tick has enough positions.
const pieceBytesPerTick = 32

// positions returns the argument of reservePositions for the buffered changes. A piece of a change list may have many.
func (g *stagingBuffer) positions() int {
	n := len(g.changed)
	for _, c := range g.changed {
		if catalog.MessagePartition(c.ID) != 0 {
			n += len(c.Record.Row) / pieceBytesPerTick
		}
	}
	return n
}

// capture records that the transaction with the timestamp x.commitTime replaces an object. A nil row means that the object is
// absent. The batch must still have the old row, if only its summary was read.
func (x *applyContext) capture(id object.ID, old objects.Record, row []byte, order uint32) (err error) {
	l := &x.m.changeLog
	if !l.Capturing() || x.commitTime <= l.Floor || id.Table().HoldsCopies() || old.Row == nil && row == nil {
		return nil
	}
	if x.commitTime <= x.streamOf(id).Floor {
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
	x.captureLoadedRow(id, old)
	x.recordChange(command.Change{Timestamp: x.commitTime, ID: id, Old: old.Row, New: row, Order: order})
	return nil
}

// recordChange writes one record, unless its timestamp is at or below a floor.
func (x *applyContext) recordChange(c command.Change) {
	l, s := &x.m.changeLog, x.streamOf(c.ID)
	if c.Timestamp <= max(l.Floor, s.Floor) {
		return
	}
	x.key, x.value = s.AppendKey(x.key[:0], c.Timestamp, c.ID), stored.AppendChangeHeader(x.value[:0], s.End, c.Order, c.Old)
	x.batch.SetParts(x.key, x.value, c.New)
	size := int64(len(x.key) + len(x.value) + len(c.New))
	s.End += size
	x.m.changeStreams.bytes += size
	x.changeBytes[s.Database] += size
	if x.changeBytes[s.Database] > maxEntryChangeBytes {
		x.discardStream(s)
		s.EntryTooLarge = s.Database != 0
	}
	if x.m.changeStreams.bytes > l.MaxBytes {
		x.discardStream(slices.MaxFunc(x.m.allStreams(), func(a, b *stored.ChangeStream) int { return cmp.Compare(a.Bytes(), b.Bytes()) }))
	}
}

// captureWrite records the changes of a Write that has just succeeded.
func (x *applyContext) captureWrite() error {
	if !x.m.changeLog.Capturing() {
		return nil
	}
	x.reservePositions(len(x.undoObjects))
	x.commitTime = x.clock.Next()
	for _, u := range x.undoObjects {
		if u.command == x.command { // an earlier element has the old row
			continue
		}
		if err := x.capture(u.cell.ID, u.record, u.cell.Record.Row, 0); err != nil {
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
	return x.capture(id, old, e.Record.Row, e.Order)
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
	l.Generation, l.MaxBytes, l.ByDatabase = b.Generation, max(b.MaxBytes, 0), b.ByDatabase
	x.touchStream(&l.ChangeStream)
	x.m.inFlightChanged = true // publishes the oldest unfinished transaction
	return &command.Result{}, x.trimChanges(b)
}

// inheritChangeLog makes the new partition of a slot split capture changes if its source does.
func (x *applyContext) inheritChangeLog(source stored.ChangeLog) {
	if source.Start, source.End = 0, 0; source != x.m.changeLog {
		x.m.changeStreams.bytes -= x.m.changeLog.Bytes()
		x.m.changeLog = source
		x.touchStream(&x.m.changeLog.ChangeStream)
	}
}

// publishUnfinished tells ReadChanges which records may still be missing from the store.
func (m *Machine) publishUnfinished() {
	var oldest *oldestUnfinished
	if m.changeLog.Capturing() {
		for _, t := range m.transactions.byID {
			voted := t.State == command.TransactionPrepared || t.State == command.TransactionCommitted
			unfinished := voted && t.Staged+len(t.BulkLoads) > 0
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
	page.ChangeLogStatus = command.ChangeLogStatus{Generation: l.Generation, Capturing: l.Capturing(), Floor: l.Floor, Bytes: l.Bytes()}
	streams, err := stored.ReadChangeStreams(snap, q.Database)
	if err != nil {
		return nil, err
	}
	for _, s := range streams {
		page.Bytes += s.Bytes()
		if q.MaxBytes == 0 {
			floor := command.DatabaseFloor{Database: s.Database, Floor: s.Floor}
			page.Databases = append(page.Databases, command.DatabaseChanges{DatabaseFloor: floor, Bytes: s.Bytes(), EntryTooLarge: s.EntryTooLarge})
		} else {
			page.Floor = max(page.Floor, s.Floor)
		}
	}
	if q.MaxBytes == 0 {
		page.BulkLoading = m.transactions.hasUnrecordableLoads()
		return page, nil
	}
	return page, readChangePage(snap, append(streams, l.ChangeStream), q, page)
}

// hasUnrecordableLoads reports whether any transaction has uncommitted rows that the change log cannot record.
func (l *transactionTable) hasUnrecordableLoads() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.byID {
		if slices.ContainsFunc(t.BulkLoads, isUnrecordable) {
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

// largeCaptureCost returns the cost that captureCost omits if an object's row is large and exceeds the average of its table.
func (m *Machine) largeCaptureCost(id object.ID) int {
	space := m.ReadSpace.Load()
	if !m.capturing.Load() || space == nil {
		return 0
	}
	bytes := m.Cache.RowBytes(id)
	if bytes == 0 { // errors are left to the apply goroutine
		if b, found, _ := space.Get(nil, stored.AppendObjectKey(nil, stored.PrefixRowSummaries, id)); found {
			summary, _ := indexes.DecodeRowSummary(b)
			bytes = summary.Record.RowBytes()
		}
	}
	if bytes < indexes.MinSummarizedRowBytes {
		return 0
	}
	return max(bytes-m.AverageRowBytes(id.Table()), 0) / readBytesPerCost
}
