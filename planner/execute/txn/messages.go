package txn

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/notify"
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
	set, table := t.state.Set, catalog.MessageTable()
	set.UseTable(table)
	ids := messageIDs{snap: t.Catalog(), table: table, database: t.opts.Database, transaction: t.ID().String()}
	if written := set.Written(); len(written) > 0 {
		ids.prefer(written[0].Partition)
	}
	for i, m := range messages {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		id, row := ids.next(), catalog.Message{Transactional: transactional, Prefix: m.Channel, Content: m.Payload}.Row()
		set.Read(id, rwset.Place{}, 0, command.UsedColumns{})
		set.WriteInBatch(id, command.EffectPut, row, m.WriteSeq-1)
	}
	return t.Memory.Charge(ctx)
}

// messageIDs generates the IDs of one transaction's messages. They all belong to one partition, if possible one that the
// transaction writes anyway. The messages then need no two-phase commit, and stay in the region of the rows.
type messageIDs struct {
	snap        *catalog.Snapshot
	table       *catalog.Table
	database    object.OID
	transaction string
	partition   object.PartitionID // 0 until one is chosen
	serial      uint64
}

// prefer chooses a partition, unless it has no hash slots.
func (g *messageIDs) prefer(p object.PartitionID) {
	if slices.ContainsFunc(g.snap.Slots, func(l object.Location) bool { return l.Partition == p }) {
		g.partition = p
	}
}

func (g *messageIDs) next() object.ID {
	for {
		g.serial++
		id := catalog.MessageID(g.database, binary.BigEndian.AppendUint64([]byte(g.transaction), g.serial))
		if home := g.snap.Home(g.table, id).Partition; g.partition == 0 || home == g.partition {
			g.partition = home
			return id
		}
	}
}
