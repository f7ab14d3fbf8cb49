package partitions

import (
	"hash/maphash"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
)

// The contention tracker remembers objects that had lock conflicts for a limited time, and no other objects.
func TestContentionTracker(t *testing.T) {
	c := &contentionTracker{seed: maphash.MakeSeed()}
	now := time.Unix(1000, 0)
	x := transactionOf(addTo(1, 1), addTo(2, 1))
	x.Parts[1].Part.Effects = []command.Effect{{Target: command.Target{ID: idOf(3)}}}
	if c.expectsConflict(x, now) {
		t.Fatal("contention was reported before any conflict")
	}
	for _, id := range []int{1, 2, 3} {
		c.recordConflict(idOf(id), now)
		if !c.expectsConflict(x, now.Add(contentionWindow)) {
			t.Errorf("object %d was forgotten immediately", id)
		}
		now = now.Add(contentionWindow + 1)
		if c.expectsConflict(x, now) {
			t.Errorf("object %d is never forgotten", id)
		}
	}
	c.recordConflict("", now)
	if c.expectsConflict(x, now) {
		t.Error("a range was mistaken for an object")
	}
}
