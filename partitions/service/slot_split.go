package service

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// copySlots executes a command.SplitCopy step in this partition and the new one, in one log entry. The new partition is
// not served yet. Each replica creates its state machine when it applies the first step.
func (r *replica) copySlots(ctx context.Context, encoded []byte, b *command.SplitSlots) (any, error) {
	if r.machine.SplitsInto() != b.To { // after the split, the partitions may be in different Raft groups
		return rpc.RejectedOutcome(b, &command.Rejection{Reason: command.Superseded}), nil
	}
	addressed := []replication.AddressedCommand{{To: r.id.Machine(), Command: encoded}, {To: b.To.Machine(), Command: encoded}}
	e, err := r.admission.proposeSingleEntry(ctx, r.group, anyTerm, []rpc.Command{{Partition: r.id, Encoded: encoded, Body: b}}, addressed, r.machine.Cost(b))
	if err != nil {
		return nil, err
	}
	outcome, err := e.result(ctx)
	if both, ok := outcome.([]any); ok {
		outcome = both[0]
	}
	return outcome, err
}

// maxSwitchHold is how long the source of a slot split keeps new large transactions from starting. If that was not enough
// for the switch, they may then start for at least as long.
const maxSwitchHold = 10 * time.Second

// switchGate keeps overlapping large transactions from postponing the switch of a slot split indefinitely. A single one
// does not close it, however long it takes, and small transactions always pass.
type switchGate struct {
	mu       sync.Mutex             // guards the fields below
	blockers []object.TransactionID // the large transactions that have postponed the switch
	opensAt  time.Time
	// lastBegin is the time of the latest attempt to begin a split. Reserved ranges make it fail, so overlapping bulk loads
	// must be staged until a retry succeeds.
	lastBegin time.Time
}

func (g *switchGate) noteBegin(now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lastBegin = now
}

func (g *switchGate) awaitsBegin(now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return now.Sub(g.lastBegin) < maxSwitchHold
}

// observe records the large transactions that postpone the switch. It closes the gate if others have replaced all that
// did so earlier.
func (g *switchGate) observe(large []object.TransactionID, now time.Time) {
	g.mu.Lock()
	replaced := false
	if !slices.ContainsFunc(large, func(id object.TransactionID) bool { return slices.Contains(g.blockers, id) }) {
		replaced, g.blockers = len(large) > 0 && len(g.blockers) > 0, large
	}
	g.mu.Unlock()
	if replaced {
		g.close(now)
	}
}

func (g *switchGate) close(now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if now.After(g.opensAt.Add(maxSwitchHold)) {
		g.opensAt = now.Add(maxSwitchHold)
	}
}

func (g *switchGate) isClosed(now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return now.Before(g.opensAt)
}

// postponesForSplit reports whether a command must be retried later because of a slot split. A switch is not proposed
// while there are large transactions, because it would only delay other commands. A large transaction is rejected instead
// of queued, so that it releases its locks in other partitions.
func (r *replica) postponesForSplit(body command.Body) bool {
	switch b := body.(type) {
	case *command.SplitSlots:
		if b.Step == command.SplitBegin {
			r.switchGate.noteBegin(time.Now())
		}
		if b.Step == command.SplitSwitch && r.machine.AwaitsSwitch() {
			large := r.machine.LargeTransactions()
			r.switchGate.observe(large, time.Now())
			return len(large) > 0
		}
	case *command.Prepare:
		if b.Bulk.ReservesRange {
			return r.switchGate.awaitsBegin(time.Now())
		}
		return b.More && !b.Continues && r.machine.AwaitsSwitch() && r.switchGate.isClosed(time.Now())
	}
	return false
}
