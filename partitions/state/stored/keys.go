package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/locks"
)

// The key layout of a partition's storage space. The first byte of a key identifies its kind. The prefixes are
// stored on disk, so only append new ones.
//
//	slots                                    -> see schema.Slots
//	floor                                    -> location version
//	tables + table                           -> descriptor (command.EncodeTable)
//	dropped + table                          -> empty
//	sizes + table                            -> objects, bytes, markers
//	results + ...                            -> see package outcomes
//	markers + object id                      -> marker
//	expiries + version + object id           -> empty; the marker expires when the floor passes version
//	moves + version                          -> state of a Depart
//	outgoing + version + object id           -> the Depart's result for the object, with its row
//	arrivals + version + object id           -> empty; an empty id stands for the whole batch
//	objects + object id                      -> see package objects
//	transactions + transaction               -> state, participants, first locks
//	locks + transaction + number             -> further locks, one record per command
//	staged + transaction + object id         -> the change to apply at commit
//	queue + index, number                    -> a waiting command (command.AppendCommand)
//	aborted + transaction                    -> empty; the transaction must not be prepared
//	abort floors + node                      -> the transaction up to which all count as aborted
//	indexes + table, index                   -> build state of a local index
//	entries + table, index, keys, object key -> length of the object key; see package index
//	row summaries + object id                -> summary of a large row; see indexes.RowSummary
//	copies + placement group id              -> copy progress, and whether the rows are hidden
//	rewritten + object id                    -> empty; the row was written after it was copied
//	split                                    -> SlotSplit
//	split changes + round + object id        -> empty; the round of the slot split must copy the row
//	written entries + the key of an entry    -> empty; a write has set or deleted the entry during the index's load
//	staged entries + transaction, table      -> indexes.Coverage
//	the same + index, keys, object key       -> length of the object key
//	change log                               -> ChangeLog
//	changes + timestamp + object id          -> ChangeLog.End before the record, old row, new row
//	change log + database                    -> ChangeStream
//	database changes + database + the same   -> as for changes
//	group sizes                              -> the first object id that the sizes omit; see ReadCountedUpto
//	group sizes + table, placement group key -> objects, bytes
//
// A transaction id in a key is encoded as len(node), node, incarnation, sequence.
const (
	PrefixSlots byte = iota + 1
	PrefixFloor
	PrefixTables
	PrefixDropped
	PrefixSizes
	PrefixResults
	PrefixMarkers
	PrefixExpiries
	PrefixMoves
	PrefixOutgoing
	PrefixArrivals
	_ // reserved for objects.Prefix
	PrefixTransactions
	PrefixLocks
	PrefixStaged
	PrefixQueue
	PrefixAborted
	PrefixAbortFloors
	PrefixIndexes
	PrefixIndexEntries
	PrefixRowSummaries
	PrefixCopies
	PrefixRewritten
	PrefixSplit
	PrefixSplitChanges
	PrefixWrittenEntries
	PrefixStagedEntries
	PrefixChangeLog
	PrefixChanges
	PrefixDatabaseChanges
	PrefixGroupSizes
)

// AppendObjectKey appends the key made of prefix and an object id.
func AppendObjectKey(dst []byte, prefix byte, id object.ID) []byte {
	return append(append(dst, prefix), id...)
}

// AppendTableKey appends the key made of prefix and a table id.
func AppendTableKey(dst []byte, prefix byte, table object.TableID) []byte {
	return binary.BigEndian.AppendUint32(append(dst, prefix), uint32(table))
}

// AppendIndexKey appends the key made of prefix, a table id and an index OID. With PrefixIndexEntries, this is the
// common prefix of the index's entries.
func AppendIndexKey(dst []byte, prefix byte, table object.TableID, index object.OID) []byte {
	return binary.BigEndian.AppendUint32(AppendTableKey(dst, prefix, table), uint32(index))
}

// AppendVersionKey appends the key made of prefix, a move's location version and an object id, which may be empty.
func AppendVersionKey(dst []byte, prefix byte, v object.LocationVersion, id object.ID) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, prefix), uint64(v))
	return append(dst, id...)
}

// TableRange returns the bounds of a table's keys under prefix.
func TableRange(prefix byte, table object.TableID) (lower, upper []byte) {
	lower = AppendTableKey(nil, prefix, table)
	if table == 1<<32-1 {
		return lower, []byte{prefix + 1}
	}
	return lower, AppendTableKey(nil, prefix, table+1)
}

// VersionRange returns the bounds of the keys under prefix whose version is in [from, to).
func VersionRange(prefix byte, from, to object.LocationVersion) (lower, upper []byte) {
	return AppendVersionKey(nil, prefix, from, ""), AppendVersionKey(nil, prefix, to, "")
}

// MoveRange returns the bounds of the keys under prefix for the move with version v.
func MoveRange(prefix byte, v object.LocationVersion) (lower, upper []byte) {
	if v == 1<<64-1 {
		return AppendVersionKey(nil, prefix, v, ""), []byte{prefix + 1}
	}
	return VersionRange(prefix, v, v+1)
}

// AppendTransactionKey appends the key made of prefix and a transaction id.
func AppendTransactionKey(dst []byte, prefix byte, t object.TransactionID) []byte {
	return AppendTransactionID(append(dst, prefix), t)
}

// AppendStagedPrefix appends the key prefix of a transaction's staged effects. The object id follows it.
func AppendStagedPrefix(dst []byte, t object.TransactionID) []byte {
	return AppendTransactionKey(dst, PrefixStaged, t)
}

// StagedEntriesPrefix returns the key prefix of a transaction's staged index entries for a table. staged is the result of
// AppendStagedPrefix.
func StagedEntriesPrefix(staged []byte, table object.TableID) []byte {
	return binary.BigEndian.AppendUint32(append([]byte{PrefixStagedEntries}, staged[1:]...), uint32(table))
}

// KeyEnd returns the smallest key that sorts after all keys with the given prefix, or nil if there is none.
func KeyEnd(prefix []byte) []byte {
	end := append([]byte(nil), prefix...)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}

// AppendQueueKey appends the key of a command in the lock queue.
func AppendQueueKey(dst []byte, t locks.QueuePosition) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, PrefixQueue), t.Index)
	return binary.BigEndian.AppendUint32(dst, t.Number)
}

// AppendNumber appends a record number to a key.
func AppendNumber(dst []byte, n uint32) []byte { return binary.BigEndian.AppendUint32(dst, n) }

// TableOfKey decodes a key that consists only of a table id. The prefix must already be removed.
func TableOfKey(key []byte) (object.TableID, error) {
	if len(key) != 4 {
		return 0, Corrupt("table key")
	}
	return object.TableID(binary.BigEndian.Uint32(key)), nil
}
