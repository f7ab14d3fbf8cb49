package planning

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

const (
	// maxSizeAge is the maximum age of the cached table sizes that are used to plan joins.
	maxSizeAge = 30 * time.Second
	// maxEmptySizeAge replaces maxSizeAge for a table that was empty or did not exist when the sizes were fetched.
	maxEmptySizeAge = time.Second
	// maxFetchedTogether is the size of the largest catalog or schema whose tables are all fetched when one is needed. That saves a
	// join a round trip for each table.
	maxFetchedTogether = 1000
	// sizeFetchTimeout limits how long planning waits for table sizes.
	sizeFetchTimeout = 200 * time.Millisecond
)

// TableSizes holds the table sizes that the partitions last reported.
type TableSizes struct {
	Executor *execute.Executor
	Catalog  txn.Catalog
	Clock    execute.Clock

	mu    sync.Mutex // guards the fields below
	sizes map[object.TableID]cachedSize
	// fetchedAllAt is the time of the last request for all tables. It also covers the tables that did not exist then.
	fetchedAllAt time.Time
}

// cachedSize is the result of the requests for one table's size.
type cachedSize struct {
	rows      int64
	known     bool
	version   uint64    // of the statistics, before rows was fetched
	fetchedAt time.Time // of the last request, even if it failed
}

// statistics returns the statistics of a table, or nil if there are none.
func (k *TableSizes) statistics(ctx context.Context, t *catalog.Table) *statistics.Table {
	rows, known := k.Rows(ctx, t)
	if !known {
		return k.Executor.Statistics().Peek(t)
	}
	return k.Executor.Statistics().Get(t, float64(rows))
}

// Refresh fetches the sizes of tables from the partitions immediately.
func (k *TableSizes) Refresh(ctx context.Context, tables []*catalog.Table) error {
	if fetchesAll(k.Catalog.Catalog()) {
		tables = nil
	}
	k.mu.Lock()
	k.noteRequest(tables, k.Clock.Now())
	k.mu.Unlock()
	return k.fetch(ctx, tables)
}

// noteRequest records that tables are being fetched, so that concurrent callers keep using the old sizes. An empty list stands
// for all tables. The caller must hold mu.
func (k *TableSizes) noteRequest(tables []*catalog.Table, now time.Time) {
	if k.sizes == nil {
		k.sizes = make(map[object.TableID]cachedSize)
	}
	if len(tables) == 0 {
		k.fetchedAllAt = now
	}
	for _, t := range tables {
		size := k.sizes[t.ID]
		size.fetchedAt = now
		k.sizes[t.ID] = size
	}
}

// fetch must follow noteRequest. A table whose partition does not respond keeps its old size.
func (k *TableSizes) fetch(ctx context.Context, tables []*catalog.Table) error {
	version := k.Executor.Statistics().Version()
	reported, err := k.Executor.TableSizes(ctx, status.TableIDs(tables)...)
	if err != nil {
		return err
	}
	snap := k.Catalog.Catalog()
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, size := range reported {
		if snap.Tables.Get(id) != nil {
			k.sizes[id] = cachedSize{rows: size.Objects, known: true, version: version, fetchedAt: k.sizes[id].fetchedAt}
		}
	}
	if len(k.sizes) > 2*snap.Tables.Len()+maxFetchedTogether {
		maps.DeleteFunc(k.sizes, func(id object.TableID, _ cachedSize) bool { return snap.Tables.Get(id) == nil })
	}
	return nil
}

// fetchesAll reports whether the catalog is so small that each request covers all tables.
func fetchesAll(snap *catalog.Snapshot) bool { return snap.Tables.Len() <= maxFetchedTogether }

// fetchedWith returns the tables to fetch when the size of t is needed, or nil for all tables.
func (k *TableSizes) fetchedWith(t *catalog.Table) []*catalog.Table {
	snap := k.Catalog.Catalog()
	if fetchesAll(snap) {
		return nil
	}
	var tables []*catalog.Table
	if snap.CountTablesIn(t.Schema) <= maxFetchedTogether {
		tables = snap.StoredTablesIn(t.Schema)
	}
	if !slices.ContainsFunc(tables, func(other *catalog.Table) bool { return other.ID == t.ID }) {
		tables = append(tables, t)
	}
	return tables
}

// lookUp returns the cached size of a table, and reports whether it is too old. The caller must hold mu.
func (k *TableSizes) lookUp(t *catalog.Table, now time.Time) (size cachedSize, stale bool) {
	size = k.sizes[t.ID]
	if rows, counted := k.Executor.Statistics().CountedSince(size.version, t); counted {
		size.rows, size.known = rows, true
	}
	age := min(now.Sub(size.fetchedAt), now.Sub(k.fetchedAllAt))
	return size, age > maxSizeAge || size.rows == 0 && age > maxEmptySizeAge // the table may have been created or filled since
}

// Rows returns the approximate number of rows in a table. It reports false if the number is unknown.
func (k *TableSizes) Rows(ctx context.Context, t *catalog.Table) (int64, bool) {
	now := k.Clock.Now()
	var tables []*catalog.Table
	k.mu.Lock()
	size, stale := k.lookUp(t, now)
	if stale {
		tables = k.fetchedWith(t)
		k.noteRequest(tables, now)
	}
	k.mu.Unlock()
	if !stale {
		return size.rows, size.known
	}
	ctx, stop := context.WithTimeout(ctx, sizeFetchTimeout+3*k.Executor.RoundTrip())
	defer stop()
	_ = k.fetch(ctx, tables) // after a failure, the old size is the best estimate
	k.mu.Lock()
	defer k.mu.Unlock()
	size, _ = k.lookUp(t, now)
	return size.rows, size.known
}
