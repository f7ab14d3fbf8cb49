// Package statistics estimates the distribution of the values in a table's columns from a sample of its rows. For
// each column it computes the number of distinct values, the most common values and a histogram of the rest. The
// optimizer uses the statistics to plan joins, and pg_stats displays them. They affect only the speed of a query,
// never its result.
//
// A sample is uniform over rows, however the table is placed.
package statistics
