package state

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
)

// An existing object is found whether its id was the greatest at the time or lay between other ids, and however
// long ago it was created.
func TestCreateDetectsDuplicateAtAnyPosition(t *testing.T) {
	const seed = 1 // fixed, so that failures are reproducible
	rnd := rand.New(rand.NewPCG(seed, 0))
	f := newFixture(t, 1).allSlots(5)
	f.keepLog = false
	truth := make(map[int]bool)
	for i := 0; i < 4096; {
		var commands []*command.Command
		var expected []string
		for range rnd.IntN(20) {
			i++
			id := max(0, i+rnd.IntN(20)-15)
			if rnd.IntN(10) == 0 {
				id = rnd.IntN(i)
			}
			w, want := create(staticTable, id, 1, 0), "1"
			switch {
			case rnd.IntN(4) == 0:
				w = remove(staticTable, id, 0)
				if !truth[id] {
					want = "absent"
				}
				delete(truth, id)
			case truth[id]:
				want = "23505"
			default:
				truth[id] = true
			}
			w.Schema = schemaVersion
			commands, expected = append(commands, f.command(w)), append(expected, fmt.Sprint(id, " ", want))
		}
		for j, r := range f.entry(commands...) {
			id := keyOf(commands[j].Body.(*command.Write).Targets[0].ID)
			f.expect("outcome", fmt.Sprint(id, " ", outcome(r.(*command.Result))), expected[j])
		}
		if rnd.IntN(100) == 0 {
			f.reopen()
		}
	}
}
