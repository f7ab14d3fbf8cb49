package txn

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// Emit adds a logical decoding message to the transaction, after its writes so far. The message becomes a write only at commit,
// so statements never see its table.
func (t *Transaction) Emit(ctx context.Context, prefix, content string) error {
	return t.Events.Add(ctx, notify.Event{Kind: notify.Emits, Channel: prefix, Payload: content, WriteSeq: t.state.Set.NextWriteSeq()})
}

// EmitAlone commits a non-transactional message, and returns its timestamp. The errors are those of Transaction.Commit.
func (mgr *Manager) EmitAlone(ctx context.Context, opts Options, prefix, content string) (hlc.Timestamp, error) {
	t := mgr.Begin(opts)
	defer t.Rollback()
	if err := t.Emit(ctx, prefix, content); err != nil {
		return 0, err
	}
	if err := t.writeMessages(ctx, false); err != nil {
		return 0, err
	}
	c := t.newCommitter()
	err := c.commitRows(ctx)
	return c.committedAt, err
}

// writeMessages adds the transaction's messages to its writes.
func (t *Transaction) writeMessages(ctx context.Context, transactional bool) error {
	messages := t.Events.Messages()
	if len(messages) == 0 {
		return nil
	}
	set, snap, table, p := t.state.Set, t.Catalog(), catalog.MessageTable(), t.messagePartition()
	set.UseTable(table)
	for i, m := range messages {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		var id object.ID
		if snap.Cluster.Has(format.EveryChange) {
			id = catalog.MessageIDIn(p, t.opts.Database, t.nextMessageKey())
		} else {
			id = t.hashedMessageID(snap, table, p)
		}
		row := catalog.Message{Transactional: transactional, Prefix: m.Channel, Content: m.Payload}.Row()
		set.Read(id, rwset.Place{}, 0, command.UsedColumns{})
		set.WriteInBatch(id, command.EffectPut, row, m.WriteSeq-1)
	}
	return t.Memory.Charge(ctx)
}

// messagePartition returns a partition that the transaction writes anyway, if possible. Messages in it need no two-phase commit,
// and stay in the region of the rows.
func (t *Transaction) messagePartition() object.PartitionID {
	for _, o := range t.state.Set.Objects() {
		if o.Kind != command.EffectNone && o.Partition != 0 {
			return o.Partition
		}
	}
	if p := cmp.Or(t.Buffer.loadedPartition, t.Locks.UsedPartition()); p != 0 {
		return p
	}
	return t.Catalog().SlotPartition(catalog.HashSlot(t.ID().String()))
}

// nextMessageKey returns a key for a row of catalog.MessageTable that is unique in the cluster.
func (t *Transaction) nextMessageKey() []byte {
	t.messages++
	return binary.BigEndian.AppendUint64([]byte(t.ID().String()), t.messages)
}

// hashedMessageID returns a new ID whose hash selects p, or another partition if p has no hash slots.
func (t *Transaction) hashedMessageID(snap *catalog.Snapshot, table *catalog.Table, p object.PartitionID) object.ID {
	if !slices.ContainsFunc(snap.Slots, func(l object.Location) bool { return l.Partition == p }) {
		p = snap.SlotPartition(0)
	}
	for {
		if id := catalog.MessageID(t.opts.Database, t.nextMessageKey()); snap.Home(table, id).Partition == p {
			return id
		}
	}
}
