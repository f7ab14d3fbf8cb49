package commit

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/twophase"
)

// maxConcurrentRecoveries limits the transactions that a node recovers concurrently.
const maxConcurrentRecoveries = 64

// Recover decides and finishes a transaction in place of its coordinator, in the background. It may fail or do nothing, so the
// leader calls it again for as long as its partition has the transaction.
func (c *Coordinator) Recover(t rpc.Orphan) {
	// An abort is final, so the other participants need not be asked. Their own leaders recover them.
	if t.State == command.TransactionAborted { // it still holds some locks
		c.finalizer(t.Partition).add(finalizeRequest{id: t.ID})
		return
	}
	if len(t.Participants) == 0 {
		return
	}
	select {
	case c.recoverySlots <- struct{}{}:
	default:
		return // retry at the next check
	}
	// The coordinator may only seem to be lost, and the leaders of all participants may recover at once. They need no
	// agreement, because each derives the decision from votes that cannot change. If this node crashes too, the next
	// leader finds the transaction in the replicated state and starts again.
	x := &attempt{
		c: c, id: t.ID, participants: t.Participants, ctx: c.client.Tasks.Context(), timestamp: t.Timestamp,
		keepsRecords: !t.MayForget,
	}
	finishing := t.State == command.TransactionCommitted
	if !c.client.Tasks.Go(func() {
		defer func() { <-c.recoverySlots }()
		if finishing {
			// One participant's commit proves that all were prepared.
			x.begin(twophase.Finish(t.Participants))
		} else {
			x.begin(twophase.Recover(t.Participants))
		}
		select {
		case <-x.decided:
		case <-x.stuck:
		case <-c.client.Tasks.Context().Done():
		}
		x.mu.Lock()
		decision := x.protocol.Decision()
		x.mu.Unlock()
		if decision == twophase.Undecided || finishing {
			return
		}
		c.Counters.Recovered.Add(1)
		c.cfg.Logger.Info("recovered transaction", "partition", t.Partition, "transaction", x.id, "outcome", decision.String())
	}) {
		<-c.recoverySlots
	}
}
