package state

import (
	"context"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
)

// A request that reads a few objects without a snapshot sees one consistent state, even while the apply goroutine
// writes. Objects 0 and 1 always have the same value, and exactly one of objects 2 and 3 exists.
func TestPointReadsAreConsistent(t *testing.T) {
	var held, changed atomic.Int64
	for range 8 {
		readPoints(t, &held, &changed)
	}
	if held.Load() == 0 || changed.Load() == 0 {
		t.Errorf("%d validations passed and %d failed; the test is vacuous", held.Load(), changed.Load())
	}
}

func readPoints(t *testing.T, held, changed *atomic.Int64) {
	const entries, readers = 900, 3 // the check constraint limits n to 999
	f := loaded(t, 3)
	f.write(increment(staticTable, 1, 0)) // makes objects 0 and 1 equal
	f.write(increment(staticTable, 0, 0))
	f.write(increment(staticTable, 0, 0))
	targets := func(ids ...int) (list []command.Target) {
		for _, id := range ids {
			list = append(list, command.Target{ID: idOf(staticTable, id)})
		}
		return list
	}
	ctx := context.Background()
	read := func(checks *command.TransactionPart, ids ...int) *command.ReadChunk {
		q := f.m.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, Targets: targets(ids...), PushdownExpr: projectAll(), Limit: -1,
			View: command.StateView{Track: true, Checks: checks}})
		defer q.Close()
		if err := q.Pin(); err != nil {
			t.Error(err)
		}
		runtime.Gosched()
		return must(q.Next(ctx))
	}
	evaluate := func(checks *command.TransactionPart, id int) *command.EvaluateResult {
		w := increment(staticTable, id, 0)
		w.Schema = schemaVersion
		q := f.m.Evaluate(&command.EvaluateRequest{Write: w, View: command.StateView{Checks: checks}}, nil)
		defer q.Close()
		if err := q.Pin(); err != nil {
			t.Error(err)
		}
		runtime.Gosched()
		return must(q.Run(ctx))
	}
	number := func(row []byte) string { return strings.Split(values(t, [][]byte{row}), ",")[1] }

	stop := make(chan struct{})
	var wg sync.WaitGroup
	for range readers {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if both := read(nil, 0, 1); len(both.Rows) != 2 || number(both.Rows[0]) != number(both.Rows[1]) {
					t.Errorf("objects 0 and 1 were read as %s", values(t, both.Rows))
					return
				}
				if one := read(nil, 2, 3); len(one.Rows) != 1 || len(one.Absent) != 1 {
					t.Errorf("objects 2 and 3 were read as %s, and %v are absent", values(t, one.Rows), one.Absent)
					return
				}
				first := read(nil, 0)
				checks := &command.TransactionPart{Tables: tables, Effects: []command.Effect{{Target: targets(0)[0], Revision: first.Revisions[0]}}}
				second, third := read(checks, 1), evaluate(checks, 1)
				if second.Conflict == nil && number(second.Rows[0]) != number(first.Rows[0]) {
					t.Errorf("object 1 was read as %s while object 0 is still %s", values(t, second.Rows), values(t, first.Rows))
					return
				}
				if third.Conflict == nil {
					was, _ := strconv.Atoi(number(first.Rows[0]))
					if got := values(t, third.Result.Rows); got != strconv.Itoa(was+1) {
						t.Errorf("object 1 would become %s while object 0 is still %d", got, was)
						return
					}
					held.Add(1)
				} else {
					changed.Add(1)
				}
			}
		})
	}
	for n := range entries {
		increments := []*command.Command{f.command(numbered(increment(staticTable, 0, 0))), f.command(numbered(increment(staticTable, 1, 0)))}
		f.entry(append(increments, f.command(numbered(remove(staticTable, 2+n%2, 0))), f.command(numbered(create(staticTable, 3-n%2, 0, 0))))...)
		if n%3 == 0 {
			runtime.Gosched()
		}
	}
	close(stop)
	wg.Wait()
	q := f.m.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, Targets: targets(0, 1), PushdownExpr: projectAll(), Limit: -1})
	defer q.Close()
	if err := q.Pin(); err != nil {
		t.Fatal(err)
	}
	f.write(increment(staticTable, 0, 0))
	if before, now := values(t, must(q.Next(t.Context())).Rows), f.newest(0, 1); before != now {
		t.Errorf("a snapshot was taken without concurrent writes: read %s, want %s", before, now)
	}
}

// newest reads objects of the static table from the latest state.
func (f *fixture) newest(ids ...int) string {
	f.t.Helper()
	read := &command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: projectAll(), Limit: -1}
	for _, id := range ids {
		read.Targets = append(read.Targets, command.Target{ID: idOf(staticTable, id)})
	}
	q := f.m.Begin(read)
	defer q.Close()
	if err := q.Pin(); err != nil {
		f.t.Fatal(err)
	}
	return values(f.t, must(q.Next(f.t.Context())).Rows)
}

func numbered(w *command.Write) *command.Write {
	w.Schema = schemaVersion
	return w
}

// A read without a snapshot reports whether it may have seen writes that were applied after Pin.
func TestReadReportsWritesAfterPin(t *testing.T) {
	f := loaded(t, 3)
	point := command.Read{Targets: []command.Target{{ID: idOf(staticTable, 0)}}}
	scan := command.Read{Spans: []command.Span{command.TableSpan(staticTable)}}
	for i, c := range []struct {
		read         command.Read
		write, later bool
	}{{point, false, false}, {point, true, true}, {scan, true, false}} {
		c.read.Table, c.read.Schema, c.read.PushdownExpr, c.read.Limit = staticTable, schemaVersion, projectAll(), -1
		q := f.m.Begin(&c.read)
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		if c.write {
			f.write(increment(staticTable, 0, 0))
		}
		if must(q.Next(t.Context())); q.MayBeNewerThanPin() != c.later {
			t.Errorf("case %d: Later is %t", i, q.MayBeNewerThanPin())
		}
		q.Close()
	}
}
