package partitions

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// MoveInOneEntry moves placement groups to another partition of the same Raft group in a single log entry. Their
// rows are not sent over the network and are never in transit. It returns the outcome of depart, without rows.
//
// The result is nil if the partitions are in different Raft groups, if the move hits a lock, or if its outcome is
// no longer known. In all those cases the caller can safely fall back to a command.Depart followed by a
// command.Arrive.
func (c *Client) MoveInOneEntry(ctx context.Context, from object.PartitionID, depart *command.Depart) (*command.DepartResult, error) {
	both := []object.PartitionID{from, depart.To}
	if len(depart.Spans) == 0 || depart.To == 0 || !c.sameRaftGroup(both) {
		return nil, nil
	}
	j := singleEntryCall{c: c}
	defer j.end()
	for _, p := range both {
		if err := j.add(ctx, p, depart); err != nil {
			return nil, err
		}
	}
	outcomes, err := j.send(ctx)
	if err != nil {
		return nil, err
	}
	for _, o := range outcomes {
		if rejectionOf(o) != nil {
			return nil, nil
		}
	}
	departed, _ := outcomes[0].(*command.DepartResult)
	return departed, nil
}
