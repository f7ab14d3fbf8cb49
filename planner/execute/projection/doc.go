// Package projection builds the projections that the executor pushes down for its own reads, and decodes the rows that
// partitions return.
package projection
