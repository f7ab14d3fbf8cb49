package rowlocks

import (
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
)

// During the drain before a leadership transfer, transactions that already hold locks can acquire more. They pass
// the transactions that hold none, which must wait.
func TestDrain(t *testing.T) {
	var table Table
	isDrained := func(c <-chan struct{}) bool {
		select {
		case <-c:
			return true
		default:
			return false
		}
	}
	held := ask(&table, want(1, command.ForUpdate, 1))
	drained := table.Drain()
	nothing := ask(&table, want(3, command.ForUpdate)) // the empty request that precedes Try
	others := ask(&table, want(2, command.ForUpdate, 2), want(0, command.ForUpdate, 3), want(1, command.ForUpdate, 2))
	expect(t, &table, "1011", append(held, others...)...)
	if isDrained(drained) {
		t.Error("drained while a transaction holds locks")
	}
	table.Release(tx(1))
	if !isDrained(drained) {
		t.Error("not drained")
	}
	expect(t, &table, "00", others[0], nothing[0])
	table.Resume()
	expect(t, &table, "11", others[0], nothing[0])
	table.Release(tx(2))
	if !isDrained(table.Drain()) {
		t.Error("not drained without locks")
	}
}

// After a command has timed out waiting, it proceeds without the locked objects. The next command does not wait for
// the same transactions again.
func TestSkip(t *testing.T) {
	var table Table
	around := func(n int) command.Span {
		id := want(0, 0, n).IDs[0]
		return command.Span{Start: id, End: id + "\xff"}
	}
	move := func() *Request {
		r := want(0, command.ForUpdate, 1, 2, 3)
		r.Spans = []command.Span{around(4), around(5), around(6)}
		return r
	}
	has := func(r *Request, ids []int, spans ...command.Span) {
		t.Helper()
		if !slices.Equal(r.IDs, want(0, 0, ids...).IDs) || !slices.Equal(r.Spans, spans) {
			t.Errorf("remaining: %q and %q, want %v and %q", r.IDs, r.Spans, ids, spans)
		}
	}
	ranged := want(2, command.ForShare)
	ranged.Spans = []command.Span{around(5)}
	ask(&table, want(1, command.ForKeyShare, 1, 4), ranged)
	grant := table.GrantOf(tx(1))

	first := move()
	table.SkipSlow(first)
	has(first, []int{1, 2, 3}, around(4), around(5), around(6))
	table.SkipHeld(first)
	has(first, []int{2, 3}, around(6))
	behind := ask(&table, want(3, command.ForUpdate, 2))
	expect(t, &table, "10", first, behind[0])
	table.Done(first)

	second := move()
	table.SkipSlow(second)
	has(second, []int{2, 3}, around(6)) // it still waits for the new holder
	if table.GrantOf(tx(1)) != grant {
		t.Error("a lock grant is no longer valid")
	}
	for n := range 3 {
		table.Release(tx(1 + n))
	}
	last := move()
	table.SkipSlow(last)
	has(last, []int{1, 2, 3}, around(4), around(5), around(6))
	if len(table.tables)+len(table.owners)+len(table.waiting) > 0 {
		t.Errorf("left: %+v", &table)
	}
}

// Seize takes an object from the transactions that have locked it, and invalidates their lock grants.
func TestSeize(t *testing.T) {
	var table Table
	ask(&table, want(1, command.ForUpdate, 1, 2), want(2, command.ForUpdate, 3))
	one, two := table.GrantOf(tx(1)), table.GrantOf(tx(2))
	move, next := want(0, command.ForUpdate, 1), want(3, command.ForUpdate, 1)
	ask(&table, move, next)
	expect(t, &table, "00", move, next)
	table.Seize(move)
	expect(t, &table, "10", move, next)
	if table.GrantOf(tx(1)) == one || table.GrantOf(tx(2)) != two {
		t.Error("the wrong lock grant is valid")
	}
	table.Done(move)
	expect(t, &table, "1", next)
	table.Release(tx(1))
	table.Release(tx(2))
	table.Release(tx(3))
	unasked := want(0, command.ForUpdate, 1)
	ask(&table, want(4, command.ForUpdate, 1))
	table.Seize(unasked)
	table.Done(unasked)
	table.Release(tx(4))
	if len(table.tables)+len(table.owners)+len(table.waiting) > 0 {
		t.Errorf("left: %+v", &table)
	}
}

// A wait behind a move must not count as a part of a deadlock across Raft groups.
func TestWaitsOmitCommandsThatTimeOut(t *testing.T) {
	for timesOut, edges := range map[bool]int{false: 1, true: 0} {
		var table Table
		move := &Request{Mode: command.ForUpdate, IDs: want(0, 0, 1, 2).IDs, TimesOut: timesOut}
		ask(&table, want(1, command.ForUpdate, 1), move, want(2, command.ForUpdate, 2))
		if got := table.Waits(); len(got) != edges {
			t.Errorf("with TimesOut = %v, the waits are %v, want %d", timesOut, got, edges)
		}
	}
}
