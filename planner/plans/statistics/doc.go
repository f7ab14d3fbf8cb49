// Package statistics estimates the distribution of the values in a table's columns from a sample of its rows. For
// each column it computes the number of distinct values, the most common values and a histogram of the rest. The
// optimizer uses the statistics to choose joins and indexes, and pg_stats displays them. They affect only the speed of a
// query, never its result. A sample is uniform over rows, however the table is placed.
//
// # Distribution
//
// Every node has a [Cache] with the statistics of all tables, so planning never waits for another node. They need no
// consensus: the node that takes a sample sends the result to all others, and the latest [Table.Taken] wins. A node that was
// absent finds what it has missed by comparing checksums with its peers, at startup and periodically. The catalog and the Raft
// logs are not involved.
//
// A node saves each table's statistics in a file, unless the table requires a region. Such statistics stay in memory, and a
// restarted node fetches them from its peers.
//
// # Renewal
//
// Each node counts the rows that it has changed. The job in package jobs asks [Cache.Due] for the tables with enough changes in
// total. A restart loses a node's counts. Independently, [Cache.Get] samples a large table at once if the optimizer finds its
// statistics missing, or finds that its size has changed.
package statistics
