package stored

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// Transaction is the stored record of a transaction. It holds the information that readers of a pinned state and
// Machine.Open need.
type Transaction struct {
	ID    object.TransactionID
	State command.TransactionState
	Since uint64 // index of the log entry at which it reached State
	// Timestamp is that of the vote while the transaction is prepared, and that of the commit afterwards.
	Timestamp    hlc.Timestamp
	Participants []object.PartitionID
	Owner        object.TransactionID
	LockChunks   uint32 // number of lock records stored separately from Locks
	// Staged is the number of effects stored under PrefixStaged. The effects of a committed transaction are applied
	// in portions, one per command.Finalize. Readers must always include the effects that remain.
	Staged int
	Bytes  int // total row size of the staged effects
	// Released is the number of object locks that a finished transaction has released so far. Locks are released in
	// acquisition order.
	Released int
	// Forgotten is true if a node other than the coordinator has reported that all participants committed. The
	// record is then kept only in case the coordinator still asks for the outcome, and may be dropped when space is
	// needed.
	Forgotten bool
	// BulkLoads lists the ranges that the transaction has written in place. After the commit, it lists only those whose
	// rows the change log still lacks.
	BulkLoads []BulkLoad
	// LockDependencies lists the Owner's row locks that must remain held while the transaction is prepared; see
	// command.Prepare.
	LockDependencies []command.RowLocks
	Locks            []byte // encoded locks of its first command; see AppendLocks
}

// BulkLoad is a previously empty range of one table into which a transaction has written new objects in place.
type BulkLoad struct {
	command.Span
	Size Size // size of the objects; included in the table's size
	// Revision, if not 0, is the revision of all rows of the bulk load, and of no other row in the range. Without it, the change
	// log cannot record the rows.
	Revision object.Revision
	// Next is the id at which a commit continues to record the rows, or an abort to delete them. It is empty unless the range was
	// reserved by command.BulkPart.ReservesRange.
	Next object.ID
}

// HiddenLoads returns the bulk loads whose rows are not committed.
func (t *Transaction) HiddenLoads() []BulkLoad {
	if t.State == command.TransactionCommitted {
		return nil
	}
	return t.BulkLoads
}

// AppendHidden appends the spans of t's uncommitted bulk loads to h.
func (t *Transaction) AppendHidden(h objects.HiddenSpans) objects.HiddenSpans {
	for _, l := range t.HiddenLoads() {
		h = append(h, objects.HiddenSpan{Span: l.Span, BulkLoadTxn: t.ID})
	}
	return h
}

// PartlyApplied reports whether t is committed but still has unapplied effects. Readers of the state must include
// those effects.
func (t *Transaction) PartlyApplied() bool {
	return t.State == command.TransactionCommitted && t.Staged > 0
}

// Flags in the second byte of a transaction record. They are stored on disk, so only append new ones.
const (
	recordForgotten byte = 1 << iota
	recordReleased
	recordBulkLoads
	recordLockDependencies
	recordTimestamp
	recordReservedRanges
)

// AppendTransaction encodes a transaction record without its id, which is in the key.
func AppendTransaction(dst []byte, t *Transaction) []byte {
	var flags byte
	if t.Forgotten {
		flags |= recordForgotten
	}
	if t.Released > 0 {
		flags |= recordReleased
	}
	if len(t.BulkLoads) > 0 {
		flags |= recordBulkLoads
	}
	if len(t.LockDependencies) > 0 {
		flags |= recordLockDependencies
	}
	if t.Timestamp != 0 {
		flags |= recordTimestamp
	}
	if slices.ContainsFunc(t.BulkLoads, func(l BulkLoad) bool { return l.Next != "" }) {
		flags |= recordReservedRanges
	}
	dst = append(dst, byte(t.State), flags)
	dst = binary.AppendUvarint(dst, t.Since)
	dst = wire.AppendUvarints(dst, t.Participants)
	dst = AppendTransactionID(dst, t.Owner)
	dst = binary.AppendUvarint(dst, uint64(t.LockChunks))
	dst = binary.AppendUvarint(dst, uint64(t.Staged))
	dst = binary.AppendUvarint(dst, uint64(t.Bytes))
	if t.Released > 0 {
		dst = binary.AppendUvarint(dst, uint64(t.Released))
	}
	if len(t.BulkLoads) > 0 {
		dst = binary.AppendUvarint(dst, uint64(len(t.BulkLoads)))
	}
	for _, l := range t.BulkLoads {
		dst = wire.AppendBytes(wire.AppendBytes(dst, l.Start), l.End)
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(l.Size.Objects)), uint64(l.Size.Bytes))
		if flags&recordReservedRanges != 0 {
			dst = wire.AppendBytes(binary.AppendUvarint(dst, uint64(l.Revision)), l.Next)
		}
	}
	if len(t.LockDependencies) > 0 {
		dst = wire.AppendBytes(dst, string(command.AppendRowLocks(nil, t.LockDependencies)))
	}
	if t.Timestamp != 0 {
		dst = binary.AppendUvarint(dst, uint64(t.Timestamp))
	}
	return append(dst, t.Locks...)
}

// DecodeTransaction decodes a key under PrefixTransactions (without the prefix) and its value. Only the Locks field
// of the result aliases the input.
func DecodeTransaction(key, b []byte) (*Transaction, error) {
	id, rest, err := CutTransactionID(key)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 || len(b) < 2 || b[0] > byte(command.TransactionAborted) || b[1] >= recordReservedRanges<<1 {
		return nil, Corrupt("transaction")
	}
	t := &Transaction{ID: id, State: command.TransactionState(b[0]), Forgotten: b[1]&recordForgotten != 0}
	c := wire.NewReader(b[2:], storage.ErrCorrupt)
	t.Since = c.Uvarint()
	t.Participants = make([]object.PartitionID, c.Count(1))
	for i := range t.Participants {
		t.Participants[i] = object.PartitionID(c.Uvarint())
	}
	t.Owner = readTransactionID(&c)
	t.LockChunks, t.Staged, t.Bytes = uint32(c.Uvarint()), int(c.Uvarint()), int(c.Uvarint())
	if b[1]&recordReleased != 0 {
		t.Released = int(c.UvarintAtMost(math.MaxInt))
	}
	if b[1]&recordBulkLoads != 0 {
		for n := c.Uvarint(); n > 0 && c.Err() == nil; n-- {
			l := BulkLoad{Span: command.Span{Start: object.ID(c.Bytes()), End: object.ID(c.Bytes())}}
			l.Size = Size{Objects: int64(c.Uvarint()), Bytes: int64(c.Uvarint())}
			if b[1]&recordReservedRanges != 0 {
				l.Revision = object.Revision(c.Uvarint())
				l.Next = object.ID(c.Bytes())
			}
			if l.Revision != 0 && l.Next == "" {
				c.Reject("revision of a bulk load without a reserved range")
			}
			t.BulkLoads = append(t.BulkLoads, l)
		}
	}
	if b[1]&recordLockDependencies != 0 {
		if t.LockDependencies, err = command.DecodeRowLocks([]byte(c.Text())); len(t.LockDependencies) == 0 {
			c.Reject("empty list of lock dependencies")
		}
	}
	if b[1]&recordTimestamp != 0 {
		t.Timestamp = hlc.Timestamp(c.Uvarint())
	}
	if c.Err() != nil || err != nil {
		return nil, Corrupt("transaction")
	}
	t.Locks = c.Rest()
	return t, nil
}

// ReadTransactions passes every transaction record to the callback, in key order. The callback may retain the
// record, except for its Locks field.
func ReadTransactions(r storage.Reader, each func(*Transaction) error) error {
	return Scan(r, PrefixTransactions, func(key, value []byte) error {
		t, err := DecodeTransaction(key, value)
		if err != nil {
			return err
		}
		return each(t)
	})
}

// ReadPartlyApplied returns the transactions that are committed but only partly applied.
func ReadPartlyApplied(r storage.Reader) (partial []object.TransactionID, err error) {
	err = ReadTransactions(r, func(t *Transaction) error {
		if t.PartlyApplied() {
			partial = append(partial, t.ID)
		}
		return nil
	})
	return partial, err
}

// AppendTransactionID appends the key encoding of a transaction id.
func AppendTransactionID(dst []byte, t object.TransactionID) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(t.Node)))
	dst = append(dst, t.Node...)
	dst = binary.BigEndian.AppendUint64(dst, t.Incarnation)
	return binary.BigEndian.AppendUint64(dst, t.Sequence)
}

// CutTransactionID decodes a transaction id from the start of key, and returns the remaining bytes.
func CutTransactionID(key []byte) (t object.TransactionID, rest []byte, err error) {
	r := wire.NewReader(key, storage.ErrCorrupt)
	if t = readTransactionID(&r); r.Err() != nil {
		return object.TransactionID{}, nil, Corrupt("transaction key")
	}
	return t, r.Rest(), nil
}

func readTransactionID(r *wire.Reader) object.TransactionID {
	return object.TransactionID{Node: object.NodeID(r.Bytes()), Incarnation: r.Fixed64(), Sequence: r.Fixed64()}
}
