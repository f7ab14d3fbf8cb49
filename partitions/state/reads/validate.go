package reads

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
)

// ReadSetValidation checks a transaction's read set against the latest state. Pin fixes the state under the
// leader's lease, Run computes the result, and Close releases the state. It is not safe for concurrent use.
type Validating struct {
	moment
	v *command.Validate
}

// Validate creates a read set validation; call Pin next.
func (m *Partition) Validate(v *command.Validate) *Validating { return &Validating{moment{m: m}, v} }

// Pin fixes the current state for the validation. It may be called again before Run.
func (q *Validating) Pin() error {
	n := 1 // a request for recent changes alone needs no snapshot
	if len(q.v.Part.Effects)+len(q.v.Part.Ranges) > 0 {
		n = points(nil, nil, &q.v.Part)
	}
	return q.pin(n, q.hasIntents)
}

func (q *Validating) hasIntents(n *newest) bool { return n.partHasIntents(&q.v.Part) }

// Run computes the result. A rejection with command.Awaited means that an object is still moving here or has a
// staged change. The caller should then retry after Events.Arrived. The returned error is ctx's error or a storage
// error.
func (q *Validating) Run(ctx context.Context) (*command.Validation, error) {
	return steady(&q.moment, q.hasIntents, func() (*command.Validation, error) { return q.look(ctx) })
}

func (q *Validating) look(ctx context.Context) (*command.Validation, error) {
	if q.refusal != nil {
		return &command.Validation{Vote: command.Vote{Refusal: q.refusal}}, nil
	}
	if p := &q.v.Part; len(p.Tables)+len(p.Effects)+len(p.Ranges) == 0 { // the request asks only for recent changes
		return &command.Validation{Changes: q.changes(&command.View{Since: q.v.Since})}, nil
	}
	s, err := q.visibleStateOf(&command.View{})
	if err != nil {
		return nil, err
	}
	d := q.m.desk()
	defer d.put()
	defer q.gaps(&s, &d.worker.Env)()
	c := q.comparison(ctx, s, &d.worker)
	vote, err := q.compare(&c)
	if err != nil {
		return nil, err
	}
	return &command.Validation{Vote: *vote, Changes: q.changes(&command.View{Since: q.v.Since})}, nil
}

func (q *Validating) compare(c *conflicts.Comparison) (vote *command.Vote, err error) {
	var panicked error
	func() {
		defer q.m.caught(&panicked)
		vote, err = c.Compare(&q.v.Part)
	}()
	if panicked != nil {
		return &command.Vote{Err: pgerror.As(panicked)}, nil
	}
	return vote, err
}

// Close releases the state. It may be called more than once.
func (q *Validating) Close() { q.unpin() }
