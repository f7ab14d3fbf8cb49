package service

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

func TestMoveWaitsGrow(t *testing.T) {
	var waits moveWaits
	now, both := time.Now(), []object.ID{IDOf(1), IDOf(2)}
	busy, free := both[:1], both[1:]
	for n, factor := range []int{1, 2, 4, 8, 16, 16} {
		if got, want := waits.timeout(both, now), time.Duration(factor)*firstMoveWait; got != want {
			t.Errorf("after %d failed waits, the timeout is %v, want %v", n, got, want)
		}
		waits.record(both, busy, now)
		waits.record(free, busy, now) // skipped, because the same transaction still holds it
	}
	if got := waits.timeout(free, now); got != firstMoveWait {
		t.Errorf("the timeout of a free object is %v, want %v", got, firstMoveWait)
	}
	if got := waits.timeout(busy, now.Add(2*moveWaitMemory)); got != firstMoveWait {
		t.Errorf("the timeout of a later move is %v, want %v", got, firstMoveWait)
	}
}

func TestMoveDoesNotWaitForPartOfPlacementGroup(t *testing.T) {
	busy, free := object.NewID(9, []byte("a")), object.NewID(9, []byte("b"))
	b := &command.Depart{Objects: []object.ID{busy, free}, Spans: []command.Span{
		command.GroupSpan(1, busy), command.GroupSpan(1, free), command.GroupSpan(2, busy), command.GroupSpan(2, free),
	}}
	q := new(rowlocks.Request)
	addMoveLocks(q, b)
	q.Spans = q.Spans[1:] // a slow transaction holds the first one
	omitPartialGroups(q, b)
	if locked := excludeLockedObjects(*b, q).Locked; len(q.IDs) != 1 || len(q.Spans) != 2 || len(locked) != 1 || locked[0] != busy {
		t.Errorf("the move waits for %q and %q, want only the locks of %q", q.IDs, q.Spans, free)
	}
}
