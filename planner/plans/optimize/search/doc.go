// Package search builds the stages of a query, and chooses among the alternatives by cost.
//
// For a single table, the select list, mergeable aggregates, DISTINCT, top-N sorts and LIMIT are pushed down into the scan. HAVING,
// full sorts and other work that needs all rows run on the coordinator (pipeline.go).
//
// # Joins
//
//   - The join order is chosen by cost (join_search.go, join_estimate.go).
//   - If one side has few rows, a lookup join fetches the matching rows by key (lookup_join.go). Large tables
//     joined on their primary keys use a merge join (merge_join.go). Other joins use a hash table.
//   - A join key that contains a subquery is computed below the join (subquery_key.go).
//   - Any other join condition can become parameters of the inner side, which may be a table, a join or a subquery
//     (parameterized_join.go). This is chosen by estimating the cost of a trial plan (stage_cost.go).
//   - If the hashed side has few keys, the partitions prune the other side with a Bloom filter. A small left side
//     of an outer join prunes the right side in the same way (bloom_filter.go).
//   - A join is skipped if an input that it needs is known to be empty (empty.go).
//   - A locking join locks the rows that it returns, not every row that it reads (lock.go). The rows behind a security
//     barrier are locked above it (lock_revision.go).
//   - For a decorrelated min or max, one row per outer row is read if a key provides the order (minmax_join.go).
//   - System catalogs are read through their access paths (catalog_scan.go). A computed relation that is searched for
//     each outer row is hashed once (computed_lookup.go).
//   - A table inherits the placement group of another table if the join matches only rows of the same one
//     (joined_group.go). A tenant's query therefore stays in one partition in any join order.
//   - Tables that share placement groups are joined inside the partitions (colocated.go), unless the ordinary plan reads
//     far fewer rows (colocated_cost.go). That plan also serves as the fallback of a pushed-down join.
//
// # Order
//
//   - A query with a LIMIT passes a row goal and a desired order down to one table, through joins, grouping, DISTINCT,
//     windows and subqueries. If that is cheaper, the table is fetched in growing batches and joined first (row_goal.go,
//     window_goal.go, single_row.go). The branches of a UNION ALL are read in the same way and merged (merged_union.go).
//   - Each stage reports the order that it provides, with constants and functional dependencies (ordering.go). Sorts,
//     grouping and DISTINCT work on one run of presorted rows at a time, and a sort that has nothing to do is omitted.
package search
