// Package access chooses how to find the rows of one table. The executor also calls it, for the searches of referential actions.
//
// Choose splits a condition into key ranges, which become a plan.Access, and a filter that the partitions evaluate. If several
// indexes apply, the statistics decide between them (access_estimate.go).
//
// A scan gets its order from the primary key (key_order.go) or from a local index, whose keys the primary key extends
// (index_order.go).
package access
