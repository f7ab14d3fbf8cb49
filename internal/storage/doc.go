// Package storage is a node's on-disk key-value store. It is the only importer of Pebble, and hides Pebble from its
// callers.
//
// A node has two stores. The state store holds the state machines of all Raft groups, and the log store holds their
// Raft logs. A Store is divided into Spaces, one for each Raft group. A state machine receives a Space and sees
// only its own keys.
//
//	store, err := storage.Open(dir, storage.Options{Logger: logger})
//	space, err := store.Space(group)
//	b := space.NewBatch()
//	defer b.Close()
//	b.Set(key, value)              // immediately visible to b.Get and b.NewIterator
//	err = b.Commit(storage.NoSync) // atomically visible to all other readers
//
// Splits: each state machine of a Raft group has a part of its Space (Space.Part). A part's key prefix does not depend
// on the Raft group that owns it, so Batch.CommitSplit moves parts to another Space without copying a key. Every
// key range has one owner, and replacing or clearing a Space deletes only the ranges that it owns (layout.go).
//
// Durability: Commit(Sync) returns when the batch is on disk. After Commit(NoSync), a later Sync, Flush or Close
// makes the batch durable. After a crash, a space always contains a prefix of its commits.
//
// Write buffering: recent NoSync commits are buffered in memory, deduplicated by key, and passed to Pebble in key
// order (write_buffer.go). This makes applying an update to one of 100,000 objects 25% cheaper
// (BenchmarkApplyUpdate in partitions/state). Keys that fill an empty range in ascending order can be written
// directly to table files; see Ingestion.
//
// Failures: a disk error in the write-ahead log is not recoverable, because data whose fsync failed may be lost
// even though it is still readable. The Store is then marked as failed. The Failed channel is closed, and every
// further operation returns Err. A goroutine that is inside an operation may be terminated by runtime.Goexit, which
// runs its deferred functions, or may block forever. The process must be restarted. No write that Commit(Sync)
// confirmed is lost. A disk that hangs does not fail the store: operations wait, and DiskWait reports for how long.
//
// Damage: Open checks the manifest and the write-ahead logs, and every read checks the checksums of table blocks.
// Damage is reported by an error that matches ErrCorrupt, and is a *DamageError if the file is known. Damage that
// is found after Open fails the store. Salvage copies the keys of a damaged store that can still be read.
//
// Disk space: Pebble keeps up to MemTables+1 obsolete write-ahead logs for reuse. They and the table files hold deleted
// data for an unlimited time, unless Purge is called.
//
// Compaction: a state store splits its table files at key prefix boundaries (file_splitter.go). Appending to
// several SQL tables therefore does not cause the data between their ends to be rewritten.
//
// Tombstones: an iterator that passes many tombstones in a row reports their key range, and later iterators seek over
// it (empty_ranges.go). Reading the head of a queue therefore does not get slower as entries are deleted. Every write
// must reach Pebble through Store.apply or Store.ingest, which keep these ranges correct.
//
// Cancellation: one iterator step may skip any number of tombstones. Callers that must respond to cancellation
// should read through a MeteredReader.
//
// Memory: the block cache and the memtables together use CacheBytes plus twice MemTableBytes. With cgo, this memory
// is outside the Go heap and does not count toward GOMEMLIMIT. The write buffer of each Raft group is on the Go
// heap, and uses about a quarter of MemTableBytes plus the size of one or two commits.
package storage
