package partitions

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/replication"
)

// copySlots executes a command.SplitCopy step in this partition and the new one, in one log entry. The new partition is
// not served yet. Each replica creates its state machine when it applies the first step.
func (r *replica) copySlots(ctx context.Context, encoded []byte, b *command.SplitSlots) (any, error) {
	if r.machine.SplitsInto() != b.To { // after the split, the partitions may be in different Raft groups
		return rejectedOutcome(b, &command.Rejection{Reason: command.Superseded}), nil
	}
	addressed := []replication.AddressedCommand{{To: r.id.Machine(), Command: encoded}, {To: b.To.Machine(), Command: encoded}}
	e, err := r.admission.proposeSingleEntry(ctx, r.group, []partitionCommand{{r.id, encoded, b}}, addressed, r.machine.Cost(b))
	if err != nil {
		return nil, err
	}
	outcome, err := e.result(ctx)
	if both, ok := outcome.([]any); ok {
		outcome = both[0]
	}
	return outcome, err
}
