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
	// sizePausePerTable raises both ages in a large catalog. A fetch lists all tables, at about a fiftieth of this time for each.
	sizePausePerTable = 25 * time.Microsecond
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
	version   uint64 // of the statistics, before the sizes were fetched
	size      map[object.TableID]status.Size
}

// statistics returns the statistics of a table, or nil if there are none.
func (k *TableSizes) statistics(ctx context.Context, t *catalog.Table) *statistics.Table {
	rows, known := k.Rows(ctx, t)
	if !known {
		return k.Executor.Statistics().Peek(t)
	}
	return k.Executor.Statistics().Get(t, float64(rows))
}

// Refresh fetches the sizes of all tables from the partitions immediately.
func (k *TableSizes) Refresh(ctx context.Context) error {
	version := k.Executor.Statistics().Version()
	all, err := k.Executor.TableSizes(ctx)
	if err != nil || all == nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fetchedAt = k.Clock.Now()
	k.replace(all, version)
	return nil
}

// replace stores new sizes. A table whose partition has not responded keeps its old size. The caller must hold mu.
func (k *TableSizes) replace(sizes map[object.TableID]status.Size, version uint64) {
	snap := k.Catalog.Catalog()
	for id, old := range k.size {
		if _, reported := sizes[id]; !reported && snap.Tables.Get(id) != nil {
			sizes[id] = old
		}
	}
	k.size, k.version = sizes, version
}

// Rows returns the approximate number of rows in a table. It reports false if the number is unknown.
func (k *TableSizes) Rows(ctx context.Context, t *catalog.Table) (int64, bool) {
	now := k.Clock.Now()
	k.mu.Lock()
	size, known := k.size[t.ID]
	if rows, counted := k.Executor.Statistics().CountedSince(k.version, t); counted {
		size.Objects, known = rows, true
	}
	age := now.Sub(k.fetchedAt)
	pause := time.Duration(len(k.size)) * sizePausePerTable
	ask := age > max(maxSizeAge, pause) || size.Objects == 0 && age > max(maxEmptySizeAge, pause) // the table may have been created or filled since
	if ask {
		k.fetchedAt = now // concurrent callers keep using the old sizes
	}
	k.mu.Unlock()
	if !ask {
		return size.Objects, known
	}
	ctx, stop := context.WithTimeout(ctx, sizeFetchTimeout+3*k.Executor.RoundTrip())
	defer stop()
	version := k.Executor.Statistics().Version()
	all, err := k.Executor.TableSizes(ctx)
	if err != nil || all == nil {
		return size.Objects, known
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.replace(all, version)
	size, known = all[t.ID]
	return size.Objects, known
}
