package state

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// applyBench applies log entries of a few commands each, as in a busy cluster. The benchmark timer is stopped while
// the entries are built.
type applyBench struct {
	f      *fixture
	random *rand.Rand
}

const (
	benchObjects  = 100000
	benchPerEntry = 10
	benchText     = 100      // bytes of text in each row
	benchRecent   = 64 << 20 // large enough to cache all objects
)

func newApplyBench(b *testing.B) *applyBench {
	f := newFixture(b, 1).allSlots(5)
	f.keepLog = false
	text := strings.Repeat("x", benchText)
	for i := 0; i < benchObjects; {
		w := &command.Write{Kind: command.Create, Table: staticTable}
		for range 500 {
			w.Targets = append(w.Targets, command.Target{ID: idOf(staticTable, i), Row: rowOf(i, i%10, text)})
			i++
		}
		f.write(w)
	}
	f.m.Cache.Reset(benchRecent)
	for i := range benchObjects {
		r, _, err := (objects.Store{Reader: f.space}).Object(idOf(staticTable, i))
		if err != nil {
			b.Fatal(err)
		}
		f.m.Cache.Fill(idOf(staticTable, i), r)
	}
	return &applyBench{f: f, random: rand.New(rand.NewPCG(1, 2))}
}

// spread returns the id of a random object.
func (a *applyBench) spread() object.ID { return idOf(staticTable, a.random.IntN(benchObjects)) }

// run applies log entries. It calls make to add the benchPerEntry commands of each entry.
func (a *applyBench) run(b *testing.B, make func(add func(command.Body))) {
	f := a.f
	var entries []replication.Entry
	fill := func() {
		entries = entries[:0]
		for range 200 {
			f.index++
			e := replication.Entry{Index: f.index}
			acknowledged := f.next - min(f.next, 2*benchPerEntry)
			add := func(body command.Body) {
				f.next++
				e.Commands = append(e.Commands, command.AppendCommand(nil, &command.Command{
					ID: object.CommandID{Node: "node-1", Incarnation: 1, Sequence: f.next}, Acknowledged: acknowledged, Body: body,
				}))
			}
			make(add)
			entries = append(entries, e)
		}
	}
	b.ReportAllocs()
	n, applying := 0, time.Duration(0)
	for b.Loop() {
		if n++; n%benchPerEntry != 0 {
			continue
		}
		if len(entries) == 0 {
			b.StopTimer()
			fill()
			b.StartTimer()
		}
		batch := f.space.NewBatch()
		began := time.Now()
		results, err := f.m.Apply(entries[0], batch)
		applying += time.Since(began)
		if err != nil {
			b.Fatal(err)
		}
		if err := batch.Commit(storage.NoSync); err != nil {
			b.Fatal(err)
		}
		batch.Close()
		f.m.Committed(entries[0].Index)
		for _, r := range results {
			checkBenchResult(b, r)
		}
		entries = entries[1:]
	}
	b.ReportMetric(float64(applying.Nanoseconds())/float64(n), "apply-ns/op")
}

func checkBenchResult(b *testing.B, r any) {
	switch o := r.(type) {
	case *command.Result:
		if o.Rejection != nil || o.Err != nil || o.Affected != 1 {
			b.Fatalf("%+v", o)
		}
	case *command.Vote:
		if !o.Yes() {
			b.Fatalf("%+v", o)
		}
	case *command.FinalizeResult:
		if len(o.Rest) > 0 {
			b.Fatalf("%+v", o)
		}
	default:
		b.Fatalf("%T", r)
	}
}

// addParam returns the expression SET n = (n + $1) % 500, which resembles pgbench's updates.
func addParam() []byte {
	return command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1,
		Value: must(expr.NewOperator("%", must(expr.NewOperator("+", columnN, expr.NewParam(0, datum.Int4))),
			expr.NewConst(datum.NewInt(500), datum.Int4)))}}})
}

func (a *applyBench) update(program []byte) *command.Write {
	return &command.Write{Kind: command.Update, Table: staticTable, Schema: schemaVersion, PushdownExpr: program,
		Targets: []command.Target{{ID: a.spread()}},
		Context: command.EvalContext{Params: []datum.Datum{datum.NewInt(int64(a.random.IntN(100)))}, Format: "UTC", Seed: a.random.Uint64()}}
}

// transfer returns a transaction part with n updates.
func (a *applyBench) transfer(program []byte, n int) command.TransactionPart {
	var part command.TransactionPart
	for range n {
		part.Writes = append(part.Writes, a.update(program))
	}
	return part
}

// BenchmarkApplyUpdate measures an update of one object by key.
func BenchmarkApplyUpdate(b *testing.B) {
	a := newApplyBench(b)
	program := addParam()
	a.run(b, func(add func(command.Body)) {
		for range benchPerEntry {
			add(a.update(program))
		}
	})
}

// BenchmarkApplyInsertIntoPlacementGroup measures an insert of one row into one of many placement groups.
func BenchmarkApplyInsertIntoPlacementGroup(b *testing.B) {
	a := newApplyBench(b)
	a.f.do(&command.InstallTable{Table: groupedTable(b, groupTable, false)})
	const groups = 10_000
	for group := range groups {
		a.f.createMember(groupTable, group, 0, 10)
	}
	text, next := strings.Repeat("x", benchText), 0
	a.run(b, func(add func(command.Body)) {
		for range benchPerEntry {
			next++
			group := a.random.IntN(groups)
			add(&command.Write{Kind: command.Create, Table: groupTable, Schema: schemaVersion, Targets: []command.Target{
				{ID: memberID(b, groupTable, group, next), Version: 10, Row: rowOf(group, next%900, text)}}})
		}
	})
}

// BenchmarkApplyInsert measures an insert of one object.
func BenchmarkApplyInsert(b *testing.B) {
	a := newApplyBench(b)
	text, next := strings.Repeat("x", benchText), benchObjects
	a.run(b, func(add func(command.Body)) {
		for range benchPerEntry {
			next++
			add(&command.Write{Kind: command.Create, Table: staticTable, Schema: schemaVersion,
				Targets: []command.Target{{ID: idOf(staticTable, next), Row: rowOf(next, 1, text)}}})
		}
	})
}

// BenchmarkApplyTransaction measures a single-partition transaction with two updates. The updates are sent either
// as Writes, or as precomputed effects, as in a BEGIN ... COMMIT block.
func BenchmarkApplyTransaction(b *testing.B) {
	for _, effects := range []bool{false, true} {
		b.Run(fmt.Sprintf("effects=%t", effects), func(b *testing.B) {
			a := newApplyBench(b)
			program, text := addParam(), strings.Repeat("x", benchText)
			revisions := make(map[object.ID]object.Revision)
			a.run(b, func(add func(command.Body)) {
				for range benchPerEntry {
					id := object.TransactionID{Node: "node-1", Incarnation: 1, Sequence: a.f.next}
					part := a.transfer(program, 2)
					if effects {
						part = a.effects(revisions, text)
					}
					add(&command.Prepare{Transaction: id, Participants: []object.PartitionID{1}, Part: part})
				}
			})
		})
	}
}

// effects returns two updates as precomputed effects. revisions tracks the revisions that the objects will have.
func (a *applyBench) effects(revisions map[object.ID]object.Revision, text string) command.TransactionPart {
	part := command.TransactionPart{Tables: []command.TableVersion{{Table: staticTable, Schema: schemaVersion}}}
	for range 2 {
		n := a.random.IntN(benchObjects)
		id := idOf(staticTable, n)
		if len(part.Effects) > 0 && part.Effects[0].ID == id {
			break
		}
		revision, known := revisions[id]
		if !known {
			r, _, err := (objects.Store{Reader: a.f.space}).Object(id)
			if err != nil {
				panic(err)
			}
			revision = r.Revision
		}
		part.Effects = append(part.Effects, command.Effect{
			Target: command.Target{ID: id, Row: rowOf(n, a.random.IntN(500), text)}, Kind: command.EffectPut, Revision: revision,
		})
		revisions[id] = object.NewRevision(a.f.m.partition, a.f.index, false)
	}
	return part
}

// BenchmarkApplyParticipant measures one participant of a two-partition transaction that updates one object in each. Each
// log entry prepares, commits and forgets the same number of transactions.
func BenchmarkApplyParticipant(b *testing.B) {
	a := newApplyBench(b)
	program := addParam()
	var last, over []object.TransactionID
	next := 0
	a.run(b, func(add func(command.Body)) {
		add(&command.Finalize{Commit: last, Forget: over})
		last, over = nil, last
		for range benchPerEntry {
			id := object.TransactionID{Node: "node-1", Incarnation: 1, Sequence: a.f.next}
			part := a.transfer(program, 1)
			next++ // avoids locked objects
			part.Writes[0].Targets[0].ID = idOf(staticTable, next*7919%benchObjects)
			add(&command.Prepare{Transaction: id, Participants: []object.PartitionID{1, 2}, Part: part})
			last = append(last, id)
		}
	})
}
