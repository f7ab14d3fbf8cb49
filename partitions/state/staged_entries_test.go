package state

import (
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

func (f *fixture) buildIndexes() {
	for _, n := range testIndexes() {
		for !f.build(staticTable, n.OID) {
		}
	}
}

// Index lookups agree with scans while a large transaction is installed, whether the indexes were built before or during staging.
func TestLookupsDuringInstallation(t *testing.T) {
	const rows = 300
	texts := []string{"s", "S", "t", "é"}
	for seed := range uint64(4) {
		f, rnd := loaded(t, rows), rand.New(rand.NewPCG(seed, 0))
		var list []command.Effect
		for id := range rows + 50 {
			e := puts(id, 0, 0)
			if id < rows {
				e = f.updates(id, 0)
			}
			if e.Row = rowOf(id, []int{id, rnd.IntN(30)}[rnd.IntN(2)], texts[rnd.IntN(len(texts))]); id < rows && rnd.IntN(8) == 0 {
				e = f.deletes(staticTable, id)
			}
			list = append(list, e)
		}
		if seed > 0 {
			f.buildIndexes()
		}
		f.beginSparse(1, list[:100]...)
		f.reopen()
		f.buildIndexes()
		f.yes(sparseBatch(1, list[100:]...))
		f.yes(sparseEnd(1))
		for step := 0; f.installSome(1, 64); step++ {
			f.write(increment(staticTable, rnd.IntN(rows), 0))
			if f.compareReads(rnd, texts); step%4 == 0 {
				f.reopen()
			}
		}
		for key := range content(t, f.space) {
			if key[0] == stored.PrefixStagedEntries {
				t.Fatalf("key %x is left", key)
			}
		}
	}
}

func TestLookupDuringInstallationScansFewRows(t *testing.T) {
	const rows = 500
	f := loaded(t, rows)
	f.buildIndexes()
	var list []command.Effect
	for id := range rows {
		list = append(list, f.updates(id, id+id%2))
	}
	f.beginSparse(1, list...)
	f.yes(sparseEnd(1))
	f.installSome(1, 1)
	equal := command.Read{Table: staticTable, Spans: wholeTable(staticTable),
		PushdownExpr: filtered(must(expr.NewOperator("=", columnN, number(400)))), Lookup: lookupOf(indexN, []datum.Datum{datum.NewInt(400)}, nil)}
	for _, read := range []command.Read{equal, firstRows{limit: 2}.read(true)} {
		if got := f.read(&read); len(got.Rows) != 2 || got.Scanned > 15 {
			t.Errorf("%d objects were scanned for %d rows", got.Scanned, len(got.Rows))
		}
	}
}
