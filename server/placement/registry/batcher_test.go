package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

// gate is a fake plugin whose calls block until the test releases them. It places each object in the partition
// given by the object's value, and rejects values that are not numbers.
type gate struct {
	mu    sync.Mutex
	sizes []int // number of objects in each call
	came  chan struct{}
	pass  chan struct{}
}

func newGate() *gate { return &gate{came: make(chan struct{}, 100), pass: make(chan struct{}, 100)} }

func (g *gate) ask(ctx context.Context, q host.PlaceRequest) (host.PlaceResponse, error) {
	g.mu.Lock()
	g.sizes = append(g.sizes, len(q.Batch.Objects))
	g.mu.Unlock()
	g.came <- struct{}{}
	select {
	case <-g.pass:
	case <-ctx.Done():
		return host.PlaceResponse{}, ctx.Err()
	}
	answer := host.PlaceResponse{Version: "1"}
	for _, o := range q.Batch.Objects {
		n, err := strconv.Atoi(o.Values[0].Text)
		if err != nil {
			return host.PlaceResponse{}, errors.New("refused")
		}
		answer.Placements = append(answer.Placements, placement.Placement{Partition: uint32(n)})
	}
	return answer, nil
}

func (g *gate) letThrough(n int) {
	for range n {
		g.pass <- struct{}{}
	}
}

// requestFor returns a placement request with one object for each value.
func (g *gate) requestFor(of *tableInfo, hint string, values ...string) *pluginRequest {
	b := &placement.Batch{Hint: hint}
	for _, v := range values {
		b.Objects = append(b.Objects, placement.Object{Values: []placement.Value{{Text: v}}})
	}
	return &pluginRequest{PlaceRequest: host.PlaceRequest{Batch: b}, send: g.ask, table: of}
}

// occupy starts maxCallsInFlight blocked calls, so that further requests are queued.
func occupy(ctx context.Context, t requestBatcher, g *gate, of *tableInfo, done *sync.WaitGroup) {
	for range maxCallsInFlight {
		done.Go(func() { _, _ = t.do(ctx, g.requestFor(of, "", "1")) })
		<-g.came
	}
}

// TestRequestBatching checks that compatible queued requests are sent in one call, that each caller gets its own result,
// and that incompatible requests are sent separately.
func TestRequestBatching(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tg := newRequestBatcher()
		var done sync.WaitGroup
		g, of, other := newGate(), &tableInfo{}, &tableInfo{}
		occupy(t.Context(), tg, g, of, &done)
		const n = 10
		ask := func(q *pluginRequest, want ...uint32) {
			done.Go(func() {
				answer, err := tg.do(t.Context(), q)
				if err != nil || len(answer.Placements) != len(want) || answer.Version != "1" {
					t.Errorf("answer %v, %v, want %v", answer, err, want)
					return
				}
				for i, w := range want {
					if answer.Placements[i].Partition != w {
						t.Errorf("answer %v, want %v", answer, want)
					}
				}
			})
		}
		for i := range n {
			ask(g.requestFor(of, "", fmt.Sprint(i), fmt.Sprint(100+i)), uint32(i), uint32(100+i))
			synctest.Wait()
		}
		ask(g.requestFor(other, "", "7"), 7)
		ask(g.requestFor(of, "elsewhere", "8"), 8)
		synctest.Wait()
		g.letThrough(maxCallsInFlight + 3)
		done.Wait()
		sizes := g.sizes[maxCallsInFlight:]
		if slices.Sort(sizes); !slices.Equal(sizes, []int{1, 1, 20}) {
			t.Errorf("calls of %v objects", sizes)
		}
		if synctest.Wait(); !tg.queue.TryRun(func() {}) {
			t.Error("a call is still in flight")
		}
	})
}

// TestRejectedRequestDoesNotFailBatch checks that a request that the policy rejects does not fail the other requests in its batch.
func TestRejectedRequestDoesNotFailBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tg := newRequestBatcher()
		var done sync.WaitGroup
		g, of := newGate(), &tableInfo{}
		occupy(t.Context(), tg, g, of, &done)
		for i, value := range []string{"1", "nonsense", "3"} {
			done.Go(func() {
				answer, err := tg.do(t.Context(), g.requestFor(of, "", value))
				if rejected := value == "nonsense"; (err != nil) != rejected || !rejected && answer.Placements[0].Partition != uint32(i+1) {
					t.Errorf("%s: answer %v, %v", value, answer, err)
				}
			})
			synctest.Wait()
		}
		g.letThrough(maxCallsInFlight + 1 + 3)
		done.Wait()
	})
}

// TestBatchedRequestsKeepDeadlines checks that a queued request honors its own deadline, and that a large request bypasses
// the queue.
func TestBatchedRequestsKeepDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tg := newRequestBatcher()
		var done sync.WaitGroup
		g, of := newGate(), &tableInfo{}
		occupy(t.Context(), tg, g, of, &done)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		if _, err := tg.do(ctx, g.requestFor(of, "", "1")); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v", err)
		}
		large := g.requestFor(of, "")
		large.Batch.Objects = make([]placement.Object, maxBatchObjects)
		for i := range large.Batch.Objects {
			large.Batch.Objects[i].Values = []placement.Value{{Text: "1"}}
		}
		done.Go(func() { _, _ = tg.do(t.Context(), large) })
		<-g.came // sent immediately, although other calls are in flight
		g.letThrough(maxCallsInFlight + 1)
		done.Wait()
		if synctest.Wait(); len(g.came) > 0 {
			t.Error("the expired request was sent")
		}
	})
}
