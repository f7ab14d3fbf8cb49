package host

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/plugins/placement/placementpb"
)

// maxIdleStreams limits the number of idle streams that are kept open to one plugin.
const maxIdleStreams = 16

// streamPool holds the PlaceMany streams to one plugin process. Each request has exclusive use of a stream, so that
// requests never wait for each other and an error affects only one of them.
type streamPool struct {
	policy placementpb.PolicyClient

	mu          sync.Mutex // guards the fields below
	idle        []*placeStream
	unsupported bool // the plugin does not implement PlaceMany
}

// place sends a placement request over a pooled stream, or as a unary Place call if the plugin does not support
// streams. It returns gRPC status errors as a unary call would, even if ctx is cancelled.
func (c *streamPool) place(ctx context.Context, q *PlaceRequest) (*placementpb.PlaceResponse, error) {
	if err := ctx.Err(); err != nil { // otherwise the response could beat the cancellation
		return nil, status.FromContextError(err).Err()
	}
	stream := c.take()
	if stream == nil {
		return c.policy.Place(ctx, q.Batch.Message(q.Options, q.Columns))
	}
	stop := context.AfterFunc(ctx, stream.cancel)
	answer, err := stream.roundTrip(c.policy, q)
	ended := !stop()
	if err == nil && !ended && len(answer.GetPartitions()) == len(q.Batch.Objects) {
		c.put(stream)
		return answer, nil
	}
	stream.cancel()
	switch {
	case err == nil:
		return answer, nil
	case ended:
		return nil, status.FromContextError(ctx.Err()).Err()
	case status.Code(err) != codes.Unimplemented:
		return nil, err
	}
	c.mu.Lock()
	c.unsupported = true
	c.mu.Unlock()
	return c.policy.Place(ctx, q.Batch.Message(q.Options, q.Columns))
}

// take returns an idle or new stream for exclusive use. It returns nil if the plugin does not support streams.
func (c *streamPool) take() *placeStream {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unsupported {
		return nil
	}
	if n := len(c.idle); n > 0 {
		stream := c.idle[n-1]
		c.idle = c.idle[:n-1]
		return stream
	}
	stream := new(placeStream)
	stream.ctx, stream.cancel = context.WithCancel(context.Background())
	return stream
}

// put returns a stream to the pool, or closes it if the pool is full.
func (c *streamPool) put(stream *placeStream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.idle) >= maxIdleStreams {
		stream.cancel()
		return
	}
	c.idle = append(c.idle, stream)
}

// placeStream is one open PlaceMany stream. It lasts until cancel is called or the connection closes.
type placeStream struct {
	ctx    context.Context
	cancel context.CancelFunc
	stream grpc.BidiStreamingClient[placementpb.PlaceRequest, placementpb.PlaceResponse] // nil until the first request

	// The values last sent on this stream. A request omits those that have not changed.
	table      placement.Table
	options    placement.Options
	partitions []placement.Partition
}

// buildRequest encodes q, leaving out the table, options and partitions if they are the same as in the previous
// request on this stream.
func (t *placeStream) buildRequest(q *PlaceRequest) *placementpb.PlaceRequest {
	b := q.Batch
	m := b.ObjectsMessage(q.Columns)
	if t.partitions == nil || !sameTable(&t.table, b.Table) || !maps.Equal(t.options, q.Options) {
		t.table = *b.Table
		t.table.Columns, t.table.Key, t.table.Group = slices.Clone(b.Table.Columns), slices.Clone(b.Table.Key), slices.Clone(b.Table.Group)
		t.options = maps.Clone(q.Options)
		m.Table, m.Options = b.Table.Message(), q.Options
	}
	if !slices.EqualFunc(t.partitions, b.Partitions, samePartition) {
		t.partitions = slices.Clone(b.Partitions)
		m.Partitions = b.PartitionsMessage()
	}
	return m
}

func sameTable(a, b *placement.Table) bool {
	return a.Schema == b.Schema && a.Name == b.Name && a.GroupName == b.GroupName &&
		slices.Equal(a.Columns, b.Columns) && slices.Equal(a.Key, b.Key) && slices.Equal(a.Group, b.Group)
}

func samePartition(a, b placement.Partition) bool {
	return a.ID == b.ID && a.Objects == b.Objects && a.Bytes == b.Bytes && a.CommandsPerSecond == b.CommandsPerSecond &&
		a.Closed == b.Closed && a.Leader == b.Leader && maps.Equal(a.Labels, b.Labels)
}

func (t *placeStream) roundTrip(policy placementpb.PolicyClient, q *PlaceRequest) (answer *placementpb.PlaceResponse, err error) {
	if t.stream == nil {
		if t.stream, err = policy.PlaceMany(t.ctx); err != nil {
			return nil, err
		}
	}
	if err := t.stream.Send(t.buildRequest(q)); err != nil && !errors.Is(err, io.EOF) { // on io.EOF, Recv returns the real error
		return nil, err
	}
	answer, err = t.stream.Recv()
	if errors.Is(err, io.EOF) {
		err = status.Error(codes.Internal, "plugin closed the stream without responding")
	}
	return answer, err
}
