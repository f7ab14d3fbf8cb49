package registry

import (
	"cmp"
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/lib/batch"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	// maxCallsInFlight limits the concurrent calls that carry small requests; further small requests are queued and
	// combined. The cost is per call rather than per object, so fewer, larger calls are faster: with 16 clients,
	// raising the limit from 1 to 2 lowered throughput by a fifth.
	maxCallsInFlight = 1
	// maxBatchObjects and maxBatchBytes limit a combined call. A request larger than an eighth of either limit is
	// sent immediately on its own. maxQueuedRequests limits the length of the queue.
	maxBatchObjects   = 256
	maxBatchBytes     = 256 << 10
	maxQueuedRequests = 4096
)

// requestBatcher combines small requests to one plugin. While a call is in flight, new requests are queued, and
// compatible ones are then sent as a single call. This pays off because a call costs about the same for dozens of
// objects as for one. Each request keeps its own deadline.
type requestBatcher struct {
	queue *batch.Queue[*pluginRequest, host.PlaceResponse]
}

func newRequestBatcher() requestBatcher {
	return requestBatcher{batch.New(batch.Config[*pluginRequest, host.PlaceResponse]{
		Run: sendBatch, Parallel: maxCallsInFlight, NewFilter: newBatchFilter,
		MaxWaiting: maxQueuedRequests, ErrFull: errors.New("too many requests are waiting for the plugin"),
	})}
}

// pluginRequest is one statement's request to a plugin.
type pluginRequest struct {
	host.PlaceRequest
	send  func(context.Context, host.PlaceRequest) (host.PlaceResponse, error)
	table *tableInfo // only requests for the same table version are combined
	ctx   context.Context
	size  int // total size of the objects' values, in bytes
}

func (q *pluginRequest) objects() int { return len(q.Batch.Objects) }

// batchable reports whether the request may be combined with others.
func (q *pluginRequest) batchable() bool {
	return !q.Relocate && !q.Batch.DryRun && q.objects() <= maxBatchObjects/8 && q.size <= maxBatchBytes/8
}

func (q *pluginRequest) compatibleWith(other *pluginRequest) bool {
	return q.table == other.table && q.Process == other.Process && q.Batch.Hint == other.Batch.Hint
}

// do sends a request, possibly combined with others, and waits for the response.
func (b requestBatcher) do(ctx context.Context, q *pluginRequest) (answer host.PlaceResponse, err error) {
	for i := range q.Batch.Objects {
		q.size += sizeOf(&q.Batch.Objects[i])
	}
	if !q.batchable() {
		return q.send(ctx, q.PlaceRequest)
	}
	if b.queue.TryRun(func() { answer, err = q.send(ctx, q.PlaceRequest) }) {
		return answer, err
	}
	q.ctx = ctx
	if answer, err = b.queue.Do(ctx, q); err != nil && err == ctx.Err() {
		err = context.Cause(ctx)
	}
	return answer, err
}

// newBatchFilter returns a function that selects queued requests for one call. The function accepts the oldest
// request, and then every compatible request that still fits within maxBatchObjects and maxBatchBytes.
func newBatchFilter() func(*pluginRequest) bool {
	var first *pluginRequest
	objects, size := 0, 0
	return func(q *pluginRequest) bool {
		first = cmp.Or(first, q)
		if !q.compatibleWith(first) || objects+q.objects() > maxBatchObjects || size+q.size > maxBatchBytes {
			return false
		}
		objects, size = objects+q.objects(), size+q.size
		return true
	}
}

// sendBatch sends compatible requests as one call, which is bounded by the plugin's call timeout, and distributes the
// results. If the call fails, a single request may be to blame, so each request that has time left is retried on its
// own.
func sendBatch(requests []*batch.Request[*pluginRequest, host.PlaceResponse]) {
	first := requests[0].Value
	combined := *first.Batch
	combined.Objects = nil
	for _, r := range requests {
		combined.Objects = append(combined.Objects, r.Value.Batch.Objects...)
	}
	answer, err := first.send(context.Background(), host.PlaceRequest{Options: first.Options, Batch: &combined, Columns: first.Columns, Process: first.Process})
	for _, r := range requests {
		switch q := r.Value; {
		case err == nil:
			n := q.objects()
			r.Reply(host.PlaceResponse{Placements: answer.Placements[:n:n], Version: answer.Version}, nil)
			answer.Placements = answer.Placements[n:]
		case len(requests) > 1 && q.ctx.Err() == nil:
			r.Reply(q.send(q.ctx, q.PlaceRequest))
		default:
			r.Reply(host.PlaceResponse{}, err)
		}
	}
}

// sizeOf estimates the size of an object in a request.
func sizeOf(o *placement.Object) int {
	size := 0
	for _, v := range o.Values {
		size += len(v.Text)
	}
	return size
}
