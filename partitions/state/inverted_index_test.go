package state

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/index/terms"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
)

// A read with CheckIndexes finds missing and superfluous terms. A gin index from before format version 9 has none.
func TestCheckIndexesFindsMismatchedTerms(t *testing.T) {
	const inverted, declared object.OID = 201, 202
	f := newFixture(t, 1).allSlots(1)
	desc := *testTable(t, staticTable)
	keys := []catalog.IndexKey{{Column: 2, Type: datum.Text, Operators: "gin_trgm_ops"}}
	desc.Version++
	desc.Indexes = []catalog.Index{
		{OID: inverted, Name: "inverted", Method: "gin", Keys: keys, Reads: []int{2}, Inverted: true},
		{OID: declared, Name: "declared", Method: "gin", Keys: keys, Reads: []int{2}},
	}
	for i := range 3 {
		f.write(&command.Write{Kind: command.Create, Table: staticTable, Targets: []command.Target{{ID: idOf(staticTable, i), Row: rowOf(i, 7, "word")}}})
	}
	f.do(&command.InstallTable{Table: &desc})
	if pending := f.m.PendingIndexBuilds(); !slices.Contains(pending, command.BuildIndex{Table: staticTable, Index: inverted}) ||
		slices.Contains(pending, command.BuildIndex{Table: staticTable, Index: declared}) {
		t.Fatalf("pending builds: %v", pending)
	}
	f.build(staticTable, inverted)
	f.checkIndexes()

	key := func(text string, id int) []byte {
		var s terms.Set
		s.Add(0, terms.Trigram, datum.NewText(text))
		return indexes.AppendEntryKey(nil, inverted, []byte(s.Sorted()[2]), idOf(staticTable, id))
	}
	batch := f.space.NewBatch()
	defer batch.Close()
	batch.Delete(key("word", 0))
	batch.Set(key("other", 1), binary.AppendUvarint(nil, uint64(len(idOf(staticTable, 1).Key()))))
	if err := batch.Commit(storage.NoSync); err != nil {
		t.Fatal(err)
	}
	var got []command.IndexMismatch
	for _, row := range f.read(&command.Read{Table: staticTable, Schema: desc.Version, Spans: []command.Span{command.TableSpan(staticTable)}, CheckIndexes: true}).Rows {
		got = append(got, must(command.DecodeMismatch(row)))
	}
	want := []command.IndexMismatch{{Index: inverted, ID: idOf(staticTable, 0), Missing: true}, {Index: inverted, ID: idOf(staticTable, 1)}}
	if !slices.Equal(got, want) {
		t.Errorf("found %v, not %v", got, want)
	}
}
