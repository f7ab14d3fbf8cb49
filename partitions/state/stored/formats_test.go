package stored

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "partition-records")
	g.Constants("key prefixes of a partition", formattest.Names{
		"slots": PrefixSlots, "floor": PrefixFloor, "tables": PrefixTables, "dropped": PrefixDropped,
		"sizes": PrefixSizes, "results": PrefixResults, "markers": PrefixMarkers, "expiries": PrefixExpiries,
		"moves": PrefixMoves, "outgoing": PrefixOutgoing, "arrivals": PrefixArrivals, "transactions": PrefixTransactions,
		"locks": PrefixLocks, "staged": PrefixStaged, "queue": PrefixQueue, "aborted": PrefixAborted,
		"split": PrefixSplit, "split changes": PrefixSplitChanges, "written entries": PrefixWrittenEntries, "staged entries": PrefixStagedEntries,
		"aborts": PrefixAbortFloors, "indexes": PrefixIndexes, "entries": PrefixIndexEntries, "heads": PrefixRowSummaries,
		"copies": PrefixCopies, "rewritten": PrefixRewritten,
	})
	g.Constants("marker kinds", formattest.Names{
		"vacant": Vacant, "departed": Departed, "forwarding": Forwarding, "released": Released,
	})
	g.Constants("states of a move in a partition", formattest.Names{
		"departed": MoveDeparted, "settled": MoveCleanedUp, "arrived": MoveArrived, "at once": MoveNoTransit,
	})
	g.Constants("kinds of outgoing markers", formattest.Names{
		"stays": outgoingStays, "gone": outgoingGone, "deferred": outgoingDeferred, "row": outgoingRow,
		"copy": outgoingCopy, "locked": outgoingLocked,
	})
	g.Constants("states of a local index", formattest.Names{
		"built": IndexBuilt, "building": IndexBuilding, "summarizing": IndexSummarizing, "loading": IndexLoading,
	})

	id := formattest.Fill[object.TransactionID](g)
	g.Bytes("key of an object", objects.AppendKey(nil, "id"))
	g.Bytes("key by object", AppendObjectKey(nil, PrefixMarkers, "id"))
	g.Bytes("key by table", AppendTableKey(nil, PrefixTables, 0x0102))
	g.Bytes("key by index", AppendIndexKey(nil, PrefixIndexes, 0x0102, 0x0304))
	g.Bytes("key by version", AppendVersionKey(nil, PrefixOutgoing, 0x0102, "id"))
	g.Bytes("key by transaction and number", AppendNumber(AppendTransactionKey(nil, PrefixLocks, id), 0x0102))
	g.Bytes("key of a queued command", AppendQueueKey(nil, locks.QueuePosition{Index: 0x0102, Number: 0x0304}))

	formattest.Skip(g, func(r *objects.Record) []any { return []any{&r.OmittedBytes} })
	formattest.Binary(g, "object", formattest.Fill[objects.Record](g),
		func(r objects.Record) []byte { return append(objects.AppendRecordHeader(nil, r), r.Row...) }, objects.Decode)
	formattest.Binary(g, "staged effect with an order", Effect{Order: 300}, func(e Effect) []byte { return AppendEffectHeader(nil, &e) }, DecodeEffect)
	g.Bytes("change record with an order", AppendChangeHeader(nil, 5, 300, []byte{1}))
	formattest.Skip(g, func(e *Effect) []any { return []any{&e.Order} })
	formattest.Binary(g, "staged effect", formattest.Fill[Effect](g),
		func(e Effect) []byte { return append(AppendEffectHeader(nil, &e), e.Record.Row...) }, DecodeEffect)
	formattest.Binary(g, "marker", formattest.Fill[Marker](g), formattest.Appender(AppendMarker), DecodeMarker)
	formattest.Binary(g, "plain marker", Marker{Kind: Departed, Version: 300, To: 2}, formattest.Appender(AppendMarker), DecodeMarker)
	for i, d := range []command.DepartedObject{
		{}, {Gone: true}, {Deferred: true}, {Gone: true, Revision: 300, Row: []byte("row")},
		{Gone: true, Copy: command.Switched}, {Locked: true, Copy: command.CaughtUp},
	} {
		formattest.Binary(g, fmt.Sprint("outgoing marker ", i+1), d, func(d command.DepartedObject) []byte { return AppendDeparture(nil, &d) }, DecodeDeparture)
	}

	type touchedSize struct {
		size    Size
		touched uint64
	}
	formattest.Binary(g, "table size", formattest.Fill[touchedSize](g),
		func(s touchedSize) []byte { return AppendSize(nil, s.size, s.touched) },
		func(b []byte) (s touchedSize, err error) {
			s.size, s.touched, err = DecodeSize(b)
			return s, err
		})
	g.Constants("key prefix of the sizes of placement groups", formattest.Names{"group sizes": PrefixGroupSizes})
	g.Bytes("key of the size of a placement group", GroupSizeKey(nil, "prefix"))
	formattest.Binary(g, "size of a placement group", Size{Objects: 3, Bytes: 300}, formattest.Appender(AppendGroupSize), DecodeGroupSize)
	type locked struct {
		objects []locks.Object
		ranges  []locks.Range
	}
	formattest.Binary(g, "locks", formattest.Fill[locked](g),
		func(l locked) []byte { return AppendLocks(nil, l.objects, l.ranges) },
		func(b []byte) (locked, error) {
			l, err := DecodeLocks(b)
			return locked{l.Objects, l.Ranges}, err
		})

	decodeTransaction := func(b []byte) (*Transaction, error) { return DecodeTransaction(AppendTransactionID(nil, id), b) }
	g.Constants("change log of version 12", formattest.Names{"state": PrefixChangeLog, "records": PrefixChanges, "transaction has a timestamp": recordTimestamp})
	g.Constants("change log of version 13", formattest.Names{"records of a database": PrefixDatabaseChanges})
	formattest.Binary(g, "transaction with a timestamp", &Transaction{ID: id, Timestamp: 800, Participants: []object.PartitionID{1}, Locks: []byte("locks")},
		formattest.Appender(AppendTransaction), decodeTransaction)
	formattest.Skip(g, func(t *Transaction) []any { return []any{&t.Timestamp} })
	g.Constants("bulk loads of version 13", formattest.Names{"transaction has reserved ranges": recordReservedRanges})
	reserved := []BulkLoad{{Span: command.Span{Start: "a", End: "c"}, Revision: 900, Next: "b"}}
	formattest.Binary(g, "transaction with a reserved range", &Transaction{ID: id, BulkLoads: reserved, Participants: []object.PartitionID{1}, Locks: []byte("locks")},
		formattest.Appender(AppendTransaction), decodeTransaction)
	formattest.Skip(g, func(l *BulkLoad) []any { return []any{&l.Revision, &l.Next} })
	transaction := formattest.Fill(g, func(t *Transaction) {
		t.ID = id
		t.BulkLoads[0].Size.Markers, t.BulkLoads[1].Size.Markers = 0, 0 // a bulk load makes no markers
	})
	formattest.Binary(g, "transaction", &transaction, formattest.Appender(AppendTransaction), decodeTransaction)
	g.Constants("flags of a transaction", formattest.Names{
		"forgotten": recordForgotten, "released": recordReleased, "loads": recordBulkLoads, "relied": recordLockDependencies,
	})

	formattest.Skip(g, func(c *PlacementGroupCopy) []any { return []any{&c.Reached, &c.StalledSteps} })
	groupCopy := formattest.Fill[PlacementGroupCopy](g)
	formattest.Binary(g, "copy of a placement group", &groupCopy, formattest.Appender(AppendCopy), func(b []byte) (*PlacementGroupCopy, error) {
		store, err := storage.Open("state", storage.Options{FS: storage.NewMemFS()})
		if err != nil {
			return nil, err
		}
		defer store.Close()
		space, err := store.Space(1)
		if err != nil {
			return nil, err
		}
		batch := space.NewBatch()
		defer batch.Close()
		batch.Set(AppendObjectKey(nil, PrefixCopies, groupCopy.Group), b)
		all, err := ReadCopies(batch)
		return all[groupCopy.Group], err
	})
}
