//go:build !cgo

package storage

// CachesOnHeap reports whether the block cache and the memtables are on the Go heap. Without cgo, they are.
const CachesOnHeap = true
