// Package columns is an in-memory columnar cache for tables that are scanned repeatedly. It pays off
// because reading an object from the store costs more than most statements spend computing on it.
//
//	scan := cache.Read(id, version, desc, changed) // if nil, read from the store instead
//	for {
//		chunk, next := scan.At(start) // if nil or incomplete, build the chunk from the reader's snapshot
//		cached := scan.Add(built)
//	}
//
// The cache adds no cost to writes. A table's contents are identified by its version, the index of the last log
// entry that changed it. The cached chunks belong to one version. When a reader sees a later version, the cache
// asks which objects have changed since, and marks them in their chunks. The scan looks them up in its snapshot and
// patches the chunk. That needs the chunk's keys, which are cached only once the table has been written.
//
// A chunk's marks cover all changes since it was built. A scan of any version from then on can therefore patch it.
package columns
