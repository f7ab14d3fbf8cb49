package commit

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

var ErrEvaluationStale = errEvaluationStale

// AttemptWithStagedPart makes an attempt whose second participant counts as holding locks. It reports whether the attempt has
// waited for their release.
func (c *Coordinator) AttemptWithStagedPart(ctx context.Context, participants []object.PartitionID, parts []command.ParticipantPart) (votes []*command.Vote, waited bool, err error) {
	x := c.newAttempt(ctx, participants, parts)
	x.states[1].sent = 1
	votes, err = x.run(ctx, false, false)
	x.mu.Lock()
	defer x.mu.Unlock()
	return votes, x.isStuck || x.protocol.Released(), err
}
