package txn

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/changelist"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// writeChangeList adds the change list to the transaction's writes, so that it commits atomically with the rows. It must follow
// the last write of a row, and the last change of a publication.
func (t *Transaction) writeChangeList(ctx context.Context) error {
	l, set := &t.Changes, t.state.Set
	l.trackOwnAdditions()
	if len(l.tracked) == 0 {
		return nil
	}
	t.state.InChangeList = make(map[object.TableID]bool)
	for table := range set.Tables() {
		if l.Tracks(table) {
			t.state.InChangeList[table.ID] = true
		}
	}
	if l.entries.Len() == 0 && !l.catalogs.Changed() {
		return nil
	}
	set.UseTable(catalog.MessageTable())
	fallback := t.messagePartition()
	w := changelist.NewWriter(t.ID().String(), func(p object.PartitionID, piece []byte) error {
		t.Buffer.pieces++
		l.mgr.changeListBytes.Add(int64(len(piece)))
		if !slices.Contains(t.Buffer.piecePartitions, p) {
			t.Buffer.piecePartitions = append(t.Buffer.piecePartitions, p)
		}
		row := catalog.Message{Piece: true, Content: string(piece)}.Row()
		set.Create(catalog.MessageIDIn(p, t.opts.Database, t.nextMessageKey()), rwset.Place{Location: object.Location{Partition: p}}, row)
		return t.Buffer.EvictIfLarge(ctx)
	})
	// A change stays in the partition of its row. It thus adds no participant to the commit, and does not leave its region.
	err := l.entries.Each(ctx, func(e listEntry) error {
		fallback = cmp.Or(e.partition, fallback)
		return w.Add(fallback, e.seq, e.encoded)
	})
	if err != nil {
		return err
	}
	if err := w.Add(fallback, changelist.HeaderSeq, changelist.AppendHeader(nil, l.header())); err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return err
	}
	return t.Memory.Charge(ctx)
}

// trackOwnAdditions tracks the tables that the transaction has published after its last write to them, so that streams omit
// those writes.
func (l *ChangeList) trackOwnAdditions() {
	if !l.catalogs.Changed() {
		return
	}
	snap := l.catalogs.Visible()
	for _, s := range l.skipped {
		if t := snap.TableByOID(s.table); t != nil {
			l.Track(t)
		}
	}
}

func (l *ChangeList) header() *changelist.Header {
	h := &changelist.Header{Sources: l.sources}
	if l.catalogs.Changed() {
		h.Tables = slices.Sorted(maps.Keys(l.tracked))
		return h
	}
	h.Sources = slices.Clone(l.sources)
	for i := range h.Sources {
		h.Sources[i].Table = nil // the commit fails if the table has changed since
	}
	return h
}
