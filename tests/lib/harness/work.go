package harness

// ExceedsPostgres reports whether ssmr has read far more rows for a statement than PostgreSQL has on the same data.
func ExceedsPostgres(ours, theirs int) bool { return ours > 10*theirs+100 }

// ExceedsUnplaced reports whether a statement that must ask the given number of partitions has read far more rows than it
// did before its tables were placed.
func ExceedsUnplaced(placed, unplaced, partitions int) bool {
	return placed > 3*unplaced+100*partitions
}
