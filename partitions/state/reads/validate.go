package reads

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
)

// ReadSetValidation checks a transaction's read set against the latest state. Pin fixes the state under the
// leader's lease, Run computes the result, and Close releases the state. It is not safe for concurrent use.
type ReadSetValidation struct {
	readView
	v *command.ValidateRequest
}

// Validate creates a read set validation; call Pin next.
func (m *Partition) Validate(v *command.ValidateRequest) *ReadSetValidation {
	return &ReadSetValidation{readView{m: m}, v}
}

// ValidateForProposal is like Validate, for a commit that the leader validates on behalf of the replicas. It also waits for
// unprepared transactions with exclusive locks, because the leader does not notice when they become prepared.
func (m *Partition) ValidateForProposal(v *command.ValidateRequest) *ReadSetValidation {
	return &ReadSetValidation{readView{m: m, latest: latestState{forWrite: true}}, v}
}

// Pin fixes the current state for the validation. It may be called again before Run.
func (q *ReadSetValidation) Pin() error {
	n := 1 // a request for recent changes alone needs no snapshot
	if len(q.v.Part.Effects)+len(q.v.Part.Ranges) > 0 {
		n = countPointLookups(nil, nil, &q.v.Part)
	}
	return q.pin(n, q.hasIntents)
}

func (q *ReadSetValidation) hasIntents(n *latestState) bool { return n.partHasIntents(&q.v.Part) }

// Run computes the result. A rejection with command.NotArrived means that an object is still moving here or has a
// staged change. The caller should then retry after Events.Arrived. The returned error is ctx's error or a storage
// error.
func (q *ReadSetValidation) Run(ctx context.Context) (*command.ValidateResult, error) {
	return readConsistently(&q.readView, q.hasIntents, func() (*command.ValidateResult, error) { return q.runOnce(ctx) })
}

func (q *ReadSetValidation) runOnce(ctx context.Context) (*command.ValidateResult, error) {
	if q.rejection != nil {
		return &command.ValidateResult{Vote: command.Vote{Rejection: q.rejection}}, nil
	}
	if p := &q.v.Part; len(p.Tables)+len(p.Effects)+len(p.Ranges) == 0 { // the request asks only for recent changes
		return &command.ValidateResult{Changes: q.changes(&command.StateView{Since: q.v.Since})}, nil
	}
	s, err := q.visibleStateOf(&command.StateView{})
	if err != nil {
		return nil, err
	}
	d := q.m.getWorkspace()
	defer d.put()
	q.meter(&s, &d.evaluator.Env)
	c := q.newValidator(ctx, s, &d.evaluator)
	vote, err := q.compare(&c)
	if err != nil {
		return nil, err
	}
	return &command.ValidateResult{Vote: *vote, Changes: q.changes(&command.StateView{Since: q.v.Since})}, nil
}

func (q *ReadSetValidation) compare(c *conflicts.Validator) (vote *command.Vote, err error) {
	var panicked error
	func() {
		defer q.m.recoverPanic(&panicked)
		vote, err = c.Validate(&q.v.Part)
	}()
	if panicked != nil {
		return &command.Vote{Err: pgerror.As(panicked)}, nil
	}
	return vote, err
}

// Close releases the state. It may be called more than once.
func (q *ReadSetValidation) Close() { q.unpin() }
