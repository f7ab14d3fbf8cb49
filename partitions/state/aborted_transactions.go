package state

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/outcomes"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// abortedTransactions holds the transactions that must never be prepared here, because recovery asked for their
// status before they were prepared. For each coordinator node, the newest ones are listed individually. Older ones
// are replaced by a floor: every transaction of that node with a number up to the floor counts as aborted.
type abortedTransactions struct {
	nodes map[object.NodeID]*nodeAborts
}

type nodeAborts struct {
	floor transactionNumber
	list  []transactionNumber // ascending; all greater than floor
}

// transactionNumber identifies a transaction among those of one coordinator node.
type transactionNumber struct{ incarnation, sequence uint64 }

func transactionNumberOf(t object.TransactionID) transactionNumber {
	return transactionNumber{t.Incarnation, t.Sequence}
}

func compareTransactionNumbers(a, b transactionNumber) int {
	return cmp.Or(cmp.Compare(a.incarnation, b.incarnation), cmp.Compare(a.sequence, b.sequence))
}

func newAbortedTransactions() abortedTransactions {
	return abortedTransactions{nodes: make(map[object.NodeID]*nodeAborts)}
}

func (a *abortedTransactions) has(t object.TransactionID) bool {
	of := a.nodes[t.Node]
	if of == nil {
		return false
	}
	n := transactionNumberOf(t)
	if compareTransactionNumbers(n, of.floor) <= 0 {
		return true
	}
	_, found := slices.BinarySearchFunc(of.list, n, compareTransactionNumbers)
	return found
}

// recordAbort records that t must never be prepared. It returns false if t's coordinator is new and the limit on
// the number of nodes has been reached.
func (x *applyContext) recordAbort(t object.TransactionID) bool {
	a := &x.m.aborted
	if a.has(t) {
		return true
	}
	of := a.nodes[t.Node]
	if of == nil {
		if len(a.nodes) >= outcomes.MaxSenders {
			return false
		}
		of = new(nodeAborts)
		a.nodes[t.Node] = of
	}
	n := transactionNumberOf(t)
	i, _ := slices.BinarySearchFunc(of.list, n, compareTransactionNumbers)
	of.list = slices.Insert(of.list, i, n)
	x.key = stored.AppendTransactionKey(x.key[:0], stored.PrefixAborted, t)
	x.batch.Set(x.key, nil)
	// The oldest record becomes the floor instead of being dropped, because its Prepare may still be in flight. The floor may
	// reject other old transactions too, which is safe: admit makes them vote no.
	if len(of.list) > maxAborted {
		of.floor = of.list[0]
		of.list = slices.Delete(of.list, 0, 1)
		x.key = stored.AppendTransactionKey(x.key[:0], stored.PrefixAborted,
			object.TransactionID{Node: t.Node, Incarnation: of.floor.incarnation, Sequence: of.floor.sequence})
		x.batch.Delete(x.key)
		x.key = append(append(x.key[:0], stored.PrefixAbortFloors), t.Node...)
		x.value = binary.AppendUvarint(x.value[:0], of.floor.incarnation)
		x.value = binary.AppendUvarint(x.value, of.floor.sequence)
		x.batch.Set(x.key, x.value)
	}
	return true
}

func (a *abortedTransactions) load(r storage.Reader) error {
	err := stored.Scan(r, stored.PrefixAbortFloors, func(key, value []byte) error {
		c := wire.NewReader(value, storage.ErrCorrupt)
		of := &nodeAborts{floor: transactionNumber{c.Uvarint(), c.Uvarint()}}
		if c.Done() != nil {
			return stored.Corrupt("floor of aborted transactions")
		}
		a.nodes[object.NodeID(key)] = of
		return nil
	})
	if err != nil {
		return err
	}
	return stored.Scan(r, stored.PrefixAborted, func(key, _ []byte) error {
		t, rest, err := stored.CutTransactionID(key)
		if err != nil || len(rest) > 0 {
			return stored.Corrupt("aborted transaction")
		}
		of := a.nodes[t.Node]
		if of == nil {
			of = new(nodeAborts)
			a.nodes[t.Node] = of
		}
		of.list = append(of.list, transactionNumberOf(t)) // the scan is in key order, so the list stays sorted
		return nil
	})
}
