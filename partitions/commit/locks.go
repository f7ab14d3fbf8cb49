package commit

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// maxBlockedBatches is the number of times that a sparse bulk load locks only the batch that was blocked. It then locks
// its spans, because each conflict makes it stage all rows again.
const maxBlockedBatches = 2

// commitLocks holds row locks on everything that a transaction writes. They are taken before the transaction
// prepares in several Raft groups, because once it is prepared anywhere it must never wait for a session's row lock.
// That session might itself be waiting for the prepared transaction, which would be a deadlock.
type commitLocks struct {
	c       *Coordinator
	owner   object.TransactionID // transaction that owns the locks; zero if there is none yet
	ownsTxn bool                 // owner was created here, not by a session
	// batch holds the ids of the last batch of a sparse bulk load that was blocked, and batches counts those batches.
	batch   map[object.PartitionID][]object.ID
	batches int
}

func (h *commitLocks) noteBlocked(batch map[object.PartitionID][]object.ID) {
	if batch != nil {
		h.batch = batch
		h.batches++
	}
}

// acquire takes the locks in ascending partition order. After a deadlock it releases them and retries. If the locks
// belong to a session's transaction, acquire returns the deadlock error instead of retrying, because that
// transaction may hold other locks too.
func (h *commitLocks) acquire(ctx context.Context, t *command.Transaction) error {
	if t.LockTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, t.LockTimeout, pgerror.New(pgerror.LockNotAvailable, "canceling statement due to lock timeout"))
		defer cancel()
	}
	for tries := 0; ; tries++ {
		if h.owner.IsZero() {
			h.ownsTxn = true
			if tries < maxYields {
				h.owner = h.c.client.NewRestartableTransaction()
			} else {
				h.owner = h.c.client.NewSeniorTransaction()
			}
		}
		failure, err := h.acquireAll(ctx, t, h.ownsTxn && tries < maxYields)
		if err != nil || failure == nil {
			return err
		}
		if !h.ownsTxn {
			return failure
		}
		// Releasing all locks breaks the wait cycle. No attempt is in flight, so no staged write depends on them.
		h.end()
		h.owner = object.TransactionID{}
	}
}

func (h *commitLocks) acquireAll(ctx context.Context, t *command.Transaction, yields bool) (*pgerror.Error, error) {
	order := slices.Clone(t.Parts)
	slices.SortFunc(order, func(a, b command.ParticipantPart) int { return int(a.Partition) - int(b.Partition) })
	for i := range order {
		needed := rowlocks.Request{Mode: command.ForNoKeyUpdate}
		rpc.AddPrepareLocks(&needed, &command.Prepare{Part: order[i].Part})
		switch l := t.BulkLoad; {
		case l == nil:
		case !l.Sparse:
			needed.Spans, needed.Mode = append(needed.Spans, l.Spans...), command.ForUpdate
		case h.batches > maxBlockedBatches:
			needed.Spans = append(needed.Spans, l.Spans...)
		default:
			needed.IDs = append(needed.IDs, h.batch[order[i].Partition]...)
		}
		if len(needed.IDs)+len(needed.Spans) == 0 {
			continue
		}
		answer, err := h.c.client.LockOrYield(ctx, order[i].Partition, &command.LockRequest{
			Owner: h.owner, Mode: needed.Mode, IDs: needed.IDs, Spans: needed.Spans,
		}, yields)
		if err != nil {
			if ctx.Err() != nil {
				return nil, client.NotExecuted(ctx, order[i].Partition)
			}
			return nil, err
		}
		if answer.Err != nil {
			return answer.Err, nil
		}
	}
	return nil, nil
}

func (h *commitLocks) end() {
	if h.ownsTxn {
		h.c.client.Unlock(h.owner)
	}
}
