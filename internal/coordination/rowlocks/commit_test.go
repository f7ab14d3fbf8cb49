package rowlocks

import (
	"reflect"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

func TestHeldBy(t *testing.T) {
	var table Table
	scan := spans(1, command.ForShare, 5, 7)
	ask(&table, want(2, command.ForKeyShare, 1), want(1, command.ForKeyShare, 1, 2), want(1, command.ForUpdate, 2, 3), scan)
	listed := []command.RowLocks{
		{Mode: command.ForKeyShare, IDs: ids(1)}, {Mode: command.ForUpdate, IDs: ids(2, 3)}, {Mode: command.ForShare, Spans: scan.Spans},
	}
	if got := table.HeldBy(tx(1)); !reflect.DeepEqual(got, listed) {
		t.Errorf("%+v, want %+v", got, listed)
	}
	if got := table.HeldBy(tx(3)); got != nil {
		t.Errorf("a transaction without locks holds %+v", got)
	}

	many, long := want(3, command.ForKeyShare), want(4, command.ForKeyShare)
	for i := range maxListed + 1 {
		many.IDs = append(many.IDs, id(100+i))
	}
	long.IDs = []object.ID{id(9) + object.ID(strings.Repeat("x", maxListedBytes))}
	whole := []command.RowLocks{{Mode: command.ForUpdate, Spans: []command.Span{command.TableSpan(id(0).Table())}}}
	for _, r := range ask(&table, many, long) {
		if got := table.HeldBy(r.Owner); !reflect.DeepEqual(got, whole) {
			t.Errorf("for %d objects: %d lists, want the whole table", len(r.IDs), len(got))
		}
	}
}

func TestInheritedLocks(t *testing.T) {
	var table Table
	inherited := func() []*Request {
		return []*Request{want(1, command.ForKeyShare, 1), spans(2, command.ForUpdate, 0, 5)}
	}
	table.Begin(2, inherited)
	table.Begin(1, func() []*Request { return nil }) // a late call with an old term
	list := ask(&table, want(3, command.ForUpdate, 1), want(4, command.ForUpdate, 4), want(5, command.ForUpdate, 6))
	expect(t, &table, "001", list...)
	if table.Abandon(tx(2), func() bool { return true }) {
		t.Error("an undecided transaction was abandoned")
	}
	if !table.Abandon(tx(2), func() bool { return false }) {
		t.Error("a decided transaction was not abandoned")
	}
	expect(t, &table, "011", list...)
	table.Release(tx(1))
	expect(t, &table, "111", list...)
}

func TestSeizeSkipsCommittedTransactions(t *testing.T) {
	var table Table
	ask(&table, want(1, command.ForUpdate, 1), want(2, command.ForUpdate, 2))
	commit := &Request{Owner: tx(1), Grant: table.GrantOf(tx(1))}
	if !table.BeginCommit(commit) || table.Abandon(tx(1), func() bool { return false }) {
		t.Fatal("the commit has not begun")
	}
	change := spans(0, command.ForUpdate, 0, 9)
	table.Seize(change)
	table.Done(change)
	table.EndCommit(commit)
	list := ask(&table, want(3, command.ForUpdate, 1), want(4, command.ForUpdate, 2))
	expect(t, &table, "01", list...)
	if table.BeginCommit(commit) {
		t.Error("the lock grant is valid for another commit")
	}
	if !table.Abandon(tx(1), func() bool { return false }) {
		t.Error("the commit has not ended")
	}
	expect(t, &table, "11", list...)
}
