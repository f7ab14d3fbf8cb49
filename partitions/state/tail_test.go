package state

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
)

// lastOfGroup reads the last rows of group 7. Only with keyOrder it may be from a tail.
func (f *fixture) lastOfGroup(n int, keyOrder bool) string {
	p := &command.Program{KeyOrder: keyOrder, Project: []expr.Expr{columnN, columnS}}
	return chunkOutcome(f.t, f.read(&command.Read{Table: groupTable, Home: true, Reverse: true, Limit: int64(n), ChunkBytes: 40,
		Program: command.EncodeProgram(p), Spans: []command.Span{command.GroupSpan(groupTable, groupID(f.t, 7))}}))
}

func (f *fixture) hasTail(n int) bool {
	tail, _ := f.m.Cache.Tail(command.GroupSpan(groupTable, groupID(f.t, 7)).Start, n)
	return tail != nil
}

// A tail says what the store says, whatever is written, and wherever the group goes.
func TestTailsAgreeWithTheStore(t *testing.T) {
	kept := 0
	for seed := uint64(1); seed < 12; seed += 2 { // not static
		l := newLargeMoves(t, seed)
		compare := func() {
			t.Helper()
			for _, f := range []*fixture{l.home, l.other} {
				n := 1 + l.r.IntN(12)*l.r.IntN(6)
				if f.hasTail(n) {
					kept++
				}
				f.expect(fmt.Sprintf("seed %d, last %d", seed, n), f.lastOfGroup(n, true), f.lastOfGroup(n, false))
			}
		}
		for range 4 {
			for range 100 {
				l.write(l.r.IntN(4))
				compare()
			}
			for gone := false; !gone; compare() { // it is copied, and switched
				l.write(1)
				l.move++
				depart := departure(t, l.move, l.other.m.partition, 7)
				departed := l.home.do(depart).(*command.Departed)
				compare()
				l.other.do(depart.Arrival(departed))
				if gone = departed.Objects[0].Gone; gone {
					l.home, l.other, l.version = l.other, l.home, l.move
				}
			}
			for l.move++; len(l.other.do(&command.Discard{Move: l.move, Groups: []object.ID{groupID(t, 7)}}).(*command.Result).Rest) > 0; {
				compare()
			}
		}
	}
	if kept < 500 {
		t.Errorf("only %d reads found a tail: the test tests little", kept)
	}
}

// A write of a large row ends a tail, and so do many writes that nobody reads.
func TestTailsAreBounded(t *testing.T) {
	f, _ := grouped(t, false)
	f.createMember(groupTable, 7, 0, 10)
	read := func() {
		t.Helper()
		f.lastOfGroup(3, true) // the program is known from then on
		f.expect("the last rows", f.lastOfGroup(3, true), f.lastOfGroup(3, false))
	}
	read()
	n := 1
	for ; f.hasTail(3) && n < 900; n++ {
		f.createMember(groupTable, 7, n, 10)
	}
	if n < 100 || n == 900 {
		t.Fatalf("the tail has lasted for %d writes", n)
	}
	read()
	large := datum.AppendRow(nil, []datum.Datum{datum.NewInt(7), datum.NewInt(950), datum.NewText(strings.Repeat("x", 70_000))})
	f.expect("a large row", outcome(f.write(&command.Write{Kind: command.Create, Table: groupTable,
		Targets: []command.Target{{ID: memberID(t, groupTable, 7, 950), Version: 10, Row: large}}})), "1")
	if read(); f.hasTail(3) {
		t.Error("a large row is in a tail")
	}
}

// What an entry writes is in no tail before it is in the store, and in each as soon as it is.
func TestTailsChangeWithTheStore(t *testing.T) {
	f, _ := grouped(t, false)
	f.createMember(groupTable, 7, 0, 10)
	f.lastOfGroup(2, true)
	f.lastOfGroup(2, true)
	w := &command.Write{Kind: command.Create, Table: groupTable, Schema: schemaVersion,
		Targets: []command.Target{{ID: memberID(t, groupTable, 7, 1), Version: 10, Row: rowOf(7, 1, "y")}}}
	batch := f.space.NewBatch()
	defer batch.Close()
	f.index++
	must(f.m.Apply(replication.Entry{Index: f.index, Commands: [][]byte{command.AppendCommand(nil, f.command(w))}}, batch))
	f.expect("applied", f.lastOfGroup(2, true), "0,x")
	if err := batch.Commit(storage.NoSync); err != nil {
		t.Fatal(err)
	}
	f.expect("committed", f.lastOfGroup(2, true), "1,y 0,x")
	f.m.Committed(f.index)
	if !f.hasTail(2) {
		t.Error("the tail is gone")
	}
	f.expect("shown", f.lastOfGroup(2, true), "1,y 0,x")
}

// Readers that fill tails beside the goroutine that applies never keep an old one.
func TestTailsBesideWrites(t *testing.T) {
	f, _ := grouped(t, false)
	f.createMember(groupTable, 7, 0, 10)
	var written atomic.Int64
	var readers sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	for range 3 {
		readers.Go(func() {
			for ctx.Err() == nil {
				least := int(written.Load())
				rows := strings.Fields(f.lastOfGroup(1+rand.IntN(least/4+1), true)) // more and more, so that they are read anew
				last, _ := strconv.Atoi(strings.TrimSuffix(rows[0], ",x"))
				if last < least || rows[len(rows)-1] != fmt.Sprint(last-len(rows)+1, ",x") {
					t.Errorf("%v was read after %d was written", rows, least)
					return
				}
				runtime.Gosched()
			}
		})
	}
	for n := 1; n < 1000; n++ {
		f.createMember(groupTable, 7, n, 10)
		written.Store(int64(n))
		runtime.Gosched()
	}
	stop()
	readers.Wait()
}
