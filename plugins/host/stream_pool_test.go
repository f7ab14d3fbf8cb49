package host

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/plugins/placement/placementpb"
)

// idle returns the number of idle PlaceMany streams to the plugin.
func (p *Plugin) idle() int {
	c := &p.proc.Load().streams
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.idle)
}

// Sequential requests reuse one stream, and concurrent requests each get their own. At most maxIdleStreams streams
// are kept afterwards.
func TestStreamReuse(t *testing.T) {
	h := newHost(t, Config{Dir: programs(t, "good", "together"), CallTimeout: time.Minute})
	p := open(t, h, "good")
	for range 10 {
		if _, err := p.Place(context.Background(), batch()); err != nil {
			t.Fatal(err)
		}
	}
	if n := p.idle(); n != 1 {
		t.Errorf("%d streams after sequential requests", n)
	}
	p = open(t, h, "together") // responds only after all requests have arrived
	var asking sync.WaitGroup
	for range atOnce {
		asking.Go(func() {
			if _, err := p.Place(context.Background(), batch()); err != nil {
				t.Error(err)
			}
		})
	}
	asking.Wait()
	if n := p.idle(); n != maxIdleStreams {
		t.Errorf("%d of %d streams are kept", n, atOnce)
	}
}

// A stream is closed if its request is canceled, rejected or answered with an invalid response. The next request
// still succeeds.
func TestStreamClosesOnFailure(t *testing.T) {
	h := newHost(t, Config{Dir: programs(t, "hinted"), CallTimeout: 30 * time.Second})
	p := open(t, h, "hinted")
	pid := p.Status().PID
	for _, hint := range []string{"slow", "refuse", "short"} {
		if _, err := p.Place(context.Background(), batch()); err != nil {
			t.Fatal(err)
		}
		b := batch()
		b.Hint = hint
		ctx, cancel := context.WithCancel(context.Background())
		if hint == "slow" {
			time.AfterFunc(20*time.Millisecond, cancel)
		}
		if _, err := p.Place(ctx, b); err == nil || (hint == "refuse") != errors.Is(err, ErrRejected) || (hint == "slow") != errors.Is(err, context.Canceled) {
			t.Errorf("%s: error %v", hint, err)
		}
		cancel()
		if n := p.idle(); n != 0 {
			t.Errorf("%s: %d streams are kept", hint, n)
		}
	}
	if _, err := p.Place(context.Background(), batch()); err != nil || p.Status().PID != pid {
		t.Errorf("error %v, process %d, was %d", err, p.Status().PID, pid)
	}
}

// Fields that are omitted from a request on a stream keep their values from the previous request, even if the
// policy modified its copy. Changed fields are sent again.
func TestStreamKeepsOmittedFields(t *testing.T) {
	h := newHost(t, Config{Dir: programs(t, "tells"), CallTimeout: 30 * time.Second})
	p := open(t, h, "tells")
	b, options := batch(), placement.Options{"color": "red"}
	for _, change := range []func(){
		func() {},
		func() {},
		func() { b.Table.Name = "other" },
		func() { b.Table.Columns = append(b.Table.Columns, placement.Column{Name: "country", Type: "text"}) },
		func() { b.Table.Key = []string{"country"} },
		func() { options = placement.Options{"color": "blue"} },
		func() { options = nil },
		func() {},
		func() { b.Partitions[1].Objects = 7 },
		func() { b.Partitions[2].Labels = map[string]string{"region": "eu"} },
		func() { b.Partitions[2].Labels = map[string]string{"region": "us"} },
		func() { b.Partitions = b.Partitions[:2] },
		func() { b.Partitions[0].Closed = true },
		func() {},
	} {
		change()
		answer, err := p.Send(context.Background(), PlaceRequest{Options: options, Batch: b})
		want := fmt.Sprintf("%s %v of %s %v, %v", options["color"], b.Table.Columns, b.Table.Name, b.Table.Key, b.Partitions)
		if err != nil || answer.Placements[0].Reason != want {
			t.Errorf("the policy received %q, want %q, error %v", answer.Placements[0].Reason, want, err)
		}
	}
	if n := p.idle(); n != 1 {
		t.Errorf("%d conversations", n)
	}
}

// oldPolicy is a fake gRPC client for a plugin whose PlaceMany is unimplemented or fails.
type oldPolicy struct {
	placementpb.PolicyClient
	placed int
	err    error // returned by PlaceMany
}

func (o *oldPolicy) Place(context.Context, *placementpb.PlaceRequest, ...grpc.CallOption) (*placementpb.PlaceResponse, error) {
	o.placed++
	return &placementpb.PlaceResponse{Partitions: []uint32{1}}, nil
}

func (o *oldPolicy) PlaceMany(context.Context, ...grpc.CallOption) (grpc.BidiStreamingClient[placementpb.PlaceRequest, placementpb.PlaceResponse], error) {
	return nil, o.err
}

// The host falls back to Place if the plugin does not implement PlaceMany.
func TestFallbackWithoutStreaming(t *testing.T) {
	old := &oldPolicy{err: status.Error(codes.Unimplemented, "unknown method PlaceMany")}
	c := streamPool{policy: old}
	for range 3 {
		if _, err := c.place(context.Background(), &PlaceRequest{Batch: batch()}); err != nil {
			t.Fatal(err)
		}
	}
	if old.placed != 3 || !c.unsupported {
		t.Errorf("%d calls of Place", old.placed)
	}
	down := streamPool{policy: &oldPolicy{err: status.Error(codes.Unavailable, "")}}
	if _, err := down.place(context.Background(), &PlaceRequest{Batch: batch()}); status.Code(err) != codes.Unavailable || down.unsupported {
		t.Errorf("error %v", err)
	}
}
