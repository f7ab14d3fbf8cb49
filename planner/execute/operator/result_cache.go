package operator

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// resultCache memoizes the results of a deterministic correlated subquery or LATERAL item by its arguments, since many outer rows
// often share few distinct values. A result is a list of values. The zero value is an empty cache.
type resultCache struct {
	memory  Memory
	results map[string][]datum.Datum // keyed by the arguments, encoded as a tuple
	key     []byte                   // key of the last lookup; empty if it must not be cached
	lookups int
	hits    int
}

// After cacheTrialLookups lookups, the cache turns itself off if its hit rate is below 1/maxLookupsPerHit.
const (
	cacheTrialLookups = 1024
	maxLookupsPerHit  = 16
	cacheEntryBytes   = 96 // approximate size of an entry, excluding key and value
)

// maxCacheKeyBytes limits the size of cacheable arguments, because each subquery's key buffer is not charged to any
// memory account.
const maxCacheKeyBytes = 4 << 10

// find returns the cached result for args. Arguments are compared by their encoding, because equal values such as
// 1.0 and 1 may produce different results.
func (a *resultCache) find(args []datum.Datum) ([]datum.Datum, bool) {
	if a.key = a.key[:0]; a.lookups >= cacheTrialLookups && a.hits < a.lookups/maxLookupsPerHit {
		a.release()
		return nil, false
	}
	size := int64(0)
	for i := range args {
		size += args[i].MinOutputBytes()
	}
	if size > maxCacheKeyBytes {
		return nil, false
	}
	a.key = datum.AppendTuple(a.key, args)
	a.lookups++
	value, known := a.results[string(a.key)]
	if known {
		rule.CacheResult.Record()
		a.hits++
	}
	return value, known
}

// wantsResult reports whether the last call of find has left a key for add.
func (a *resultCache) wantsResult() bool { return len(a.key) > 0 }

// add caches a copy of values under the key from the last call of find. If the entry does not fit, add empties the cache
// instead.
func (a *resultCache) add(r *Runtime, values ...datum.Datum) {
	if !a.wantsResult() {
		return
	}
	if a.results == nil {
		a.results, a.memory = map[string][]datum.Datum{}, r.Memory("The subquery")
	}
	size := int64(len(a.key)) + RowBytes(values) + cacheEntryBytes
	if a.memory.used+size > a.memory.limit || !a.memory.held.TrySpillable(size) {
		a.memory.Release()
		clear(a.results)
		return
	}
	a.memory.count(size)
	own := make([]datum.Datum, len(values))
	for i := range values {
		var err error
		if own[i], err = values[i].Clone(r.Env); err != nil {
			return
		}
	}
	a.results[string(a.key)] = own
}

// release empties the cache.
func (a *resultCache) release() {
	if a.results != nil {
		a.memory.Release()
		a.results = nil
	}
}
