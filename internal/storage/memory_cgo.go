//go:build cgo

package storage

// CachesOnHeap reports whether the block cache and the memtables are on the Go heap. With cgo, Pebble uses malloc.
const CachesOnHeap = false
