package reads

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
)

// Validating compares what a transaction has read with the newest state: Pin, which
// runs under the leader's lease, fixes the state, Run computes the answer, Close
// lets the state go. It belongs to one goroutine at a time.
type Validating struct {
	moment
	v *command.Validate
}

// Validate makes a Validate ready for Pin.
func (m *Partition) Validate(v *command.Validate) *Validating { return &Validating{moment{m: m}, v} }

// Pin fixes the state as it is now. It may be called again, before Run.
func (q *Validating) Pin() error {
	n := 1 // for who asks only what has changed
	if len(q.v.Part.Effects)+len(q.v.Part.Ranges) > 0 {
		n = points(nil, nil, &q.v.Part)
	}
	return q.pin(n, q.hasIntents)
}

func (q *Validating) hasIntents(n *newest) bool { return n.partHasIntents(&q.v.Part) }

// Run computes the answer. A refusal as Awaited says that an object is on its way or
// a transaction has staged a change of one: it is to be begun again after
// Events.Arrived. The returned error is that of ctx or of storage.
func (q *Validating) Run(ctx context.Context) (*command.Validation, error) {
	return steady(&q.moment, q.hasIntents, func() (*command.Validation, error) { return q.look(ctx) })
}

func (q *Validating) look(ctx context.Context) (*command.Validation, error) {
	if q.refusal != nil {
		return &command.Validation{Vote: command.Vote{Refusal: q.refusal}}, nil
	}
	if p := &q.v.Part; len(p.Tables)+len(p.Effects)+len(p.Ranges) == 0 { // it asks only what has changed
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

// Close lets the state go. Calling it again is harmless.
func (q *Validating) Close() { q.unpin() }
