package rowlocks

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func tx(n int) object.TransactionID {
	return object.TransactionID{Node: "n", Incarnation: 1, Sequence: uint64(n)}
}

func id(n int) object.ID { return object.ID(fmt.Sprintf("tabl%03d", n)) }

func ids(list ...int) (out []object.ID) {
	for _, n := range list {
		out = append(out, id(n))
	}
	return out
}

// want returns a lock request for transaction number owner, or for a command if owner is 0.
func want(owner int, mode command.RowLockMode, list ...int) *Request {
	r := &Request{Mode: mode, IDs: ids(list...)}
	if owner != 0 {
		r.Owner = tx(owner)
	}
	return r
}

func spans(owner int, mode command.RowLockMode, from, to int) *Request {
	r := want(owner, mode)
	r.Spans = []command.Span{{Start: id(from), End: id(to)}}
	return r
}

// expect checks which of the requests are granted. For example, "10" means that only the first of two is granted.
func expect(t *testing.T, table *Table, want string, list ...*Request) {
	t.Helper()
	var got strings.Builder
	for _, r := range list {
		if table.Granted(r) {
			got.WriteByte('1')
		} else {
			got.WriteByte('0')
		}
	}
	if got.String() != want {
		t.Fatalf("granted: %s, want %s", got.String(), want)
	}
}

// ask calls Acquire for each request in order, and returns the requests.
func ask(table *Table, list ...*Request) []*Request {
	for _, r := range list {
		table.Acquire(r)
	}
	return list
}

func TestModesMatchPostgres(t *testing.T) {
	conflicts := map[command.RowLockMode]string{ // one digit each for FOR KEY SHARE, SHARE, NO KEY UPDATE, UPDATE
		command.ForKeyShare: "0001", command.ForShare: "0011", command.ForNoKeyUpdate: "0111", command.ForUpdate: "1111",
	}
	for held, row := range conflicts {
		for i := range row {
			var table Table
			list := ask(&table, want(1, held, 1), want(2, command.RowLockMode(i+1), 1))
			expect(t, &table, map[byte]string{'0': "11", '1': "10"}[row[i]], list...)
		}
	}
}

func TestQueueIsFIFO(t *testing.T) {
	var table Table
	list := ask(&table, want(1, command.ForShare, 1), want(2, command.ForUpdate, 1, 2), want(3, command.ForShare, 1),
		want(0, command.ForNoKeyUpdate, 2), want(4, command.ForShare, 3))
	expect(t, &table, "10001", list...)
	table.Release(tx(1))
	expect(t, &table, "1001", list[1:]...)
	table.Release(tx(2))
	expect(t, &table, "111", list[2:]...)
}

func TestWaiterIsPassedButNotStarved(t *testing.T) {
	var table Table
	expect(t, &table, "10", ask(&table, want(1, command.ForKeyShare, 1), want(2, command.ForUpdate, 1))...)
	for n := range maxPasses {
		expect(t, &table, "1", ask(&table, want(10+n, command.ForKeyShare, 1))...)
	}
	expect(t, &table, "0", ask(&table, want(3, command.ForKeyShare, 1))...)
}

func TestUniqueCheckWaitsOnlyForWriters(t *testing.T) {
	var table Table
	list := ask(&table, want(1, command.ForUpdate|command.LockOnly, 1), want(2, command.ForUniqueCheck, 1),
		want(1, command.ForNoKeyUpdate, 1), want(2, command.ForUniqueCheck, 1))
	expect(t, &table, "1110", list...)
	table.Release(tx(1))
	expect(t, &table, "1", list[3])
	if owners := table.Owners(0); len(owners) > 0 {
		t.Errorf("%v remain after the check, want no transaction", owners)
	}
}

func TestCommandsConflictOnlyWithTransactions(t *testing.T) {
	var table Table
	a, b, all := want(0, command.ForNoKeyUpdate, 1), want(0, command.ForUpdate, 1), spans(0, command.ForUpdate, 0, 9)
	list := ask(&table, a, b, all, want(1, command.ForUpdate, 1), want(0, command.ForNoKeyUpdate, 1), want(2, command.ForKeyShare, 2))
	expect(t, &table, "111000", list...)
	table.Done(a)
	table.Done(b)
	expect(t, &table, "000", list[3:]...)
	table.Done(all)
	expect(t, &table, "101", list[3:]...)
	table.Release(tx(1))
	expect(t, &table, "11", list[4:]...)
}

func TestUpgradeSkipsItsOwnWaiters(t *testing.T) {
	var table Table
	list := ask(&table, want(1, command.ForShare, 1), want(2, command.ForUpdate, 1), spans(3, command.ForUpdate, 0, 9),
		want(1, command.ForUpdate, 1), want(1, command.ForUpdate, 2))
	expect(t, &table, "10011", list...)
	table.Release(tx(1))
	expect(t, &table, "10", list[1:3]...)
	table.Release(tx(2))
	expect(t, &table, "1", list[2])
}

func TestTryAcquiresFreeLocks(t *testing.T) {
	var table Table
	ask(&table, want(1, command.ForUpdate, 2), want(2, command.ForUpdate, 2))
	if taken := table.Try(want(3, command.ForUpdate, 1, 2, 3), false); !slices.Equal(taken, []int{1}) {
		t.Fatalf("acquired: %v", taken)
	}
	if n := len(table.Owners(0)); n != 2 {
		t.Fatalf("%d transactions are left, want 2", n)
	}
	table.Try(want(3, command.ForUpdate, 1, 2, 3), true)
	list := ask(&table, want(4, command.ForUpdate, 1), want(4, command.ForUpdate, 3))
	expect(t, &table, "00", list...)
}

func TestDeadlockHasOneVictim(t *testing.T) {
	var table Table
	list := ask(&table, want(1, command.ForUpdate, 1), want(2, command.ForUpdate, 2), want(3, command.ForUpdate, 3),
		want(1, command.ForUpdate, 2), want(2, command.ForUpdate, 3))
	if cycle := table.DetectDeadlock(list[4]); cycle != nil {
		t.Fatalf("a wait cycle was reported where there is none: %v", cycle)
	}
	last := ask(&table, want(3, command.ForUpdate, 1))[0]
	if cycle := table.DetectDeadlock(last); len(cycle) != 3 || cycle[0].Waiter != tx(3) || cycle[0].Holder != tx(1) {
		t.Fatalf("the wait cycle is %v", cycle)
	}
	if cycle := table.DetectDeadlock(list[3]); cycle != nil {
		t.Fatalf("the wait cycle still exists: %v", cycle)
	}
	table.Release(tx(3))
	expect(t, &table, "1", list[4])
}

func TestQueueOnlyCycleHasNoVictim(t *testing.T) {
	var table Table
	// Transaction 3 is queued behind a command. The command waits for transaction 1, which waits for transaction 3.
	list := ask(&table, want(1, command.ForUpdate, 1), want(3, command.ForUpdate, 3), want(0, command.ForUpdate, 1, 2),
		want(3, command.ForUpdate, 2), want(1, command.ForUpdate, 3))
	expect(t, &table, "11000", list...)
	if cycle := table.DetectDeadlock(list[4]); cycle != nil {
		t.Fatalf("a transaction was aborted: %v", cycle)
	}
	expect(t, &table, "11010", list...)
}

// A range that a transaction locks repeatedly is recorded only once, and one release frees it.
func TestRangesAreRecordedOnce(t *testing.T) {
	var table Table
	for range 100 {
		ask(&table, spans(1, command.ForShare, 0, 9), spans(1, command.ForUpdate, 0, 9), spans(2, command.ForShare, 10, 19))
	}
	if list := table.List(1000); len(list) != 3 {
		t.Errorf("%d locks are held: %v", len(list), list)
	}
	other := want(3, command.ForShare, 5)
	expect(t, &table, "0", ask(&table, other)...)
	table.Release(tx(1))
	expect(t, &table, "1", other)
}

// The cheap test mayHaveCycle never misses a real wait cycle.
func TestMayHaveCycleMissesNoCycle(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	cycles := 0
	for range 3000 {
		var table Table
		var waiting []*Request
		for range 12 {
			r := want(rnd.IntN(6), command.RowLockMode(1+rnd.IntN(4)), rnd.IntN(5))
			if r.Owner.IsZero() {
				r.Mode = command.ForNoKeyUpdate
			}
			switch rnd.IntN(6) {
			case 0:
				r.IDs = append(r.IDs, id(rnd.IntN(5)))
			case 1:
				from := rnd.IntN(4)
				r.IDs, r.Spans = nil, []command.Span{{Start: id(from), End: id(from + 2)}}
			}
			if !table.Acquire(r) {
				waiting = append(waiting, r)
			}
		}
		for _, r := range waiting {
			if r.state == isWaiting && table.findCycle(r) != nil {
				if cycles++; !table.mayHaveCycle(r) {
					t.Fatalf("a wait cycle was missed: %v", table.findCycle(r))
				}
			}
		}
	}
	if cycles < 100 {
		t.Errorf("only %d wait cycles", cycles)
	}
}

// A long queue for one object is not a wait cycle if the holder is not waiting.
func TestLongQueueIsNotACycle(t *testing.T) {
	var table Table
	ask(&table, want(1, command.ForUpdate, 1))
	for n := range 500 {
		ask(&table, want(2+n, command.ForUpdate, 100+n), want(2+n, command.ForUpdate, 1))
	}
	if table.mayHaveCycle(table.waiting[499]) {
		t.Error("the queue was mistaken for a deadlock")
	}
	if waits := table.Waits(); len(waits) > 500*maxWaitsFor || waits[499].Holder != tx(1) && waits[0].Holder != tx(1) {
		t.Errorf("%d waits are listed, first %v", len(waits), waits[0])
	}
}

func TestNewTermDropsAllLocks(t *testing.T) {
	var table Table
	table.Begin(1, func() []*Request { return nil })
	list := ask(&table, want(1, command.ForUpdate, 1), want(2, command.ForUpdate, 1), want(0, command.ForUpdate, 2))
	before := table.GrantOf(tx(1))
	table.Begin(2, func() []*Request { return nil })
	<-list[1].Ready()
	expect(t, &table, "000", list...)
	table.Done(list[2])
	ask(&table, want(1, command.ForUpdate, 1))
	if after := table.GrantOf(tx(1)); after == before || after.Term != 2 {
		t.Fatalf("%v follows on %v", after, before)
	}
}

// TestRandomTraffic runs transactions and commands that lock objects at random. Conflicting locks must never be
// held at the same time, and every request must eventually be granted.
func TestRandomTraffic(t *testing.T) { bubble.Test(t, testRandomTraffic) }

func testRandomTraffic(t *testing.T) {
	const seed = 1 // fixed, so that failures come from code changes, not from chance
	var table Table
	var mu sync.Mutex // guards held
	held := make(map[object.ID]map[int]command.RowLockMode)
	note := func(who int, r *Request) {
		mu.Lock()
		defer mu.Unlock()
		for _, id := range r.IDs {
			if held[id] == nil {
				held[id] = make(map[int]command.RowLockMode)
			}
			for other, mode := range held[id] {
				if other != who && (other > 0 || who > 0) && mode.Conflicts(r.Mode) {
					t.Errorf("%d holds %s on %s while %d holds %s", other, mode, id, who, r.Mode)
				}
			}
			held[id][who] = max(held[id][who], r.Mode)
		}
	}
	drop := func(who int) {
		mu.Lock()
		defer mu.Unlock()
		for _, m := range held {
			delete(m, who)
		}
	}
	wait := func(r *Request) bool {
		if table.Acquire(r) {
			return true
		}
		for {
			select {
			case <-r.Ready():
				return table.Granted(r)
			case <-time.After(time.Millisecond):
				if table.DetectDeadlock(r) != nil {
					return false
				}
			}
		}
	}
	var all sync.WaitGroup
	for worker := 1; worker <= 12; worker++ {
		all.Go(func() {
			rnd := rand.New(rand.NewPCG(seed, uint64(worker)))
			for n := range 300 {
				who := n*100 + worker
				if worker%3 == 0 { // this worker runs commands, not transactions
					r := want(0, command.ForNoKeyUpdate+command.RowLockMode(rnd.IntN(2)), rnd.IntN(5), rnd.IntN(5))
					if rnd.IntN(10) == 0 {
						r = spans(0, r.Mode, rnd.IntN(3), 3+rnd.IntN(3))
					}
					if !wait(r) {
						t.Error("a command was rejected")
					}
					note(-who, r)
					drop(-who)
					table.Done(r)
					continue
				}
				for range 1 + rnd.IntN(3) {
					r := want(who, command.RowLockMode(1+rnd.IntN(4)), rnd.IntN(5), rnd.IntN(5))
					if !wait(r) {
						break
					}
					note(who, r)
				}
				drop(who)
				table.Release(tx(who))
			}
		})
	}
	all.Wait()
	if len(table.tables)+len(table.owners)+len(table.waiting)+len(table.rangeWaiters) > 0 {
		t.Errorf("leaked: locks in %d tables, %d transactions, %d waiters", len(table.tables), len(table.owners), len(table.waiting))
	}
}

// Later requests pass a yielding request, and those already queued behind it are granted immediately. The yielding
// request keeps its position in the queue.
func TestYieldingRequest(t *testing.T) {
	var table Table
	holder, whole := want(1, command.ForUpdate, 1), spans(2, command.ForUpdate, 0, 9)
	other, third := want(3, command.ForUpdate, 2), want(4, command.ForUpdate, 3)
	for _, r := range []*Request{holder, whole, other} {
		table.Acquire(r)
	}
	expect(t, &table, "100", holder, whole, other)
	table.SetYielding(whole, true)
	expect(t, &table, "101", holder, whole, other)
	table.SetYielding(whole, false)
	table.Acquire(third)
	table.Release(tx(1))
	table.Release(tx(3))
	expect(t, &table, "10", whole, third)
}

func TestOwnersListsEveryTransaction(t *testing.T) {
	var table Table
	many := want(1, command.ForUpdate)
	for n := range 5000 {
		many.IDs = append(many.IDs, id(n))
	}
	elsewhere := want(3, command.ForUpdate, 5001)
	elsewhere.Partition = 7
	expect(t, &table, "1101", ask(&table, many, want(2, command.ForUpdate, 5000), want(2, command.ForUpdate, 1), elsewhere)...)
	got := table.Owners(0)
	slices.SortFunc(got, func(a, b OwnerInfo) int { return int(a.ID.Sequence) - int(b.ID.Sequence) })
	if want := []OwnerInfo{{tx(1), false}, {tx(2), true}}; !slices.Equal(got, want) {
		t.Errorf("in one partition: %v, want %v", got, want)
	}
	if got, want := table.Owners(7), []OwnerInfo{{tx(3), false}}; !slices.Equal(got, want) {
		t.Errorf("in the other: %v, want %v", got, want)
	}
}

// SkipHeld skips a range that a transaction has locked, even if no individual object in the range is locked.
func TestHeldRangesAreSkipped(t *testing.T) {
	var table Table
	spans := func(from, to object.TableID) []command.Span {
		return []command.Span{command.TableSpan(from), command.TableSpan(to)}
	}
	table.Acquire(&Request{Owner: object.TransactionID{Node: "n1", Incarnation: 1, Sequence: 1}, Mode: command.ForUpdate, Spans: spans(1, 2)})
	r := &Request{Mode: command.ForUpdate, Spans: spans(2, 3)}
	if table.SkipHeld(r); len(r.Spans) != 1 || r.Spans[0] != command.TableSpan(3) {
		t.Errorf("%q are granted", r.Spans)
	}
}

func TestRestartableTransactionLosesDeadlock(t *testing.T) {
	const restartable = deadlock.RestartableBit | 2
	var table Table
	list := ask(&table, want(1, command.ForUpdate, 1), want(restartable, command.ForUpdate, 2),
		want(restartable, command.ForUpdate, 1), want(1, command.ForUpdate, 2))
	if cycle := table.DetectDeadlock(list[3]); cycle != nil || len(list[2].Deadlock()) != 2 {
		t.Fatalf("got the cycles %v and %v, want only the second", cycle, list[2].Deadlock())
	}
	table.Release(tx(restartable))
	expect(t, &table, "01", list[2:]...)
}
