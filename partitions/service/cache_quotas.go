package service

import (
	"cmp"
	"maps"
	"slices"
)

// minCacheDemand is the demand of an empty or small partition.
const minCacheDemand = 64 << 10

// divideCaches gives each replica its quota of the node's caches. It takes and returns the replicas' demands.
func (s *Service) divideCaches(previous map[*replica]int) map[*replica]int {
	if s.cfg.ObjectCacheBytes == 0 && s.cfg.ColumnCacheBytes == 0 {
		return nil
	}
	replicas := s.localReplicas()
	demands := make(map[*replica]int, len(replicas))
	for _, r := range replicas {
		demands[r] = steadyDemand(previous[r], r.machine.CacheDemand())
	}
	if !maps.Equal(demands, previous) {
		objects, columns := fairQuotas(s.cfg.ObjectCacheBytes, demands), fairQuotas(s.cfg.ColumnCacheBytes, demands)
		for _, r := range replicas {
			r.machine.ResizeCaches(objects[r], columns[r])
		}
	}
	return demands
}

// steadyDemand rounds a demand up, and keeps the previous result if that is close. Quotas must change rarely, because a
// full cache loses its contents when it shrinks.
func steadyDemand(previous, demand int) int {
	if previous/4 < demand && demand <= previous {
		return previous
	}
	rounded := minCacheDemand
	for rounded < demand {
		rounded *= 2
	}
	return rounded
}

// fairQuotas divides total by max-min fairness: small demands are met, and the larger ones get equal quotas. If all
// demands are met, the rest is divided evenly.
func fairQuotas[K comparable](total int, demands map[K]int) map[K]int {
	quotas := make(map[K]int, len(demands))
	for i, k := range slices.SortedFunc(maps.Keys(demands), func(a, b K) int { return cmp.Compare(demands[a], demands[b]) }) {
		quotas[k] = min(demands[k], total/(len(demands)-i))
		total -= quotas[k]
	}
	for k := range quotas {
		quotas[k] += total / len(quotas)
	}
	return quotas
}
