package oracle

import (
	"bufio"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// A response must never be older than its request. A caller that arrives while a call is in flight therefore waits
// for the next call.
func TestLateCallerWaitsForNextBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		var calls [][]int
		entered, release := make(chan struct{}), make(chan struct{})
		g := newRequestBatcher[int, int](ctx, batchLimits{maxItems: 100, parallel: 1, maxQueued: 100}, nil)
		g.call = func(_ context.Context, items []int) ([]int, error) {
			calls = append(calls, items)
			entered <- struct{}{}
			<-release
			return items, nil
		}
		var wg sync.WaitGroup
		ask := func(items ...int) {
			wg.Go(func() {
				if got, err := g.do(ctx, items); err != nil || !slices.Equal(got, items) {
					t.Errorf("%v: %v, %v", items, got, err)
				}
			})
		}
		ask(1)
		<-entered
		ask(1, 2)
		ask(1)
		synctest.Wait()
		release <- struct{}{}
		<-entered
		release <- struct{}{}
		wg.Wait()
		if len(calls) != 2 || len(calls[1]) != 3 {
			t.Errorf("calls %v: requests that arrive during the first call should be batched into the second", calls)
		}
		g.close()
	})
}

func TestBatchingIsBoundedAndCancelable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		g := newRequestBatcher[int, int](t.Context(), batchLimits{maxItems: 2, parallel: 1, maxQueued: 3}, nil)
		called := make(chan struct{}, 3)
		g.call = func(_ context.Context, items []int) ([]int, error) { called <- struct{}{}; <-hold; return items, nil }
		ctx, cancel := context.WithCancel(t.Context())
		errs := make(chan error, 3)
		ask := func() { _, err := g.do(ctx, []int{1}); errs <- err }
		go ask()
		<-called // the first call is in flight, so later requests are queued
		go ask()
		go ask()
		synctest.Wait()
		if _, err := g.do(ctx, []int{1, 2}); !errors.Is(err, transport.ErrOverloaded) {
			t.Errorf("over the limit: %v", err)
		}
		cancel()
		for range 3 {
			if err := <-errs; !errors.Is(err, context.Canceled) {
				t.Errorf("cancelled: %v", err)
			}
		}
		close(hold)
		if g.close(); len(called) > 0 {
			t.Error("canceled items were sent")
		}
	})
}

// The absence of a location is never cached, because the ID may be assigned at any time.
func TestMissingLocationIsNotCached(t *testing.T) { bubble.Test(t, testMissingLocationIsNotCached) }

func testMissingLocationIsNotCached(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", false)
	ids := []object.ID{idOf(t, d.ID, 1)}
	for range 2 {
		before := o.transport.count(methodLocate)
		got, err := o.cache.Locate(o.ctx(), ids)
		if err != nil || !got[0].IsZero() || got[0].Cached {
			t.Fatalf("%+v, %v", got, err)
		}
		if o.transport.count(methodLocate) == before {
			t.Error("the response came from the cache")
		}
	}
	assigned, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: ids[0], Partition: 2}})
	if err != nil {
		t.Fatal(err)
	}
	got, err := o.cache.Locate(o.ctx(), ids)
	if err != nil || got[0].Location != assigned[0] || !got[0].Cached {
		t.Errorf("after the assignment: %+v, %v", got, err)
	}
	if _, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: ids[0], Partition: 9}}); sqlState(err) != pgerror.InvalidParameterValue {
		t.Errorf("a partition that does not exist: %v", err)
	}
}

// A node that has not yet heard of a partition must not report that the partition does not exist.
func TestStaleCacheAcceptsNewPartition(t *testing.T) {
	bubble.Test(t, testStaleCacheAcceptsNewPartition)
}

func testStaleCacheAcceptsNewPartition(t *testing.T) {
	o := startOracle(t)
	ids := []object.ID{idOf(t, o.createTable("t", false).ID, 1)}
	forgetPartition := func() {
		o.cache.snapshotMu.Lock()
		defer o.cache.snapshotMu.Unlock()
		stale := *o.cache.Catalog()
		stale.Version, stale.Partitions = 0, stale.Partitions[:1]
		o.cache.snapshot.Store(&stale)
	}
	forgetPartition()
	if _, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: ids[0], Partition: 2}}); err != nil {
		t.Errorf("assigning to partition 2: %v", err)
	}
	forgetPartition()
	if _, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: 2, IDs: ids}); err != nil {
		t.Errorf("moving to partition 2: %v", err)
	}
	if _, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: 9, IDs: ids}); sqlState(err) != pgerror.InvalidParameterValue {
		t.Errorf("moving to partition 9 returns %v, want 22023", err)
	}
}

func sqlState(err error) string {
	if e := pgerror.As(err); e != nil {
		return e.Code
	}
	return ""
}

// The oracle pushes updates to a node's cache when an object moves or is deleted.
func TestUpdatesReachTheCache(t *testing.T) { bubble.Test(t, testUpdatesReachTheCache) }

func testUpdatesReachTheCache(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", false)
	ids := o.fill(d)
	static := o.createTable("s", true)
	staticIDs := o.fill(static)
	if _, err := o.cache.Locate(o.ctx(), ids); err != nil {
		t.Fatal(err)
	}
	other, err := NewCache(CacheConfig{}, o.client)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	o.awaitSubscribers(2)
	if err := other.Refresh(o.ctx()); err != nil {
		t.Fatal(err)
	}
	if _, err := other.Locate(o.ctx(), ids); err != nil {
		t.Fatal(err)
	}
	before := other.lastContact.Load()
	poll.Until(t, "the other node learns of the leader", func() bool { return other.lastContact.Load() != before })
	for _, list := range [][]object.ID{ids, staticIDs} {
		if _, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: 4, IDs: list}); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range ids {
		poll.Until(t, "the other node learns of the move", func() bool {
			got, ok := other.Lookup(id)
			return ok && got.Partition == 4 && !got.Arriving
		})
	}
	for _, id := range staticIDs {
		if other.Catalog().Home(static, id).Partition != 4 {
			poll.Until(t, "the other node learns of the exception", func() bool {
				got, ok := other.Lookup(id)
				return ok && got.Partition == 4
			})
		}
	}
	o.partitions.mu.Lock()
	delete(o.partitions.all[4].objects, ids[0])
	o.partitions.mu.Unlock()
	o.cache.Release(ids[:1])
	poll.Until(t, "the entry is gone everywhere", func() bool {
		_, ok := other.Lookup(ids[0])
		return !ok
	})
}

// After a leader change, the update stream resumes from the new leader, and the cache keeps its entries.
func TestCacheFollowsTheNextLeader(t *testing.T) { bubble.Test(t, testCacheFollowsTheNextLeader) }

func testCacheFollowsTheNextLeader(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", false)
	ids := o.fill(d)
	o.changeLeader()
	changed := monotonicNow()
	if got, ok := o.cache.Lookup(ids[0]); !ok || got.IsZero() {
		t.Error("the cache lost its entries")
	}
	spec := tableSpec("later", true)
	if _, created, err := o.cache.CreateTable(o.ctx(), spec); err != nil || !created {
		t.Fatal(err)
	}
	for range 2 { // the first message may still be from the old leader
		poll.Until(t, "the stream comes from the next leader", func() bool { return o.cache.lastContact.Load() > changed })
		changed = o.cache.lastContact.Load()
	}
	if _, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: 4, IDs: ids}); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "updates come from the next leader", func() bool {
		got, _ := o.cache.Lookup(ids[0])
		return got.Partition == 4 && !got.Arriving
	})
}

// Catalog changes reach a node without a request. Unchanged descriptors keep their pointer identity.
func TestCatalogIsPushed(t *testing.T) { bubble.Test(t, testCatalogIsPushed) }

func testCatalogIsPushed(t *testing.T) {
	o := startOracle(t)
	first := o.createTable("t", true)
	o.createTable("u", true)
	poll.Until(t, "both tables", func() bool { return o.cache.Catalog().TablesByName.Len() == 2 })
	if o.cache.Catalog().Relation("public", "t") != first {
		t.Error("an unchanged descriptor lost its pointer identity")
	}
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(first)}}); err != nil {
		t.Fatal(err)
	}
	if got := slices.Collect(o.cache.Catalog().TablesByName.Keys()); !slices.Equal(got, []catalog.QualifiedName{{Schema: catalog.PublicSchema, Name: "u"}}) {
		t.Errorf("tables %v", got)
	}
}

// An answer from a replica that is not the leader must not make the catalog count as current, or an isolated node would
// honor revoked privileges forever.
func TestFollowerDoesNotRenewCatalog(t *testing.T) { bubble.Test(t, testFollowerDoesNotRenewCatalog) }

func testFollowerDoesNotRenewCatalog(t *testing.T) {
	o := startOracle(t)
	o.cache.Close()
	o.cache.lastContact.Store(0)
	subscriber, follower := net.Pipe()
	go func() {
		defer follower.Close()
		if _, _, err := readStreamFrame(bufio.NewReader(follower)); err == nil {
			_ = writeStreamFrame(follower, frameNotLeader, nil)
		}
	}()
	if err := o.cache.receive(o.ctx(), subscriber, time.Minute); !errors.Is(err, errNotLeader) {
		t.Fatalf("got %v, want %v", err, errNotLeader)
	}
	if o.cache.lastContact.Load() != 0 {
		t.Error("the follower's answer counts as contact with the oracle")
	}
}

// A node that has not heard from the oracle for a while refreshes its catalog before using it. If the oracle does
// not respond, the node does not use the catalog.
func TestStaleCatalogIsRefreshed(t *testing.T) { bubble.Test(t, testStaleCatalogIsRefreshed) }

func testStaleCatalogIsRefreshed(t *testing.T) {
	o := startOracle(t)
	if err := o.cache.Refresh(o.ctx()); err != nil {
		t.Fatal(err)
	}
	asked := o.transport.count(methodCatalog)
	if err := o.cache.Current(o.ctx()); err != nil || o.transport.count(methodCatalog) != asked {
		t.Errorf("the oracle was queried although the catalog is fresh, %v", err)
	}
	poll.Until(t, "a question", func() bool { // retry, as a stream message may renew lastContact
		o.cache.lastContact.Store(0)
		return o.cache.Current(o.ctx()) == nil && o.transport.count(methodCatalog) > asked
	})
	o.group.lose()
	poll.Until(t, "an error", func() bool {
		ctx, cancel := context.WithTimeout(o.ctx(), 20*time.Millisecond)
		defer cancel()
		o.cache.lastContact.Store(0)
		return o.cache.Current(ctx) != nil
	})
}

// TryRefresh fetches a change that the update stream has not delivered. During an outage, only its first call waits.
func TestTryRefresh(t *testing.T) { bubble.Test(t, testTryRefresh) }

func testTryRefresh(t *testing.T) {
	o := startOracle(t)
	lagging, err := NewCache(CacheConfig{}, o.client)
	if err != nil {
		t.Fatal(err)
	}
	lagging.Close() // stops the update stream
	o.createSequence("s")
	if lagging.TryRefresh(o.ctx()); lagging.Catalog().Version < o.cache.Catalog().Version {
		t.Errorf("the catalog has version %d, want %d", lagging.Catalog().Version, o.cache.Catalog().Version)
	}
	o.group.lose()
	lagging.TryRefresh(o.ctx())
	gaveUp := lagging.lastTimeout.Load()
	if lagging.TryRefresh(o.ctx()); gaveUp == 0 || lagging.lastTimeout.Load() != gaveUp {
		t.Error("want the first call during the outage to give up, and the second not to ask")
	}
	lagging.lastTimeout.Store(0)
	lagging.lastContact.Store(0)
	canceled, cancel := context.WithCancel(o.ctx())
	cancel()
	if lagging.TryRefresh(canceled); lagging.lastTimeout.Load() == 0 {
		t.Error("a canceled call did not notice the outage")
	}
}

func TestSequenceValuesAreUnique(t *testing.T) { bubble.Test(t, testSequenceValuesAreUnique) }

func testSequenceValuesAreUnique(t *testing.T) {
	o := startOracle(t)
	seq := o.createSequence("s")
	other, err := NewCache(CacheConfig{}, o.client)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	var mu sync.Mutex
	seen := make(map[int64]bool)
	var wg sync.WaitGroup
	for _, c := range []*Cache{o.cache, other} {
		for worker := range 4 {
			wg.Go(func() {
				for i := range 100 {
					n := 1 + (i*worker)%7
					values, err := c.AllocateSequence(o.ctx(), seq, n)
					if err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					if values.N != int64(n) {
						t.Errorf("got %d values, want %d", values.N, n)
					}
					for values.N > 0 {
						v := values.Next()
						if v < 1 || seen[v] {
							t.Errorf("value %d was returned twice", v)
						}
						seen[v] = true
					}
					mu.Unlock()
				}
			})
		}
	}
	wg.Wait()
	if calls := o.transport.count(methodSequence); calls > 60 {
		t.Errorf("%d calls for 800 allocations", calls)
	}
	if _, err := o.cache.AllocateSequence(o.ctx(), 1, 1); err == nil {
		t.Error("a nonexistent sequence returned values")
	}
}

// Concurrent assignments of the same ID all return the same location.
func TestConcurrentAssignmentsAgree(t *testing.T) { bubble.Test(t, testConcurrentAssignmentsAgree) }

func testConcurrentAssignmentsAgree(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", false)
	const workers, keys = 8, 50
	answers := make([][]object.Location, workers)
	var wg sync.WaitGroup
	for i := range workers {
		wg.Go(func() {
			var items []catalog.LocationAssignment
			for key := range int64(keys) {
				items = append(items, catalog.LocationAssignment{ID: idOf(t, d.ID, key), Partition: object.PartitionID(1 + i%4)})
			}
			var err error
			if answers[i], err = o.cache.Assign(o.ctx(), items); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for i := range answers {
		if !slices.Equal(answers[i], answers[0]) {
			t.Errorf("worker %d got different locations", i)
		}
	}
}

func TestCacheIgnoresOlderLocations(t *testing.T) { bubble.Test(t, testCacheIgnoresOlderLocations) }

func testCacheIgnoresOlderLocations(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", false)
	id := idOf(t, d.ID, 1)
	o.cache.Learn([]command.Redirect{{ID: id}, {ID: id, Location: object.Location{Partition: 2, Version: 50}}})
	o.cache.Learn([]command.Redirect{{ID: id, Location: object.Location{Partition: 1, Version: 40}}})
	if got, _ := o.cache.Lookup(id); got.Partition != 2 || !got.Arriving {
		t.Errorf("%+v", got)
	}
	// The oracle does not know this location. Its response may replace the cached location only if the oracle's
	// clock has passed the cached version.
	if _, err := o.cache.Confirm(o.ctx(), []object.ID{id}); err != nil {
		t.Fatal(err)
	}
	if _, ok := o.cache.Lookup(id); !ok {
		t.Error("a location newer than the oracle's clock was evicted")
	}
	if s := o.cache.CacheStats(); s.Redirects != 3 {
		t.Errorf("stats %+v", s)
	}
}
