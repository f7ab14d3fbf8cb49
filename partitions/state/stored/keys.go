package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/locks"
)

// The layout of a partition's space. The first byte of a key says what it is; it
// is on disk: append only.
//
//	slots                                  -> version, bitmap
//	floor                                  -> location version
//	tables   + table                       -> descriptor (command.EncodeTable)
//	dropped  + table                       -> nothing
//	sizes    + table                       -> objects, bytes, markers
//	results  + ...                         -> see package outcomes
//	markers  + object id                   -> marker
//	expiries + version + object id         -> nothing: a marker that the floor ends
//	moves    + version                     -> state of a Depart
//	outgoing + version + object id         -> what became of the object, its row
//	arrivals + version + object id         -> nothing; without an id: the batch
//	objects  + object id                   -> see package objects
//	transactions + transaction             -> state, participants, first locks
//	locks    + transaction + number        -> more locks: of one command each
//	staged   + transaction + object id     -> what its commit does to the object
//	queue    + index, number               -> a command that waits (command.AppendCommand)
//	aborted  + transaction                 -> nothing: it must not be prepared
//	aborts   + node                        -> the transaction up to which all are aborted
//	indexes  + table, index                -> how far a local index is built
//	entries  + table, index, keys, key of the object -> length of the latter; see package index
//	heads    + object id                   -> what has to be known of a large row that goes; see heads.go
//	copies   + group id                    -> how far a large group is copied, or that its rows are hidden
//	rewritten + object id                  -> nothing: a row that was written since it was copied
//
// A transaction in a key is len(node) node incarnation sequence.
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
	_ // objects
	PrefixTransactions
	PrefixLocks
	PrefixStaged
	PrefixQueue
	PrefixAborted
	PrefixAborts
	PrefixIndexes
	PrefixEntries
	PrefixHeads
	PrefixCopies
	PrefixRewritten
)

// AppendObjectKey appends the key of something about an object.
func AppendObjectKey(dst []byte, prefix byte, id object.ID) []byte {
	return append(append(dst, prefix), id...)
}

// AppendTableKey appends the key of something about a table.
func AppendTableKey(dst []byte, prefix byte, table object.TableID) []byte {
	return binary.BigEndian.AppendUint32(append(dst, prefix), uint32(table))
}

// AppendIndexKey appends the key of something about an index, or the beginning of its entries' keys.
func AppendIndexKey(dst []byte, prefix byte, table object.TableID, index object.OID) []byte {
	return binary.BigEndian.AppendUint32(AppendTableKey(dst, prefix, table), uint32(index))
}

// AppendVersionKey appends the key of something about a move, or what it does to an object.
func AppendVersionKey(dst []byte, prefix byte, v object.LocationVersion, id object.ID) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, prefix), uint64(v))
	return append(dst, id...)
}

// TableRange is the range of the keys under a prefix that begin with a table.
func TableRange(prefix byte, table object.TableID) (lower, upper []byte) {
	lower = AppendTableKey(nil, prefix, table)
	if table == 1<<32-1 {
		return lower, []byte{prefix + 1}
	}
	return lower, AppendTableKey(nil, prefix, table+1)
}

// VersionRange is the range of the keys under a prefix of the versions in
// [from, to).
func VersionRange(prefix byte, from, to object.LocationVersion) (lower, upper []byte) {
	return AppendVersionKey(nil, prefix, from, ""), AppendVersionKey(nil, prefix, to, "")
}

// MoveRange is the range of the keys of one version.
func MoveRange(prefix byte, v object.LocationVersion) (lower, upper []byte) {
	if v == 1<<64-1 {
		return AppendVersionKey(nil, prefix, v, ""), []byte{prefix + 1}
	}
	return VersionRange(prefix, v, v+1)
}

// AppendTransactionKey appends the key of something about a transaction.
func AppendTransactionKey(dst []byte, prefix byte, t object.TransactionID) []byte {
	return AppendTransactionID(append(dst, prefix), t)
}

// AppendStagedPrefix begins the keys of what a transaction has staged; the id follows.
func AppendStagedPrefix(dst []byte, t object.TransactionID) []byte {
	return AppendTransactionKey(dst, PrefixStaged, t)
}

// KeyEnd is the first key behind all that begin with prefix.
func KeyEnd(prefix []byte) []byte {
	end := append([]byte(nil), prefix...)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}

// AppendQueueKey appends the key of a command that waits.
func AppendQueueKey(dst []byte, t locks.Ticket) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, PrefixQueue), t.Index)
	return binary.BigEndian.AppendUint32(dst, t.Number)
}

// AppendNumber ends the key of one of several records.
func AppendNumber(dst []byte, n uint32) []byte { return binary.BigEndian.AppendUint32(dst, n) }

// TableOfKey is the table of a key that has nothing else, without the prefix.
func TableOfKey(key []byte) (object.TableID, error) {
	if len(key) != 4 {
		return 0, Corrupt("key of a table")
	}
	return object.TableID(binary.BigEndian.Uint32(key)), nil
}
