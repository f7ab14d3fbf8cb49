package operator

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plan"
)

// subqueryCache memoizes the results of a correlated subquery by its arguments, since many outer rows often share
// few distinct values. The zero value is an empty cache.
type subqueryCache struct {
	memory  Memory
	results map[string]datum.Datum // keyed by the arguments, encoded as a tuple
	key     []byte                 // key of the last lookup; empty if it must not be cached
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
func (a *subqueryCache) find(s *plan.Subquery, args []datum.Datum) (datum.Datum, bool) {
	if a.key = a.key[:0]; !s.Deterministic || a.lookups >= cacheTrialLookups && a.hits < a.lookups/maxLookupsPerHit {
		if a.results != nil {
			a.memory.Release()
			a.results = nil
		}
		return datum.Datum{}, false
	}
	size := int64(0)
	for i := range args {
		size += args[i].MinOutputBytes()
	}
	if size > maxCacheKeyBytes {
		return datum.Datum{}, false
	}
	a.key = datum.AppendTuple(a.key, args)
	a.lookups++
	value, known := a.results[string(a.key)]
	if known {
		a.hits++
	}
	return value, known
}

// add caches value under the key from the last call of find. If the entry does not fit, add empties the cache
// instead.
func (a *subqueryCache) add(r *Runtime, value datum.Datum) {
	if len(a.key) == 0 {
		return
	}
	if a.results == nil {
		a.results, a.memory = map[string]datum.Datum{}, r.Memory("The subquery")
	}
	size := int64(len(a.key)) + value.MemoryBytes() + cacheEntryBytes
	if a.memory.used+size > a.memory.limit || !a.memory.held.TrySpillable(size) {
		a.memory.Release()
		clear(a.results)
		return
	}
	a.memory.count(size)
	if own, err := value.Clone(r.Env); err == nil {
		a.results[string(a.key)] = own
	}
}
