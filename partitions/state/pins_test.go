package state

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// A log entry's batch is committed before the entry is published. A state that is pinned in between must list the
// transactions and moves as of after that entry.
func TestPinDuringApply(t *testing.T) {
	f := newPair(t)
	known := func(when, want string) {
		t.Helper()
		p := must(f.m.Pin())
		defer p.Close()
		f.expect(when, fmt.Sprintf("%d transactions, %d moves", len(must(p.Transactions())), len(must(p.Outgoing()))), want)
	}
	for _, c := range []struct {
		body command.Body
		want string
	}{
		{increment(staticTable, 7, 0), "0 transactions, 0 moves"},
		{prep(tx(1), two, increment(directoryTable, 1, 10)), "1 transactions, 0 moves"},
		{aborts(tx(1)), "0 transactions, 0 moves"},
		{departs(100, 2, idOf(directoryTable, 3)), "0 transactions, 1 moves"},
		{&command.CleanUpMove{Moves: []object.LocationVersion{100}}, "0 transactions, 0 moves"},
	} {
		if w, ok := c.body.(*command.Write); ok {
			w.Schema = schemaVersion
		}
		f.index++
		batch := f.space.NewBatch()
		must(f.m.Apply(replication.Entry{Index: f.index, Term: f.term, Commands: [][]byte{command.AppendCommand(nil, f.command(c.body))}}, batch))
		if err := batch.Commit(storage.NoSync); err != nil {
			t.Fatal(err)
		}
		batch.Close()
		known(fmt.Sprintf("after the batch of %T", c.body), c.want)
		f.m.Committed(f.index)
		known(fmt.Sprintf("behind %T", c.body), c.want)
	}
}

// A pinned state lists the transactions that are stored in it. It takes them from memory if there are few, and from
// the store if there are many.
func TestPinnedTransactions(t *testing.T) {
	f := newPair(t)
	agree := func(count int) {
		t.Helper()
		p := must(f.m.Pin())
		defer p.Close()
		var want []command.PinnedTransaction
		if err := stored.ReadTransactions(f.space, func(s *stored.Transaction) error {
			want = append(want, command.PinnedTransaction{ID: s.ID, State: s.State, Participants: s.Participants})
			return nil
		}); err != nil || len(want) != count {
			t.Fatalf("%d are stored, should be %d: %v", len(want), count, err)
		}
		f.expect("transactions", fmt.Sprint(must(p.Transactions())), fmt.Sprint(want))
	}
	const maximum = maxPublishedTransactions + 3
	tx := func(n int) object.TransactionID {
		return object.TransactionID{Node: "a", Incarnation: 1, Sequence: uint64(n)}
	} // on the node that sends Forget
	for n := 1; n <= maximum; n++ {
		f.do(prep(tx(n), two, increment(directoryTable, 1, 10)))
		agree(n)
		f.do(commits(tx(n)))
		agree(n)
	}
	for n := 1; n <= maximum; n++ {
		f.do(&command.Finalize{Forget: []object.TransactionID{tx(n)}})
		agree(maximum - n)
	}
}
