// Package conflicts validates a transaction's read set: it checks whether the data that the transaction read from a
// partition is unchanged.
//
// A point read reports each object's revision, and possibly a checksum of the columns that it used
// (ChecksumUsedColumns). A range read reports a Fingerprint of the objects that it found. A Validator checks
// whether a given state produces the same values:
//
//	conflict, failure, err := v.ValidateRanges(ranges, tables)
//
// RecentChanges can often prove that a range is unchanged without scanning it. The apply goroutine keeps
// RecentChanges and the DepartureTracker up to date.
package conflicts
