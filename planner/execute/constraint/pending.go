package constraint

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/queue"
)

// pending holds the row changes of one write, or of one batch of a large write, whose constraints still need work.
type pending struct {
	of      *Set
	changes []RowChange
}

// pendingBytes is the approximate memory of a pending and its Set, excluding the rows.
const pendingBytes = 256

// pendingQueue holds writes in the order of their execution. The zero value is empty.
type pendingQueue struct {
	*queue.Queue[pending]
	hasReferrers bool // one of the writes has Set.Referrers
}

// take moves the contents of q to the result.
func (q *pendingQueue) take() (taken pendingQueue) {
	taken, *q = *q, pendingQueue{}
	return taken
}

func (ce *Enforcer) enqueue(ctx context.Context, q *pendingQueue, p pending) error {
	if q.Queue == nil {
		q.Queue = queue.New(ce.Queues(), &pendingCodec{})
	}
	q.hasReferrers = q.hasReferrers || len(p.of.Referrers) > 0
	return q.Add(ctx, p)
}

// eachPending processes each write of a queue as a batch.
func (ce *Enforcer) eachPending(ctx context.Context, q pendingQueue, process func(pending) error) error {
	return q.Each(ctx, func(p pending) error {
		return ce.InBatch(ctx, func() error { return process(p) })
	})
}

// InBatch calls process for a bounded part of the statement's work. It then releases the memory that process has charged to
// the statement, and lets the transaction spill.
func (ce *Enforcer) InBatch(ctx context.Context, process func() error) error {
	before := ce.Held.Bytes()
	if err := process(); err != nil {
		return err
	}
	_ = ce.Held.Set(ctx, min(before, ce.Held.Bytes())) // releasing memory cannot fail
	return ce.Tx.Buffer.SpillIfLarge(ctx)
}

// pendingCodec implements queue.Codec.
type pendingCodec struct{ sets []*Set }

func (*pendingCodec) Bytes(p pending) int64 {
	bytes := int64(pendingBytes)
	for _, c := range p.changes {
		bytes += operator.RowBytes(c.Old) + operator.RowBytes(c.New)
	}
	return bytes
}

func (c *pendingCodec) Encode(e *queue.Encoder, p pending) {
	set := slices.IndexFunc(c.sets, p.of.sameConstraints)
	if set < 0 {
		set, c.sets = len(c.sets), append(c.sets, p.of)
	}
	e.Int(set)
	e.Int(len(p.changes))
	for _, change := range p.changes {
		e.Row(change.Old)
		e.Row(change.New)
	}
}

func (c *pendingCodec) Decode(d *queue.Decoder) pending {
	p := pending{of: c.sets[d.Int()]}
	p.changes = make([]RowChange, d.Int())
	for i := range p.changes {
		p.changes[i] = RowChange{Old: d.Row(), New: d.Row()}
	}
	return p
}

func (c *Set) sameConstraints(other *Set) bool {
	return c.Table == other.Table && c.Unchecked == other.Unchecked && slices.Equal(c.Indexes, other.Indexes) && slices.Equal(c.Keys, other.Keys) &&
		slices.EqualFunc(c.Referrers, other.Referrers, func(a, b catalog.ReferencingKey) bool { // AffectedBy may copy a key
			return a.Table == b.Table && a.Key.OID == b.Key.OID && a.Key.OnDelete == b.Key.OnDelete && a.Key.OnUpdate == b.Key.OnUpdate
		})
}

// keepsKeys reports whether a change is an update that the foreign keys of c can ignore.
func (c *Set) keepsKeys(change RowChange) bool {
	if change.Old == nil || change.New == nil {
		return false
	}
	changed := func(i int) bool {
		return !(change.Old[i].IsNull() && change.New[i].IsNull()) && !identical(change.Old[i], change.New[i])
	}
	for _, k := range c.Keys {
		if slices.ContainsFunc(k.Columns, changed) || k.MatchFull && ReferenceOf(change, k).Values != nil {
			return false
		}
	}
	for _, r := range c.Referrers {
		if slices.ContainsFunc(r.Key.ParentColumns, changed) || r.Followed() && slices.ContainsFunc(c.Table.PrimaryKey, changed) {
			return false
		}
	}
	return true
}
