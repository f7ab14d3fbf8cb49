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

// lastOfGroup reads the last rows of group 7. Only with matchesKeyOrder it may be from a tail.
func (f *fixture) lastOfGroup(n int, keyOrder bool) string {
	return chunkOutcome(f.t, f.read(lastRows(f.t, n, keyOrder)))
}

func lastRows(t testing.TB, n int, keyOrder bool) *command.Read {
	p := &command.PushdownExpr{KeyOrder: keyOrder, Project: []expr.Expr{columnN, columnS}}
	return &command.Read{Table: groupTable, Home: true, Reverse: true, Limit: int64(n), ChunkBytes: 40,
		PushdownExpr: command.EncodePushdownExpr(p), Spans: []command.Span{command.GroupSpan(groupTable, groupID(t, 7))}}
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
				departed := l.home.do(depart).(*command.DepartResult)
				compare()
				l.other.do(depart.ArriveCommand(departed))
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

// A stale read waits for nobody, and sees a transaction whole of which a tail has a part.
func TestTailsShowNoPartOfATransaction(t *testing.T) {
	f, _ := grouped(t, false)
	f.createMember(groupTable, 7, 0, 10)
	f.lastOfGroup(3, true)
	f.lastOfGroup(3, true)
	b := stages(1)
	for n := 1; n <= 2; n++ {
		b.Part.Effects = append(b.Part.Effects, effectOn(memberID(t, groupTable, 7, n), 10, command.EffectPut, 0, rowOf(7, n, "y")))
	}
	b.Part.Tables = []command.TableVersion{{Table: groupTable, Schema: schemaVersion}}
	f.yes(b)
	if rest := f.do(&command.Finalize{Commit: []object.TransactionID{tx(1)}, Objects: 1}).(*command.FinalizeResult).Rest; len(rest) != 1 || !f.hasTail(3) {
		t.Fatalf("the test tests nothing: %v are left", rest)
	}
	stale := lastRows(t, 3, true)
	stale.MaxStaleness = 5
	f.expect("in part", chunkOutcome(t, f.read(stale)), "2,y 1,y 0,x")
}

// Reads that mean other rows than the last ones that are stored, or tell more of them, do without the tail.
func TestTailsAreNotForOtherReads(t *testing.T) {
	f, _ := grouped(t, false)
	for n := range 6 {
		f.createMember(groupTable, 7, n, 10)
	}
	program := func(p command.PushdownExpr) func(*command.Read) {
		p.KeyOrder = true
		return func(r *command.Read) { r.PushdownExpr = command.EncodePushdownExpr(&p) }
	}
	three := expr.NewConst(datum.NewInt(3), datum.Int4)
	small, third := must(expr.NewOperator("<", columnN, three)), []expr.Expr{must(expr.NewOperator("/", columnN, three))}
	for want, change := range map[string]func(*command.Read){
		"0,x 1,x": func(r *command.Read) { r.Reverse = false },
		"2,x 1,x": func(r *command.Read) { r.Spans[0].End = memberID(t, groupTable, 7, 3) },
		"4,x 3,x": func(r *command.Read) {
			r.View.Overlay = []command.OverlayObject{{ID: memberID(t, groupTable, 7, 5)}}
		},
		"2 1": program(command.PushdownExpr{Project: []expr.Expr{columnN}, Filter: small}),
		"1 0": program(command.PushdownExpr{Project: third, Distinct: true}),
	} {
		for range 3 { // the program becomes known, and the tail is kept
			f.expect("the last rows", f.lastOfGroup(2, true), "5,x 4,x")
			r := lastRows(t, 2, true)
			change(r)
			f.expect("another read", chunkOutcome(t, f.read(r)), want)
		}
	}
	tracked := func(keyOrder bool) command.Fingerprint {
		r := lastRows(t, 2, keyOrder)
		r.View.Track, r.Schema = true, schemaVersion
		q := f.m.Begin(r)
		defer q.Close()
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		return must(q.Next(t.Context())).Fingerprint
	}
	if got, want := tracked(true), tracked(false); got != want {
		t.Errorf("a transaction has read %v, not %v", got, want)
	}
}

// A tail does not last through a placement under which it is not told of writes.
func TestTailsEndWithTheirPlacement(t *testing.T) {
	f, _ := grouped(t, false)
	f.createMember(groupTable, 7, 0, 10)
	f.lastOfGroup(2, true)
	f.lastOfGroup(2, true)
	had, static := f.hasTail(2), groupedTable(t, groupTable, true)
	static.Version++
	if f.do(&command.InstallTable{Table: static}); !had || f.hasTail(2) {
		t.Errorf("a tail before: %t, afterwards: %t", had, f.hasTail(2))
	}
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
