package rowlocks

import (
	"runtime"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// TestReleaseManyLocks releases more locks than fit in one release batch, in each of the ways in which locks
// can be released or taken away.
func TestReleaseManyLocks(t *testing.T) {
	const n = 3*releaseBatchSize + 7
	var table Table
	all := make([]int, n)
	var odd []object.ID
	for i := range all {
		if all[i] = i; i%2 == 1 {
			odd = append(odd, id(i))
		}
	}
	hold := func(owner int) (grant command.LockGrant) {
		t.Helper()
		expect(t, &table, "1", ask(&table, want(owner, command.ForShare, all...))...)
		return table.GrantOf(tx(owner))
	}
	hold(1)
	hold(2)
	waits := ask(&table, want(3, command.ForUpdate, 0, n-1), want(4, command.ForUpdate, 1, n-2))
	table.ReleaseObjects(tx(1), odd)
	table.Release(tx(2))
	expect(t, &table, "01", waits...) // transaction 1 still holds the even objects
	if got := len(table.owners[tx(1)].objects); got != n-len(odd) {
		t.Errorf("%d objects are held, want %d", got, n-len(odd))
	}
	table.Release(tx(1))
	expect(t, &table, "11", waits...)
	table.Release(tx(3))
	table.Release(tx(4))
	grant := hold(5)
	table.Seize(want(0, command.ForUpdate, all...))
	if left := table.owners[tx(5)]; len(left.objects) > 0 {
		t.Errorf("%d objects are held after they were seized", len(left.objects))
	}
	if table.BeginCommit(&Request{Owner: tx(5), Grant: grant}) {
		t.Error("a lock grant is valid although its locks are gone")
	}
}

// The locks of a finished transaction are available immediately. Waiters do not have to wait until the locks are
// removed from each object.
func TestReleasedLocksAreAvailableImmediately(t *testing.T) {
	const n = 3 * releaseBatchSize
	var table Table
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	expect(t, &table, "1", ask(&table, want(1, command.ForUpdate, all...))...)
	waits := ask(&table, want(2, command.ForUpdate, 0, n-1))
	table.bulkMu.Lock() // simulate a concurrent bulk operation
	table.Release(tx(1))
	expect(t, &table, "1", waits...)
	if taken := table.Try(want(3, command.ForUpdate, 1, n-2), false); len(taken) > 0 {
		t.Errorf("%v were acquired", taken)
	}
	table.bulkMu.Unlock()
	table.Release(tx(2))
	table.Release(tx(3))
	for left := 1; left > 0; {
		runtime.Gosched()
		table.mu.Lock()
		left = len(table.tables)
		table.mu.Unlock()
	}
}

// Locks can be released in any order, even if more locks were acquired after them.
func TestReleaseInAnyOrder(t *testing.T) {
	const n = 4 * releaseBatchSize
	all := make([]int, n)
	var ids, kept []object.ID
	for i := range all {
		if all[i] = i; i%3 == 0 || i > n-100 {
			kept = append(kept, id(i))
		} else {
			ids = append(ids, id(i))
		}
	}
	backward := slices.Clone(ids)
	slices.Reverse(backward)
	for _, gone := range [][]object.ID{ids, backward, slices.Concat(ids[700:], ids[:700])} {
		var table Table
		ask(&table, want(1, command.ForShare, all...))
		table.ReleaseObjects(tx(1), gone)
		if got := table.owners[tx(1)].objects; !slices.Equal(got, kept) {
			t.Errorf("%d objects are held, want %d", len(got), len(kept))
		}
	}
}
