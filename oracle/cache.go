package oracle

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/locationcache"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	defaultCacheBytes   = 64 << 20
	defaultSilence      = 5 * time.Second
	defaultReleaseQueue = 1 << 16
	subscribeRetry      = 50 * time.Millisecond
	maxSubscribeBackoff = time.Second

	maxItemsPerCall    = 1024    // ids in one call to the oracle
	maxConcurrentCalls = 4       // concurrent calls per kind of request
	maxQueuedItems     = 1 << 18 // ids that may be queued for a call
)

// CacheConfig configures a node's cache. Zero values mean the defaults.
type CacheConfig struct {
	// Bytes limits the memory used for cached locations. Default: 64 MiB, or about 400,000 objects.
	Bytes int64
	// ReleaseQueue limits the number of ids queued for release. Default: 65536.
	ReleaseQueue int
	// Silence is how long the update stream may be idle before the cache reconnects. Default: 5 s.
	Silence time.Duration
	Logger  *slog.Logger // nil discards log output
	// Now is the monotonic clock by which blocks of sequence values expire. Default: time.Now.
	Now func() time.Time
	// HasLeader reports whether the leader of a partition responds. New databases avoid the other partitions. It may be nil.
	HasLeader func(context.Context, object.PartitionID) bool
	// CrashPoints is nil except in tests.
	CrashPoints crashpoint.Hook
}

func (c CacheConfig) withDefaults() CacheConfig {
	if c.Bytes <= 0 {
		c.Bytes = defaultCacheBytes
	}
	if c.ReleaseQueue <= 0 {
		c.ReleaseQueue = defaultReleaseQueue
	}
	if c.Silence <= 0 {
		c.Silence = defaultSilence
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Cache is a node's cached view of the oracle, used by the executor. It is safe for concurrent use. A stale
// location costs a redirect but never causes a wrong result.
type Cache struct {
	cfg    CacheConfig
	client *Client

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	locations      *locationcache.Cache
	snapshot       atomic.Pointer[catalog.Snapshot]
	snapshotMu     sync.Mutex       // held while replacing the catalog snapshot
	catalogChanged broadcast.Signal // signalled when the catalog snapshot is replaced

	locateBatcher  *requestBatcher[object.ID, locateResult]
	confirmBatcher *requestBatcher[object.ID, locateResult]
	assignBatcher  *requestBatcher[catalog.LocationAssignment, state.AssignResult]
	refreshBatcher *requestBatcher[struct{}, struct{}]
	releases       releaseQueue
	sequences      sequenceCache
	catalogTxns    *catalogTxnRegistry

	misses      atomic.Int64
	redirects   atomic.Int64
	updates     atomic.Int64
	lastContact atomic.Int64 // monotonicNow at the last contact with the oracle
	hadGap      atomic.Bool  // see noteUpdate
	lastTimeout atomic.Int64 // monotonicNow when TryRefresh last gave up
	// installed is the newest version of the catalog that AwaitInstalled has waited for.
	installed atomic.Uint64
}

// locateResult is the oracle's reply for one id.
type locateResult struct {
	location object.Location
}

// NewCache creates a cache and subscribes to the oracle's updates.
func NewCache(cfg CacheConfig, client *Client) (*Cache, error) {
	if client == nil {
		return nil, errors.New("oracle: cache requires a client")
	}
	c := &Cache{cfg: cfg.withDefaults(), client: client}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.locations = locationcache.New(c.cfg.Bytes)
	c.sequences.holder = newHolderID()
	c.snapshot.Store(state.InitialCatalog())
	c.lastContact.Store(monotonicNow())
	limits := batchLimits{maxItems: maxItemsPerCall, parallel: maxConcurrentCalls, maxQueued: maxQueuedItems}
	c.locateBatcher = newRequestBatcher(c.ctx, limits, func(ctx context.Context, ids []object.ID) ([]locateResult, error) {
		return c.fetchLocations(ctx, ids, false)
	})
	c.confirmBatcher = newRequestBatcher(c.ctx, limits, func(ctx context.Context, ids []object.ID) ([]locateResult, error) {
		return c.fetchLocations(ctx, ids, true)
	})
	c.assignBatcher = newRequestBatcher(c.ctx, limits, c.sendAssignments)
	limits.parallel = 1
	c.refreshBatcher = newRequestBatcher(c.ctx, limits, c.refreshCatalog)
	c.catalogTxns = newCatalogTxnRegistry()
	c.releases.init(c)
	c.sequences.init(c.cfg.Now, c.returnValues)
	c.sequences.standing = make(chan struct{}, 1)
	c.running.Go(c.subscribe)
	c.running.Go(c.releases.run)
	c.running.Go(c.maintainCatalogTxns)
	c.running.Go(func() { c.sequences.returnIdleBlocks(c.ctx) })
	c.running.Go(c.maintainStandingBlocks)
	return c, nil
}

// Close returns the unused sequence values, stops the cache's background goroutines and waits for them. It is idempotent.
func (c *Cache) Close() {
	ctx, cancel := context.WithTimeout(c.ctx, blockIdleTime)
	defer cancel()
	c.sequences.returnBlocks(ctx, 0)
	if local := c.client.local.Load(); local != nil { // Raft stops before the service does
		local.reserves.returnBlocks(ctx, 0)
	}
	c.stop()
	c.running.Wait()
	c.locateBatcher.close()
	c.confirmBatcher.close()
	c.assignBatcher.close()
	c.refreshBatcher.close()
}

// Lookup returns the cached location of an object. For a static table the cache holds only exceptions, so a miss
// means that the object is presumably at its home partition. Lookup neither blocks nor allocates.
func (c *Cache) Lookup(id object.ID) (catalog.LocationInfo, bool) {
	id = c.directoryID(id)
	known, ok := c.locations.Lookup(id)
	if !ok {
		c.countMiss(id)
	}
	return known, ok
}

// countMiss counts a cache miss. Ids of static tables are not counted, because objects at their home partition need
// not be cached.
func (c *Cache) countMiss(id object.ID) {
	if t := c.Catalog().PlacementDescriptor(id.Table()); !id.Table().HoldsCopies() && (t == nil || !t.Placement.Static) {
		c.misses.Add(1)
	}
}

// Locate returns the locations of objects from the cache, and asks the oracle for those that are not cached. A zero
// location means that the directory has no entry; that result is linearizable.
func (c *Cache) Locate(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	entries, of := c.directoryIDs(ids)
	answers, err := c.locate(ctx, entries)
	return expandResults(answers, of, err)
}

func (c *Cache) locate(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	answers := make([]catalog.LocationInfo, len(ids))
	var missing []object.ID
	var at []int
	for i, id := range ids {
		known, ok := c.locations.Lookup(id)
		if answers[i] = known; !ok {
			c.countMiss(id)
			missing = append(missing, id)
			at = append(at, i)
		}
	}
	asked, err := c.locateBatcher.do(ctx, missing)
	if err != nil {
		return nil, err
	}
	for n, a := range asked {
		answers[at[n]] = catalog.LocationInfo{Location: a.location}
	}
	return answers, nil
}

// Confirm bypasses the cache, reads the locations from the oracle and caches them. The results are linearizable.
func (c *Cache) Confirm(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	ids, of := c.directoryIDs(ids)
	asked, err := c.confirmBatcher.do(ctx, ids)
	if err != nil {
		return nil, err
	}
	answers := make([]catalog.LocationInfo, len(ids))
	for i, a := range asked {
		answers[i] = catalog.LocationInfo{Location: a.location}
	}
	return expandResults(answers, of, nil)
}

// fetchLocations reads locations from the oracle and updates the cache with them.
func (c *Cache) fetchLocations(ctx context.Context, ids []object.ID, confirm bool) ([]locateResult, error) {
	m := locateRequest{confirm: confirm, ids: ids}
	b, err := c.client.call(ctx, methodLocate, m.append(nil))
	if err != nil {
		return nil, err
	}
	a, err := decodeLocateAnswer(b)
	if err != nil {
		return nil, err
	}
	if len(a.locations) != len(ids) {
		return nil, codec.ErrMalformed
	}
	answers := make([]locateResult, len(ids))
	for i, l := range a.locations {
		answers[i] = locateResult{location: l}
		if l.IsZero() {
			c.locations.Forget(ids[i], object.LocationVersion(a.clock))
		} else {
			c.locations.Learn(ids[i], l, false, locationcache.AdmitAlways)
		}
	}
	return answers, nil
}

// Assign assigns locations to ids that have none, and returns the current location of every id. An id that already
// had a location keeps it. Assign fails with 40001 if a table is being changed or does not exist, or if a partition
// no longer accepts the table's objects (catalog.PlacementRules). No id is assigned to such a partition.
func (c *Cache) Assign(ctx context.Context, assignments []catalog.LocationAssignment) ([]object.Location, error) {
	for i := range assignments {
		if p := assignments[i].Partition; c.Catalog().Partition(p) == nil { // the catalog may be stale
			if err := c.RefreshPlaces(ctx); err != nil {
				return nil, err
			}
			if c.Catalog().Partition(p) == nil {
				return nil, errNoPartition(p)
			}
		}
	}
	assignments, of := c.assignmentsOf(assignments)
	asked, err := c.assignBatcher.do(ctx, assignments)
	if err != nil {
		return nil, err
	}
	locations := make([]object.Location, len(asked))
	for i, a := range asked {
		if a.Disallowed {
			return nil, pgerror.New(pgerror.SerializationFailure, "partition %d no longer accepts objects of the table", assignments[i].Partition)
		}
		if a.Location.Partition == 0 {
			return nil, pgerror.New(pgerror.SerializationFailure, "could not assign a location because the table is being changed or was dropped")
		}
		locations[i] = a.Location
	}
	return expandResults(locations, of, nil)
}

// Assigned caches new locations after the oracle has assigned every id to its requested partition, with the given
// location version. The assignments must have been returned by Cache.Entries. If there are more than largeStatement
// of them, they are cached only as far as they fit without evicting other entries.
func (c *Cache) Assigned(assignments []catalog.LocationAssignment, version object.LocationVersion) {
	admission := locationcache.AdmitAlways
	if len(assignments) > largeStatement {
		admission = locationcache.AdmitWithoutEviction
	}
	for i := range assignments {
		a := &assignments[i]
		c.locations.Learn(a.ID, object.Location{Partition: a.Partition, Version: version}, false, admission)
	}
}

// largeStatement is the number of assignments above which a statement is treated as a bulk load.
const largeStatement = 32

func (c *Cache) sendAssignments(ctx context.Context, items []catalog.LocationAssignment) ([]state.AssignResult, error) {
	b, err := c.client.call(ctx, methodAssign, appendAssignRequest(nil, items))
	if err != nil {
		return nil, err
	}
	answers, err := decodeAssigned(b)
	if err != nil {
		return nil, err
	}
	if len(answers) != len(items) {
		return nil, codec.ErrMalformed
	}
	for i, a := range answers {
		if a.Location.Version != 0 {
			c.locations.Learn(items[i].ID, a.Location, false, locationcache.AdmitAlways)
		}
	}
	return answers, nil
}

// Learn caches the redirects that a partition returned for objects that it does not own. The objects may still be
// in transit.
func (c *Cache) Learn(redirects []command.Redirect) {
	c.redirects.Add(int64(len(redirects)))
	for _, r := range redirects {
		if r.Location.Version != 0 {
			c.locations.Learn(c.directoryID(r.ID), r.Location, true, locationcache.AdmitAlways)
		}
	}
}

// applyUpdates applies location updates from the oracle's stream. A moved object of a static table is added to the
// cache, because it is an exception to hash placement. For other tables, only locations that are already cached are
// updated.
func (c *Cache) applyUpdates(updates []state.LocationUpdate) {
	c.updates.Add(int64(len(updates)))
	snap := c.Catalog()
	for _, u := range updates {
		t := snap.PlacementDescriptor(u.ID.Table())
		switch {
		case u.Released:
			c.locations.Forget(u.ID, u.Location.Version)
		case u.PinnedAtHome:
			// Cache the pinned location, because a node that deletes the object must know that it has a directory
			// entry to release.
			c.locations.Learn(u.ID, u.Location, false, locationcache.AdmitAlways)
		case t != nil && t.Placement.Static && snap.Home(t, u.ID).Partition == u.Location.Partition:
			// The object is back at its home, so it need not be cached. If it is cached, update the entry instead of
			// removing it. The entry's version then keeps an older redirect from being cached again.
			c.locations.Learn(u.ID, u.Location, false, locationcache.AdmitNever)
		default:
			admission := locationcache.AdmitNever
			if t != nil && t.Placement.Static {
				admission = locationcache.AdmitAlways
			}
			c.locations.Learn(u.ID, u.Location, false, admission)
		}
	}
}

// CacheStats returns the cache's counters.
func (c *Cache) CacheStats() catalog.CacheStats {
	stats := catalog.CacheStats{Misses: c.misses.Load(), Redirects: c.redirects.Load(), Updates: c.updates.Load()}
	c.locations.AddStats(&stats)
	stats.Lag = max(0, time.Duration(monotonicNow()-c.lastContact.Load()))
	return stats
}

// Moves returns the in-flight and recently finished moves, oldest first.
func (c *Cache) Moves(ctx context.Context) ([]catalog.Move, error) { return c.client.Moves(ctx) }

// History returns the placement history of an object, oldest first: the current placement and up to 16 earlier
// ones. The result is empty if the directory has no entry. An entry without a recorded history yields one placement
// with no timestamp. The read is linearizable.
func (c *Cache) History(ctx context.Context, id object.ID) ([]catalog.PlacementEvent, error) {
	b, err := c.client.call(ctx, methodHistory, []byte(c.directoryID(id)))
	if err != nil {
		return nil, err
	}
	return codec.DecodePlacements(b)
}

// Places returns the current placement for each directory id, which identifies an object or a placement group. The
// placement is zero if the directory has no such entry. The read is linearizable. Pass at most a few thousand ids.
func (c *Cache) Places(ctx context.Context, entries []object.ID) ([]catalog.PlacementEvent, error) {
	if len(entries) == 0 {
		return nil, nil
	}
	b, err := c.client.call(ctx, methodPlaces, wire.AppendStrings(nil, entries))
	if err != nil {
		return nil, err
	}
	places, err := codec.DecodePlacements(b)
	if err == nil && len(places) != len(entries) {
		err = codec.ErrMalformed
	}
	return places, err
}

// subscribe keeps the update stream open, reconnecting with backoff, until the cache is closed.
func (c *Cache) subscribe() {
	var delay backoff.Exponential
	for c.ctx.Err() == nil {
		began := time.Now()
		dial, cancel := context.WithTimeout(c.ctx, attemptTimeout+c.client.networkAllowance())
		conn, err := c.client.subscribe(dial)
		if err == nil {
			err = c.receive(c.ctx, conn, c.cfg.Silence)
		}
		cancel()
		if c.ctx.Err() != nil {
			return
		}
		if errors.Is(err, codec.ErrMalformed) { // the catalog may be too large for the stream
			err = errors.Join(err, c.Refresh(c.ctx))
		}
		if !errors.Is(err, errNotLeader) && c.client.Leader() != "" && time.Since(began) > c.cfg.Silence {
			c.cfg.Logger.Debug("lost connection to oracle update stream", "error", err)
		}
		if time.Since(began) > maxSubscribeBackoff {
			delay.Reset()
		}
		if !backoff.Sleep(c.ctx, delay.Next(subscribeRetry, maxSubscribeBackoff)) {
			return
		}
	}
}
