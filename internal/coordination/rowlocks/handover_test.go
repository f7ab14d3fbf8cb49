package rowlocks

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// successorOf returns a table for the next term that has inherited all locks of old.
func successorOf(old *Table) *Table {
	next := new(Table)
	next.Begin(old.Term()+1, func() []*Request { return old.Export(old.Term()) })
	return next
}

func TestExport(t *testing.T) {
	var old Table
	old.Begin(1, func() []*Request { return nil })
	for _, r := range []*Request{want(1, command.ForKeyShare, 1), spans(1, command.ForUpdate, 10, 20), want(2, command.ForUpdate, 2), want(3, command.ForUpdate, 2), want(0, command.ForUpdate, 3)} {
		old.Acquire(r)
	}
	if old.Export(2) != nil {
		t.Error("the table has locks of another term")
	}
	next := successorOf(successorOf(&old))
	for owner := 1; owner <= 3; owner++ { // 3 was only waiting
		if before, after := old.GrantOf(tx(owner)), next.GrantOf(tx(owner)); before != after {
			t.Errorf("the grant of transaction %d changed from %+v to %+v", owner, before, after)
		}
	}
	for n, free := range map[int]bool{1: true, 2: false, 3: true, 15: false, 20: true} {
		if taken := next.Try(want(4, command.ForShare, n), false); (len(taken) == 0) != free {
			t.Errorf("object %d is free: %v", n, !free)
		}
	}
	commit := &Request{Owner: tx(1), Grant: old.GrantOf(tx(1))}
	if !next.BeginCommit(commit) || commit.CommitTerm() != 3 {
		t.Errorf("the commit was rejected, or accepted in term %d", commit.CommitTerm())
	}
	next.Seize(want(0, command.ForUpdate, 2))
	next.Acquire(want(2, command.ForUpdate, 4))
	if SameGrant(next.GrantOf(tx(2)), old.GrantOf(tx(2))) {
		t.Error("a transaction has kept its grant, although a lock was revoked")
	}
}

func TestExportOfTooManyLocks(t *testing.T) {
	var old Table
	old.Begin(1, func() []*Request { return nil })
	old.Acquire(&Request{Owner: tx(1), Mode: command.ForShare, IDs: []object.ID{id(1) + object.ID(strings.Repeat("x", maxExportBytes))}})
	next := successorOf(&old)
	if next.GrantOf(tx(1)) != old.GrantOf(tx(1)) || next.Acquire(want(2, command.ForUpdate, 2)) {
		t.Error("the transaction does not hold the whole table under its old grant")
	}
}

func TestGrantsDuringSplit(t *testing.T) {
	var table Table
	table.Begin(1, func() []*Request { return nil })
	table.Acquire(want(1, command.ForUpdate, 1))
	before := table.GrantOf(tx(1))
	_, end := table.BeginSplit([]object.PartitionID{1, 2})
	table.Acquire(want(2, command.ForUpdate, 2))
	end()
	table.Acquire(want(3, command.ForUpdate, 3))
	for _, table := range []*Table{&table, successorOf(&table)} {
		if now := table.GrantOf(tx(1)); IsCopied(before) || !IsCopied(now) || !SameGrant(before, now) {
			t.Errorf("the grant changed from %+v to %+v", before, now)
		}
		if !IsCopied(table.GrantOf(tx(2))) || IsCopied(table.GrantOf(tx(3))) {
			t.Error("the wrong grants count as copied")
		}
	}
}
