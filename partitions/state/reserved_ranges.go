package state

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// See DESIGN.md, "Reserved ranges".

// IsSpanFree reports whether a span has no stored objects, and no transaction other than by may have staged one. It may be called
// at any time, and takes long if many objects of the span were deleted recently.
func (m *Machine) IsSpanFree(by object.TransactionID, span command.Span) (bool, error) {
	// The intents come first, because they are removed only after their objects have been stored.
	if m.locks.Intents.Overlaps(nil, []command.Span{span}, func(i locks.Intent) bool { return i.Transaction != by }) {
		return false, nil
	}
	space := m.ReadSpace.Load()
	if space == nil {
		return false, storage.ErrClosed
	}
	it, err := space.NewIterator(objects.AppendKey(nil, span.Start), objects.AppendKey(nil, span.End))
	if err != nil {
		return false, err
	}
	found := it.First()
	return !found, cmp.Or(it.Err(), it.Close())
}

// reserveRange executes a Prepare with ReservesRange. The leader guarantees that the range is empty.
func (p *prepareExecution) reserveRange() (*command.Vote, error) {
	for _, step := range [...]func() (*command.Vote, error){p.admit, p.checkSchema} {
		if vote, err := step(); vote != nil || err != nil {
			return vote, err
		}
	}
	x, b, t := p.x, p.b, p.t
	if b.Evaluated == nil || !b.More || !b.Continues || len(b.Part.Ranges) != 1 || len(b.Part.Ranges[0].Spans) != 1 {
		return malformedPrepare("reservation of a range"), nil
	}
	table, span := x.m.live.Tables.Get(b.Part.Ranges[0].Table), b.Part.Ranges[0].Spans[0]
	switch {
	case !slices.Contains(t.held.Ranges, locks.Range{Span: span, Mode: command.LockSparse}):
	case len(x.m.hidden.Overlapping(span)) > 0 || !x.mayHide(t, table, span) || x.othersHaveLocks(t, span):
	case x.fillsWithoutReservation(table): // building the indexes afterwards is cheaper
	case len(table.Unbuilt) > 0: // the build would read the hidden rows
	case slices.ContainsFunc(table.Indexes, (*index.Index).Inverted): // a batch has too many terms for one log entry
	case b.Revision != 0 && x.m.changeLog.Capturing():
	default:
		l := stored.BulkLoad{Span: span, Next: span.Start}
		if b.Revision == 0 { // the transaction's other rows share a chosen revision
			l.Revision = p.stagedRevision()
		}
		x.beginInPlace(t, l)
		x.saveTransaction(t)
		return &command.Vote{InPlace: true}, nil
	}
	return &command.Vote{}, nil
}

// visitLoadedRows passes the stored rows of a reserved range to visit, and advances l.Next as far as the budget allows. visit may
// delete its row.
func (x *applyContext) visitLoadedRows(l *stored.BulkLoad, budget *writeBudget, visit func(*writes.BufferedObject)) error {
	if !budget.hasCapacity() {
		return nil
	}
	table, next := x.m.live.Tables.Get(l.Start.Table()), l.End
	before := x.m.sizes.byTable[table.Desc.ID]
	x.flush()
	err := x.scanInPieces(command.Span{Start: l.Next, End: l.End}, func(c *writes.BufferedObject, _ int) (bool, error) {
		if !budget.hasCapacity() {
			next = c.ID
			return false, nil
		}
		budget.charge(table, len(c.Record.Row), 0)
		visit(c)
		return true, nil
	})
	x.flush()
	x.m.transactions.mu.Lock()
	defer x.m.transactions.mu.Unlock()
	l.Next = next
	l.Size = l.Size.Minus(before.Minus(x.m.sizes.byTable[table.Desc.ID]))
	return err
}

// hasIndexedRows reports whether a bulk load has index entries, which a range deletion of its rows would leave behind.
func (x *applyContext) hasIndexedRows(l stored.BulkLoad) bool {
	return l.Next != "" && l.Next < l.End && len(x.m.live.Tables.Get(l.Start.Table()).Indexes) > 0
}

// deleteIndexedRows deletes rows for which hasIndexedRows is true, as far as the budget allows. The caller must then abort t.
func (x *applyContext) deleteIndexedRows(t *transaction, budget *writeBudget) error {
	for i := range t.BulkLoads {
		if l := &t.BulkLoads[i]; x.hasIndexedRows(*l) {
			if err := x.visitLoadedRows(l, budget, x.Remove); err != nil {
				return err
			}
		}
	}
	return nil
}

// captureBulkLoads records the rows that a committed transaction has written in place, as far as the budget allows. The caller
// must save the transaction record.
func (x *applyContext) captureBulkLoads(t *transaction, budget *writeBudget) error {
	if len(t.BulkLoads) == 0 {
		return nil
	}
	ended := func(l stored.BulkLoad) bool {
		return l.Next == l.End || !x.m.changeLog.Capturing() || l.Start.Table().HoldsCopies()
	}
	for i := range t.BulkLoads {
		l := &t.BulkLoads[i]
		if ended(*l) {
			continue
		}
		err := x.visitLoadedRows(l, budget, func(c *writes.BufferedObject) {
			if c.Record.Revision == l.Revision {
				x.recordChange(command.Change{Timestamp: t.Timestamp, ID: c.ID, New: x.Clone(c.Record.Row)}) // the batch retains a large row
			}
		})
		if err != nil {
			return err
		}
	}
	x.removeBulkLoads(t, ended)
	return nil
}

// captureLoadedRow records the creation of a row that is being replaced, if captureBulkLoads has yet to reach it.
func (x *applyContext) captureLoadedRow(id object.ID, old objects.Record) {
	for _, t := range x.m.transactions.installing {
		for _, l := range t.BulkLoads {
			if old.Revision == l.Revision && l.Next <= id && id < l.End {
				x.recordChange(command.Change{Timestamp: t.Timestamp, ID: id, New: x.Clone(old.Row)})
			}
		}
	}
}
