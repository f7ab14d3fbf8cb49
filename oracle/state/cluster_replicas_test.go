package state

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
)

// A replica that is being added may already vote, so it cannot simply be taken out of the record.
func TestOnlyRemovingReplicasAreDropped(t *testing.T) {
	w := newRegionWorld(t)
	if err := w.swap(addReplica(2, "e")); err != nil {
		t.Fatal(err)
	}
	err := w.swap(func(c *catalog.Cluster) {
		g := c.RaftGroup(2)
		g.Epoch, g.Replicas = g.Epoch+1, g.Replicas[:len(g.Replicas)-1]
		g.Replicas[0].State = catalog.ReplicaActive
	})
	if err == nil || !strings.Contains(err.Message, "before its removal") {
		t.Errorf("got %v", err)
	}
}
