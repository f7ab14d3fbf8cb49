package service

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

const (
	// endedHolderTimeout limits the delay of a no-wait request if a holder's node does not answer, or if the outcome of the
	// holder's commit is unknown.
	endedHolderTimeout      = 500 * time.Millisecond
	endedHolderPollInterval = time.Millisecond
)

// releaseEndedHolders releases the locks of those transactions that block q although they have ended. A node answers COMMIT
// and ROLLBACK before other nodes have released the locks, and a no-wait request must not notice that.
func (r *replica) releaseEndedHolders(ctx context.Context, q *rowlocks.Request) {
	s := r.locks.service
	// This node releases its own locks before it answers. But it may have sent a release to the previous leader, after that one had
	// handed over the locks.
	holders := r.locks.ConflictingHolders(q, s.node)
	if len(holders) == 0 {
		return
	}
	byNode := make(map[object.NodeID][]object.TransactionID)
	for _, id := range holders {
		byNode[id.Node] = append(byNode[id.Node], id)
	}
	ctx, cancel := context.WithTimeout(ctx, endedHolderTimeout+3*s.roundTrip())
	defer cancel()
	var asking sync.WaitGroup
	for node, list := range byNode {
		asking.Go(func() {
			answers, err := s.queryCoordinator(ctx, node, list)
			if err != nil {
				return
			}
			for i, id := range list { // a prepared transaction keeps its locks until the decision or its node's release arrives
				for answers[i] == rpc.CoordinatorUnaware && !r.releaseOrphanedLocks(id) && backoff.Sleep(ctx, endedHolderPollInterval) {
				}
			}
		})
	}
	asking.Wait()
}
