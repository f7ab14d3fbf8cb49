package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// Transaction is a transaction as it is stored: what readers of a pinned state,
// and Open, need of it.
type Transaction struct {
	ID           object.TransactionID
	State        command.TransactionState
	Since        uint64 // the log entry that brought it to this state
	Participants []object.PartitionID
	Owner        object.TransactionID
	Chunks       uint32 // records of locks beside the first, which is in locks
	// Staged counts the effects that are stored under PrefixStaged. Those of a
	// transaction that is committed are being carried out, a part for each Conclude:
	// who reads the state has to count them, whatever else he includes.
	Staged int
	Bytes  int // of them
	// Released counts the objects that a transaction which is committed, and carried out, has given
	// up: the first that it has locked.
	Released int
	// Forgotten says that it may be dropped when there is no room: all participants
	// have concluded it, as somebody other than its coordinator has told.
	Forgotten bool
	// Loads are what it has written in place, while it is not committed.
	Loads []Load
	// Relied are locks of its Owner that have to stand while it is prepared: see command.Prepare.
	Relied []command.RowLocks
	Locks  []byte // of its first command; see AppendLocks
}

// Load is a range of one table that was empty, and in which a transaction has written new objects.
type Load struct {
	command.Span
	Size Size // of the objects; it is part of their table's
}

// AppendHidden appends where its loads are.
func (t *Transaction) AppendHidden(h objects.Hidden) objects.Hidden {
	for _, l := range t.Loads {
		h = append(h, objects.HiddenSpan{Span: l.Span, Load: t.ID})
	}
	return h
}

// Partial reports whether the effects of a committed transaction are carried out in
// part: who sees the state has to count the others.
func (t *Transaction) Partial() bool {
	return t.State == command.TransactionCommitted && t.Staged > 0
}

// Bits of the second byte of a stored transaction. On disk: append only.
const (
	recordForgotten byte = 1 << iota
	recordReleased
	recordLoads
	recordRelied
)

// AppendTransaction encodes one, without its id, which is in the key.
func AppendTransaction(dst []byte, t *Transaction) []byte {
	var flags byte
	if t.Forgotten {
		flags |= recordForgotten
	}
	if t.Released > 0 {
		flags |= recordReleased
	}
	if len(t.Loads) > 0 {
		flags |= recordLoads
	}
	if len(t.Relied) > 0 {
		flags |= recordRelied
	}
	dst = append(dst, byte(t.State), flags)
	dst = binary.AppendUvarint(dst, t.Since)
	dst = binary.AppendUvarint(dst, uint64(len(t.Participants)))
	for _, p := range t.Participants {
		dst = binary.AppendUvarint(dst, uint64(p))
	}
	dst = AppendTransactionID(dst, t.Owner)
	dst = binary.AppendUvarint(dst, uint64(t.Chunks))
	dst = binary.AppendUvarint(dst, uint64(t.Staged))
	dst = binary.AppendUvarint(dst, uint64(t.Bytes))
	if t.Released > 0 {
		dst = binary.AppendUvarint(dst, uint64(t.Released))
	}
	if len(t.Loads) > 0 {
		dst = binary.AppendUvarint(dst, uint64(len(t.Loads)))
	}
	for _, l := range t.Loads {
		dst = appendText(appendText(dst, l.Start), l.End)
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(l.Size.Objects)), uint64(l.Size.Bytes))
	}
	if len(t.Relied) > 0 {
		dst = appendText(dst, string(command.AppendRowLocks(nil, t.Relied)))
	}
	return append(dst, t.Locks...)
}

// DecodeTransaction reads a key under PrefixTransactions, without the prefix,
// and its value; the record keeps nothing of them but locks.
func DecodeTransaction(key, b []byte) (*Transaction, error) {
	id, rest, err := CutTransactionID(key)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 || len(b) < 2 || b[0] > byte(command.TransactionAborted) || b[1] > recordForgotten|recordReleased|recordLoads|recordRelied {
		return nil, Corrupt("transaction")
	}
	t := &Transaction{ID: id, State: command.TransactionState(b[0]), Forgotten: b[1]&recordForgotten != 0}
	c := Decoder{Rest: b[2:]}
	t.Since = c.Uint()
	n := c.Uint()
	if n > uint64(len(c.Rest)) {
		return nil, Corrupt("transaction")
	}
	t.Participants = make([]object.PartitionID, n)
	for i := range t.Participants {
		t.Participants[i] = object.PartitionID(c.Uint())
	}
	if c.Bad {
		return nil, Corrupt("transaction")
	}
	if t.Owner, c.Rest, err = CutTransactionID(c.Rest); err != nil {
		return nil, err
	}
	t.Chunks, t.Staged, t.Bytes = uint32(c.Uint()), int(c.Uint()), int(c.Uint())
	if b[1]&recordReleased != 0 {
		t.Released = int(c.Uint())
	}
	if b[1]&recordLoads != 0 {
		for n := c.Uint(); n > 0 && !c.Bad; n-- {
			t.Loads = append(t.Loads, Load{command.Span{Start: c.id(), End: c.id()}, Size{Objects: int64(c.Uint()), Bytes: int64(c.Uint())}})
		}
	}
	if b[1]&recordRelied != 0 {
		t.Relied, err = command.DecodeRowLocks([]byte(c.id()))
	}
	if c.Bad || err != nil {
		return nil, Corrupt("transaction")
	}
	t.Locks = c.Rest
	return t, nil
}

// ReadTransactions calls each for the transactions that r knows, in the order of
// their keys. Of what each is given only locks must not be kept.
func ReadTransactions(r storage.Reader, each func(*Transaction) error) error {
	return Scan(r, PrefixTransactions, func(key, value []byte) error {
		t, err := DecodeTransaction(key, value)
		if err != nil {
			return err
		}
		return each(t)
	})
}

// ReadPartial returns the transactions of which a state has only a part.
func ReadPartial(r storage.Reader) (partial []object.TransactionID, err error) {
	err = ReadTransactions(r, func(t *Transaction) error {
		if t.Partial() {
			partial = append(partial, t.ID)
		}
		return nil
	})
	return partial, err
}

// AppendTransactionID appends a transaction as it is in keys.
func AppendTransactionID(dst []byte, t object.TransactionID) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(t.Node)))
	dst = append(dst, t.Node...)
	dst = binary.BigEndian.AppendUint64(dst, t.Incarnation)
	return binary.BigEndian.AppendUint64(dst, t.Sequence)
}

// CutTransactionID is the inverse; rest is what follows in the key.
func CutTransactionID(key []byte) (t object.TransactionID, rest []byte, err error) {
	n, size := binary.Uvarint(key)
	if size <= 0 || len(key)-size < 16 || n > uint64(len(key)-size-16) {
		return t, nil, Corrupt("key of a transaction")
	}
	key = key[size:]
	t.Node = object.NodeID(key[:n])
	t.Incarnation = binary.BigEndian.Uint64(key[n:])
	t.Sequence = binary.BigEndian.Uint64(key[n+8:])
	return t, key[n+16:], nil
}
