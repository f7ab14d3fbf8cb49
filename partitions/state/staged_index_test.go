package state

import (
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// Lookups visit few staged rows of a large transaction, in the states before and during its commit. The newest state is
// read first, so its index lacks rows that the older states need.
func TestLookupsDoNotScanStagedRows(t *testing.T) {
	const rows = 1000
	f := newFixture(t, 1).allSlots(1)
	w := &command.Write{Kind: command.Create, Table: staticTable}
	for id := range rows {
		w.Targets = append(w.Targets, command.Target{ID: idOf(staticTable, id), Row: rowOf(id, id, "a")})
	}
	f.write(w)
	for !f.build(staticTable, indexN) {
	}
	var large []command.Effect
	for id := 2; id < 2*rows; id++ {
		switch {
		case id >= rows:
			large = append(large, puts(id, id%rows, 0))
		case id%3 == 0:
			large = append(large, puts(id, rows-id, f.revisionOf(staticTable, id)))
		case id%3 == 1:
			large = append(large, effectOn(idOf(staticTable, id), 0, command.EffectDelete, f.revisionOf(staticTable, id), nil))
		}
	}
	f.yes(stages(2, puts(0, 5, f.revisionOf(staticTable, 0))))
	f.yes(stages(1, large...))
	var states []*reads.PinnedState
	for range 3 {
		pinned := must(f.m.Pin())
		defer pinned.Close()
		states = append(states, pinned)
		f.do(&command.Finalize{Commit: []object.TransactionID{tx(1)}, Objects: 400})
	}
	for _, state := range []int{2, 1, 0, 1, 2} {
		run := func(r command.Read) *command.ReadChunk {
			r.Schema, r.View.Include = schemaVersion, []object.TransactionID{tx(1), tx(2)}
			q := must(states[state].Begin(&r))
			defer q.Close()
			return must(q.Next(t.Context()))
		}
		compare := func(r command.Read, sameReadSet bool) {
			t.Helper()
			r.View.Track = true
			got := run(r)
			r.Lookup = nil
			want := run(r)
			if values(t, got.Rows) != values(t, want.Rows) || got.Scanned > 40 || sameReadSet && got.Fingerprint != want.Fingerprint {
				t.Errorf("state %d: %s after scanning %d objects, want %s", state, values(t, got.Rows), got.Scanned, values(t, want.Rows))
			}
		}
		for _, n := range append(rand.Perm(rows)[:30], 0, 5) {
			compare(command.Read{
				Table: staticTable, Spans: wholeTable(staticTable), Limit: -1, Reverse: n%2 == 0,
				PushdownExpr: filtered(must(expr.NewOperator("=", columnN, number(n)))), Lookup: lookupOf(indexN, []datum.Datum{datum.NewInt(int64(n))}, nil),
			}, true)
		}
		compare(firstRows{limit: 3}.read(true), false)
		compare(firstRows{limit: 3, descending: true}.read(true), false)
	}
}
