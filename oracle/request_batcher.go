package oracle

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/batch"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle/codec"
)

// requestBatcher combines the items of many callers into few calls to the oracle. While the maximum number of calls
// is in flight, new items are queued and sent together in the next call. Items are always sent after the caller
// submits them, so a result is never older than its request. If a call times out because the oracle has no leader,
// the queued callers fail immediately instead of waiting for another timeout.
type requestBatcher[Q, A any] struct {
	ctx      context.Context // context for the batched calls
	call     func(ctx context.Context, items []Q) ([]A, error)
	maxItems int // maximum number of items per call
	queue    *batch.Queue[[]Q, []A]
}

// batchLimits limits the items per call, the concurrent calls and the queued items of a requestBatcher.
type batchLimits struct{ maxItems, parallel, maxQueued int }

func newRequestBatcher[Q, A any](ctx context.Context, limits batchLimits, call func(context.Context, []Q) ([]A, error)) *requestBatcher[Q, A] {
	b := &requestBatcher[Q, A]{ctx: ctx, call: call, maxItems: limits.maxItems}
	b.queue = batch.New(batch.Config[[]Q, []A]{
		Run: b.send, Parallel: limits.parallel,
		MaxWaiting: limits.maxQueued, Weight: func(items []Q) int { return len(items) }, ErrFull: transport.ErrOverloaded,
		NewFilter: func() func([]Q) bool {
			total := 0
			return func(items []Q) bool { total += len(items); return total <= b.maxItems }
		},
	})
	return b
}

// do submits items and returns one result per item. More than maxItems items are sent in consecutive calls. The
// caller must not modify items afterwards.
func (b *requestBatcher[Q, A]) do(ctx context.Context, items []Q) (answers []A, err error) {
	defer waits.Begin(ctx, waits.Oracle).End()
	for part := range slices.Chunk(items, b.maxItems) {
		if err := b.ctx.Err(); err != nil {
			return nil, err
		}
		got, err := b.queue.Do(ctx, part)
		if err != nil || len(part) == len(items) {
			return got, err
		}
		answers = append(answers, got...)
	}
	return answers, nil
}

// send makes one call for all requests, and distributes its results.
func (b *requestBatcher[Q, A]) send(requests []*batch.Request[[]Q, []A]) {
	items := slices.Clip(requests[0].Value)
	for _, r := range requests[1:] {
		items = append(items, r.Value...)
	}
	answers, err := b.call(b.ctx, items)
	if err == nil && len(answers) != len(items) {
		err = codec.ErrMalformed
	}
	for _, r := range requests {
		var own []A
		if n := len(r.Value); err == nil {
			own, answers = answers[:n:n], answers[n:]
		}
		r.Reply(own, err)
	}
	if pgerror.HasCode(err, pgerror.CannotConnectNow) {
		b.queue.FailWaiting(pgerror.Unavailable("the oracle"))
	}
}

// close waits for the calls in flight. The batcher's context must be canceled first.
func (b *requestBatcher[Q, A]) close() { b.queue.Close(context.Canceled) }
