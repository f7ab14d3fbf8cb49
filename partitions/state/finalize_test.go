package state

import (
	"maps"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
)

// Committing a large transaction stores the same bytes whether the replica remembers that it only creates objects,
// or has forgotten that in a restart.
func TestLargeCommitIsDeterministic(t *testing.T) {
	for _, exists := range []bool{false, true} {
		var left [2]map[string]string
		for restarted := range 2 {
			f := newFixture(t, 1).allSlots(1)
			f.build(staticTable, indexN)
			if exists {
				f.write(create(staticTable, 7, 3, 0))
			}
			w := &command.Write{Kind: command.Create, Table: staticTable, Conflict: command.ConflictSkips}
			for id := range 3 * maxCachedEffects {
				w.Targets = append(w.Targets, command.Target{ID: idOf(staticTable, id), Row: rowOf(id, id%5, "s")})
			}
			f.says("prepare", prep(tx(1), two, w), "yes")
			if restarted == 1 {
				f.reopen()
			}
			waits := f.wantQueued("waits", increment(staticTable, 9, 0))
			f.says("some", &command.Finalize{Commit: commits(tx(1)).Commit, Objects: 100}, "rest 1")
			f.says("all", commits(tx(1)), "rest 0")
			f.ended("increment", waits, "1")
			f.expect("row", chunkOutcome(t, f.point(staticTable, 9, 0)), "9,5,s")
			f.write(increment(staticTable, 9, 0))
			f.expect("row", chunkOutcome(t, f.point(staticTable, 9, 0)), "9,6,s")
			f.checkIndexes()
			left[restarted] = content(t, f.space)
		}
		if !maps.Equal(left[0], left[1]) {
			t.Errorf("with an existing object: %v: a restart changes the stored bytes", exists)
		}
	}
}
