// Package locationcache is a bounded in-memory map from object id to location. oracle.Cache keeps one on each node,
// and fills it from the oracle's answers, the update stream and the partitions' redirects.
//
// These sources can arrive in any order, so the cache keeps the location with the highest version. A cached location
// can still be stale. That is safe, because a partition rejects commands for objects that it does not own.
//
// A Cache is safe for concurrent use.
package locationcache
