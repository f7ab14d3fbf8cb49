package replication

import (
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func TestRestartedFollowerOfIdleGroupDiscardsItsLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newStableLeaderCluster(t, nil)
		for range 5 {
			c.add("x 1")
		}
		c.equal()
		id := c.follower().id
		c.stop(id)
		g := c.start(id).group
		applied := g.AppliedIndex()
		if err := g.DiscardLog(t.Context(), applied); err != nil {
			t.Fatal(err)
		}
		if first := g.Status().FirstIndex; first != applied {
			t.Errorf("the log begins at %d, want only its last entry %d", first, applied)
		}
		c.crash(id)
		c.start(id)
		c.add("x 1")
		c.equal()
	})
}
