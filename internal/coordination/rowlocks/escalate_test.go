package rowlocks

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

func rangeName(n uint64) object.ID { return RangeName(id(0).Table(), n) }

func escalate(table *Table, owner int, name uint64, replaced ...object.ID) (kept []int) {
	return table.Escalate(&Request{Owner: tx(owner), Mode: command.ForNoKeyUpdate, IDs: append([]object.ID{rangeName(name)}, replaced...)})
}

// wantBlocked checks which of the objects 0 to 9 a transaction cannot lock. At least one must be blocked.
func wantBlocked(t *testing.T, table *Table, owner int, blocked ...int) {
	t.Helper()
	if got := table.Try(want(owner, command.ForNoKeyUpdate, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9), false); !slices.Equal(got, blocked) {
		t.Errorf("transaction %d cannot lock %v, want %v", owner, got, blocked)
	}
}

func TestEscalatedRangesStayExclusive(t *testing.T) {
	var table, successor Table
	ask(&table, want(1, command.ForNoKeyUpdate, 3, 6), want(2, command.ForNoKeyUpdate, 1, 4, 8), want(3, command.ForKeyShare, 3))
	grant := table.GrantOf(tx(1))
	for range 2 { // a request may be sent twice
		escalate(&table, 1, 1, ids(3, 6)...)
		if kept := escalate(&table, 2, 1, ids(1, 4, 8)...); !slices.Equal(kept, []int{2}) {
			t.Errorf("the locks at %v were kept, want only the one in the other range", kept)
		}
	}
	successor.Begin(1, func() []*Request { return table.Export(0) })
	wantBlocked(t, &table, 1, 1, 4, 8)
	wantBlocked(t, &table, 2, 3, 6)
	wantBlocked(t, &table, 3, 1, 3, 4, 6, 8)
	wantBlocked(t, &successor, 1, 1, 2, 4, 7, 8)
	wantBlocked(t, &successor, 2, 3, 5, 6)
	wantBlocked(t, &successor, 3, 1, 2, 3, 4, 5, 6, 7, 8)
	for _, table := range []*Table{&table, &successor} {
		if got := table.GrantOf(tx(1)); got != grant {
			t.Errorf("the grant has changed from %v to %v", grant, got)
		}
		list := ask(table, want(4, command.ForKeyShare, 5), want(0, command.ForNoKeyUpdate, 6))
		expect(t, table, "10", list...)
		table.ReleaseObjects(tx(1), []object.ID{rangeName(1)})
		expect(t, table, "11", list...)
	}
}

// A successor's filter lacks the locks that its predecessor has replaced.
func TestExtendedRangeKeepsInheritedLocks(t *testing.T) {
	var table, successor Table
	ask(&table, want(1, command.ForNoKeyUpdate, 1, 3, 6))
	escalate(&table, 1, 1, ids(1, 3)...)
	successor.Begin(1, func() []*Request { return table.Export(0) })
	for _, table := range []*Table{&table, &successor} {
		escalate(table, 1, 2, rangeName(1), id(6))
	}
	wantBlocked(t, &table, 2, 1, 3, 6)
	wantBlocked(t, &successor, 2, 1, 2, 3, 4, 5, 6)
}

func TestEscalatedRangeAdmitsOnlySmallTransactions(t *testing.T) {
	const locks = 100_000
	key := func(n int) object.ID {
		return object.NewID(id(0).Table(), binary.BigEndian.AppendUint64(nil, uint64(n)))
	}
	var even, odd []object.ID
	for n := range locks {
		even, odd = append(even, key(2*n+2)), append(odd, key(2*n+3))
	}
	var table Table
	ask(&table, &Request{Owner: tx(1), Mode: command.ForNoKeyUpdate, IDs: slices.Clone(even)})
	escalate(&table, 1, 1, even...)
	blocked := func(list []object.ID, batch int) (count int) {
		for some := range slices.Chunk(list, batch) {
			count += len(table.Try(&Request{Owner: tx(2), Mode: command.ForNoKeyUpdate, IDs: slices.Clone(some)}, true))
			table.Release(tx(2))
		}
		return count
	}
	if n := blocked(even, 1000); n != locks {
		t.Errorf("%d of the %d replaced locks exclude others", n, locks)
	}
	if n := blocked(odd, 1000); n > 10 {
		t.Errorf("%d of %d other keys are blocked, want at most 10", n, locks)
	}
	table.Try(&Request{Owner: tx(2), Mode: command.ForNoKeyUpdate, IDs: slices.Clone(odd[:maxAdmittedLocks+100])}, true)
	if n := blocked(odd[locks/2:][:1000], 1000); n != 1000 {
		t.Errorf("a large transaction was kept from only %d of 1000 keys", n)
	}
}

func TestEscalationMergesRanges(t *testing.T) {
	var table Table
	ask(&table, want(1, command.ForNoKeyUpdate, 1, 2, 5))
	escalate(&table, 1, 1, ids(1, 2)...)
	escalate(&table, 1, 2, rangeName(1), id(5))
	held := table.HeldBy(tx(1))
	if len(held) != 1 || len(held[0].IDs) > 0 || !slices.Equal(held[0].Spans, []command.Span{{Start: id(1), End: id(5) + "\x00"}}) {
		t.Errorf("got the locks %q, want one range", held)
	}
	table.Seize(spans(0, command.ForUpdate, 0, 9))
	escalate(&table, 1, 3, rangeName(2), id(7))
	if grant := table.GrantOf(tx(1)); grant != (command.LockGrant{}) {
		t.Errorf("the transaction has the grant %v after losing its range", grant)
	}
}
