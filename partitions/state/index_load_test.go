package state

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// beginLoad begins the load of an index of staticTable, and returns the number of commands that this took. It calls
// between after each of them.
func (f *fixture) beginLoad(index object.OID, between func()) (steps int) {
	f.t.Helper()
	for more := true; more; between() {
		result := f.do(&command.LoadIndex{Table: staticTable, Index: index}).(*command.Result)
		if result.Rejection != nil {
			f.t.Fatal(result.Rejection.Reason)
		}
		more, steps = len(result.Rest) > 0, steps+1
	}
	return steps
}

// snapshotEntries returns the commands that load an index of staticTable from the current state.
func (f *fixture) snapshotEntries(index object.OID, perCommand int) (list []*command.LoadIndex) {
	f.t.Helper()
	source, entries := must(indexes.NewLoadSource(f.space, staticTable, index)), map[string]string{}
	if err := source.Scan(func(key, value []byte) error { entries[string(key)] = string(value); return nil }, func(int) error { return nil }); err != nil {
		f.t.Fatal(err)
	}
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(entries)), perCommand) {
		b := &command.LoadIndex{Table: staticTable, Index: index, Since: source.Since}
		for _, key := range keys {
			b.Entries = command.AppendIndexEntry(b.Entries, []byte(key), []byte(entries[key]))
		}
		list = append(list, b)
	}
	list[len(list)-1].Last = true
	return list
}

func (f *fixture) wantBuilt(index object.OID) {
	f.t.Helper()
	f.checkIndexes()
	if f.m.IsUnbuilt(command.BuildIndex{Table: staticTable, Index: index}) {
		f.t.Errorf("index %d is not built", index)
	}
	for key := range content(f.t, f.space) {
		if key[0] == stored.PrefixWrittenEntries {
			f.t.Fatalf("mark %q remains", key)
		}
	}
}

// TestLoadIndex writes rows between all steps of a load. The replica restarts, and a former leader's commands interleave
// with those of a later snapshot. A replica that never restarts must end with the same bytes.
func TestLoadIndex(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rnd, index := rand.New(rand.NewPCG(seed, 0)), indexN+object.OID(seed%4)
			f := newFixture(t, 1).allSlots(1)
			other := newFixture(t, 1)
			other.become(f)
			other.index, f.log = f.index, nil
			for id := -3; id < 0; id++ { // these end the first step before it reaches the other large rows
				f.write(&command.Write{Kind: command.Create, Table: staticTable,
					Targets: []command.Target{{ID: idOf(staticTable, id), Row: rowOf(id, 7, strings.Repeat("y", maxSummarizedBytes/2))}}})
			}
			texts := []string{"a", "B", "É", "", strings.Repeat("x", indexes.MinSummarizedRowBytes)}
			f.randomWrites(rnd, texts, 400)
			disturb := func() {
				if f.randomWrites(rnd, texts, 40); seed >= 4 && rnd.IntN(3) == 0 {
					f.reopen()
				}
			}
			if steps := f.beginLoad(index, disturb); steps < 2 {
				t.Error("one command rewrote all row summaries")
			}
			if f.build(staticTable, index) {
				t.Error("BuildIndex reports a loading index as built")
			}
			earlier := f.snapshotEntries(index, 10)
			disturb()
			for i, b := range f.snapshotEntries(index, 20) {
				if disturb(); i%2 == 1 && i < len(earlier)-1 {
					f.do(earlier[i])
				}
				f.checkIndexes()
				f.do(b)
			}
			f.wantBuilt(index)
			disturb()
			if r := f.do(earlier[0]).(*command.Result); r.Rejection == nil {
				t.Error("a late command was executed")
			}
			f.wantBuilt(index)
			for _, e := range f.log {
				other.raw(e.Commands)
			}
			if !maps.Equal(content(t, f.space), content(t, other.space)) {
				t.Error("the replicas differ")
			}
		})
	}
}

// A new descriptor keeps a load if it keeps the index. Otherwise nothing of the load remains, even if the index returns.
func TestLoadIndexAcrossSchemaChanges(t *testing.T) {
	for _, keeps := range []bool{true, false} {
		f := newFixture(t, 1).allSlots(1)
		f.write(create(staticTable, 1, 10, 0))
		f.beginLoad(indexN, func() {})
		load := f.snapshotEntries(indexN, 10)[0]
		f.write(create(staticTable, 2, 20, 0))
		for i := range object.SchemaVersion(2) {
			desc := testTable(t, staticTable)
			if desc.Version += 1 + i; i == 0 && !keeps {
				desc.Indexes = nil
			}
			f.do(&command.InstallTable{Table: desc})
		}
		w := remove(staticTable, 1, 0)
		w.Schema = schemaVersion + 2
		f.expect("delete", fmt.Sprint(f.do(w).(*command.Result).Affected), "1")
		f.beginLoad(indexN, func() {})
		if r := f.do(load).(*command.Result); (r.Rejection == nil) != keeps {
			t.Fatalf("index kept: %v; rejection: %v", keeps, r.Rejection)
		}
		if !keeps {
			f.do(f.snapshotEntries(indexN, 10)[0])
		}
		f.wantBuilt(indexN)
	}
}

func TestBulkLoadDefersIndexes(t *testing.T) {
	for _, commit := range []bool{true, false} {
		f := newFixture(t, 1).allSlots(5)
		f.build(staticTable, indexN)
		piece := func(more, continues bool, list ...command.Effect) *command.Prepare {
			b := stages(1, list...)
			b.Bulk.Spans, b.More, b.Continues, b.Bulk.DefersIndexes = []command.Span{span(5, 1000)}, more, continues, true
			return b
		}
		f.yes(piece(true, false, puts(100, 1, 0)))
		f.write(create(staticTable, 1, 0, 0))
		f.reopen()
		for _, b := range []command.Body{&command.BuildIndex{Table: staticTable, Index: indexN}, &command.LoadIndex{Table: staticTable, Index: indexN}} {
			if r := f.do(b).(*command.Result); r.Rejection == nil {
				t.Errorf("%T began during the bulk load", b)
			}
		}
		f.yes(piece(false, true, puts(101, 2, 0)))
		if n := f.m.transactions.byID[tx(1)].Staged; n != 0 {
			t.Errorf("%d objects are staged", n)
		}
		if commit {
			f.do(commits(tx(1)))
		} else {
			f.do(aborts(tx(1)))
		}
		f.build(staticTable, indexN)
		f.wantBuilt(indexN)
	}
}
