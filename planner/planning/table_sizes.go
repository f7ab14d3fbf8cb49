package planning

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/statistics"
	"github.com/ssmr/ssmr/planner/status"
)

const (
	// maxSizeAge is the maximum age of the cached table sizes that are used to plan joins.
	maxSizeAge = 30 * time.Second
	// maxEmptySizeAge replaces maxSizeAge for a table that was empty or did not exist when the sizes were fetched.
	maxEmptySizeAge = time.Second
	// sizeFetchTimeout limits how long planning waits for table sizes.
	sizeFetchTimeout = 200 * time.Millisecond
)

// TableSizes holds the table sizes that the partitions last reported.
type TableSizes struct {
	Executor *execute.Executor
	Catalog  txn.Catalog
	Clock    execute.Clock

	mu        sync.Mutex // guards the fields below
	fetchedAt time.Time
	size      map[object.TableID]status.Size
}

// statistics returns the node's statistics for a table, or nil if there are none.
func (k *TableSizes) statistics(ctx context.Context, t *catalog.Table) *statistics.Table {
	rows, known := k.Rows(ctx, t)
	if !known {
		return k.Executor.Statistics().Peek(t)
	}
	return k.Executor.Statistics().Get(t, float64(rows))
}

// Refresh fetches the sizes of all tables from the partitions immediately.
func (k *TableSizes) Refresh(ctx context.Context) error {
	all, err := k.Executor.TableSizes(ctx)
	if err != nil || all == nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fetchedAt = k.Clock.Now()
	k.replace(all, k.Catalog.Catalog())
	return nil
}

// replace stores new sizes. A table whose partition has not responded keeps its old size. The caller must hold mu.
func (k *TableSizes) replace(sizes map[object.TableID]status.Size, snap *catalog.Snapshot) {
	for id, old := range k.size {
		if _, reported := sizes[id]; !reported && snap.Tables.Get(id) != nil {
			sizes[id] = old
		}
	}
	k.size = sizes
}

// SetRowCount updates the cached row count of a table.
func (k *TableSizes) SetRowCount(t object.TableID, rows int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if size, known := k.size[t]; known {
		size.Objects = rows
		k.size[t] = size
	}
}

// Rows returns the approximate number of rows in a table. It reports false if the number is unknown.
func (k *TableSizes) Rows(ctx context.Context, t *catalog.Table) (int64, bool) {
	now := k.Clock.Now()
	k.mu.Lock()
	size, known := k.size[t.ID]
	age := now.Sub(k.fetchedAt)
	ask := age > maxSizeAge || size.Objects == 0 && age > maxEmptySizeAge // the table may have been created or filled since
	if ask {
		k.fetchedAt = now // concurrent callers keep using the old sizes
	}
	k.mu.Unlock()
	if !ask {
		return size.Objects, known
	}
	ctx, stop := context.WithTimeout(ctx, sizeFetchTimeout+3*k.Executor.RoundTrip())
	defer stop()
	all, err := k.Executor.TableSizes(ctx)
	if err != nil || all == nil {
		return size.Objects, known
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.replace(all, k.Catalog.Catalog())
	size, known = all[t.ID]
	return size.Objects, known
}
