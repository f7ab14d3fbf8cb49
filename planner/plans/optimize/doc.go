// Package optimize is the query optimizer. It turns a planner/plans/logical tree into the stages of a planner/plans/plan.
//
// The binder uses one Planner per statement. While binding, it allocates column ids (NewColumnIDs), outer
// parameters (NewOuterParam) and subquery numbers (AddSubquery). Once all types are known it calls Query for each
// query, then Finish, and finally NumberOuterParams.
//
// Conditions and index predicates are first brought into one normal form (normalize.go, comparison.go). Key spans
// (key_access.go), selectivity and the proof that a partial index has all matching rows (implication.go) use only that form.
//
// For a single table, WHERE is split into conditions on the primary key, which become a plan.Access, and a filter
// that the partitions evaluate. The select list, mergeable aggregates, DISTINCT, top-N sorts and LIMIT are pushed
// down into the scan. HAVING, full sorts and other work that needs all rows run on the coordinator. If several
// indexes apply, the statistics decide between them (access_estimate.go).
//
// A subquery, view or set operation in FROM that cannot be merged into the enclosing query is narrowed to the rows
// and columns that the enclosing query needs. It receives conditions (query_pushdown.go) and a limit
// (limit_pushdown.go), and loses its unused columns. If nothing uses the columns of a left join, it is removed if it joins
// on a unique key, and becomes an anti-join if the query discards its matches (unused_columns.go).
//
// If the best plan depends on parameter values, as with "$1 IS NULL OR code = $1", the optimizer records the deciding
// conditions in Planner.Assumptions. The caller then plans the statement again with Planner.Values (assumption.go).
//
// A condition that is the same for all rows is evaluated before any of them is read (one_time_filter.go). A join is
// skipped if an input that it needs is known to be empty, for example because its conditions contradict each other (empty.go).
//
// The terms of a row security policy that partitions cannot evaluate form a security barrier around their table
// (row_security.go). Only conditions that can reveal nothing are pushed into it (barrier.go), and its rows are locked above it
// (lock_revision.go).
//
// A comparison of the USING column of a full join with constants restricts both sides of the join (full_join.go).
//
// Two steps change the finished plan. UseTableOrder makes scans return their first rows in primary key order, if the order is
// visible in the result and the query requests none (table_order.go). BatchScans lets the scans of correlated subqueries
// read the rows of many outer rows at once (scan_batch.go).
//
// Joins are planned as follows:
//
//   - The join order is chosen by cost (join_search.go), using row estimates from planner/plans/statistics (estimate.go,
//     selectivity.go).
//   - If one side has few rows, a lookup join fetches the matching rows by key (lookup_join.go). Large tables
//     joined on their primary keys use a merge join (merge_join.go). Other joins use a hash table.
//   - A join key that contains a subquery is computed below the join (subquery_key.go).
//   - Any other join condition can become parameters of the inner side, which may be a table, a join or a subquery
//     (parameterized_join.go). This is chosen by estimating the cost of a trial plan (stage_cost.go). Trials share
//     their estimates and their choices of indexes (memo.go).
//   - If the hashed side has few keys, the partitions prune the other side with a Bloom filter. A small left side
//     of an outer join prunes the right side in the same way (bloom_filter.go).
//   - A locking join locks the rows that it returns, not every row that it reads (lock.go).
//   - A correlated subquery that reads one table through equalities becomes a join (decorrelate.go). For min and
//     max, one row per outer row is read if a key provides the order (minmax_join.go).
//   - System catalogs are read through their access paths (catalog_scan.go). A computed relation that is searched for
//     each outer row is hashed once (computed_lookup.go).
//   - A table inherits the placement group of another table if the join matches only rows of the same one
//     (joined_group.go). A tenant's query therefore stays in one partition in any join order.
//   - Tables that share placement groups are joined inside the partitions (colocated.go), unless the ordinary plan reads
//     far fewer rows (colocated_cost.go). That plan also serves as the fallback of a pushed-down join.
//
// Order is a property of a plan:
//
//   - A query with a LIMIT passes a row goal and a desired order down to one table, through joins, grouping, DISTINCT,
//     windows and subqueries. If that is cheaper, the table is fetched in growing batches and joined first (row_goal.go,
//     window_goal.go, single_row.go). The branches of a UNION ALL are read in the same way and merged (merged_union.go).
//   - A scan gets its order from the primary key or from a local index, whose keys the primary key extends
//     (index_order.go).
//   - Each stage reports the order that it provides, with constants and functional dependencies (ordering.go). Sorts,
//     grouping and DISTINCT work on one run of presorted rows at a time, and a sort that has nothing to do is omitted.
package optimize
