package registry

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	// maxCacheEntries limits the number of cached placements per plugin; a full cache is cleared. Objects whose
	// cache key is longer than maxCacheKeyBytes are not cached.
	maxCacheEntries  = 8192
	maxCacheKeyBytes = 200
)

// placementCache caches the placements of a plugin that implements placement.Objectwise. Its entries are valid for
// one cacheEpoch only.
type placementCache struct {
	mu      sync.RWMutex // guards the fields below
	epoch   cacheEpoch
	entries map[string]cachedPlacement // by cache key (see buildCacheKeys)
}

// cacheEpoch identifies the inputs that all cached placements depend on: the plugin process, the catalog version
// and the partition statistics.
type cacheEpoch struct {
	process host.ProcessID
	catalog uint64
	load    *placement.Partition // identifies the immutable slice from Dependencies.PartitionStats
}

type cachedPlacement struct {
	placement.Placement
	version string
}

// lookup fills answers with the cached placements and returns the indexes of the cache misses.
func (m *placementCache) lookup(b cacheEpoch, keys *cacheKeys, answers []placement.Placement) (version string, missing []int) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for i := range answers {
		a, ok := m.entries[string(keys.at(i))]
		if !ok || m.epoch != b {
			missing = append(missing, i)
			continue
		}
		answers[i], version = a.Placement, a.version
	}
	return version, missing
}

// store caches answers[n] as the placement of the object at index at[n].
func (m *placementCache) store(b cacheEpoch, keys *cacheKeys, at []int, answers []placement.Placement, version string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.entries == nil || m.epoch != b || len(m.entries)+len(at) > maxCacheEntries {
		m.epoch, m.entries = b, make(map[string]cachedPlacement)
	}
	for n, i := range at {
		if key := keys.at(i); len(key) <= maxCacheKeyBytes && n < len(answers) && len(m.entries) < maxCacheEntries {
			m.entries[string(key)] = cachedPlacement{answers[n], version}
		}
	}
}

// cacheKeys holds the cache keys of a request's objects, concatenated in one buffer.
type cacheKeys struct {
	text []byte
	ends []int
}

func (k *cacheKeys) at(i int) []byte {
	if i == 0 {
		return k.text[:k.ends[0]]
	}
	return k.text[k.ends[i-1]:k.ends[i]]
}

// buildCacheKeys builds a key for each row from the table's ID and version, the hint, the row's home partition and
// its values in the given columns.
func buildCacheKeys(r *routing.PlacementRequest, columns []int) *cacheKeys {
	k := &cacheKeys{ends: make([]int, len(r.Rows))}
	format := &datum.Format{Labels: r.Labels}
	var text []byte
	for i, row := range r.Rows {
		k.text = binary.AppendUvarint(k.text, uint64(r.Table.ID))
		k.text = binary.AppendUvarint(k.text, uint64(r.Table.Version))
		k.text = binary.AppendUvarint(k.text, uint64(len(r.Hint)))
		k.text = append(k.text, r.Hint...)
		k.text = binary.AppendUvarint(k.text, uint64(r.Homes[i]))
		for _, c := range columns {
			if c >= len(row) || row[c].IsNull() {
				k.text = binary.AppendUvarint(k.text, 0)
				continue
			}
			if typ := r.Table.Columns[c].Type; sqlfn.TextSize(row[c], typ) > 8*maxCacheKeyBytes {
				text = append(text[:0], make([]byte, maxCacheKeyBytes)...) // makes the key too long to be cached
			} else {
				text = datum.AppendText(text[:0], row[c], typ, format)
			}
			k.text = binary.AppendUvarint(k.text, uint64(len(text))+1)
			k.text = append(k.text, text...)
		}
		k.ends[i] = len(k.text)
	}
	return k
}

// callPluginCached serves placements from the cache and calls the plugin only for the misses. On error it may still
// return placements for a prefix of the rows.
func (c *placementRun) callPluginCached(ctx context.Context, p *managedPlugin, about *pluginRequest) ([]placement.Placement, error) {
	b := cacheEpoch{process: about.Process, catalog: c.view.snap.Version, load: c.view.load}
	keys := buildCacheKeys(c.request, about.Columns)
	all := make([]placement.Placement, len(c.request.Rows))
	version, missing := p.cache.lookup(b, keys, all)
	c.version = version
	if len(missing) == 0 {
		return all, nil
	}
	answers, err := c.callPlugin(ctx, p, about, missing)
	for n, a := range answers {
		all[missing[n]] = a
	}
	p.cache.store(b, keys, missing, answers, c.version)
	if err != nil {
		return all[:missing[len(answers)]], err
	}
	return all, nil
}
