// Package optimize decides how a query is answered: it makes the stages of a
// planner/plan from a planner/logical tree.
//
// WHERE is taken apart into conditions on the primary key, which become
// plan.Access, and the rest, which partitions filter by. The select list,
// aggregates that can be merged, DISTINCT, first rows of an ORDER BY and LIMIT go
// into the program of the scan; HAVING, sorting and what needs all rows stay at
// the coordinator.
//
// The tables of a join are put in the cheapest order (search.go), by what planner/statistics says of the
// rows that conditions leave (estimate.go, share.go).
//
// A join looks up the rows that few others ask for (lookup.go), merges large tables that are joined by their primary keys
// (merge.go), and else keeps one side in a hash table; where that has few keys, partitions leave out rows of the other side
// by a Bloom filter, and so they do for a small left side of an outer join (keyfilter.go).
//
// Of a join that is ordered by columns of one table and has a LIMIT, first rows of that table are joined alone, if these
// are enough (first.go).
//
// A join locks the rows that it gives, not all that it reads (lock.go).
//
// Queries within expressions that know the row become joins, where they ask one table by equalities (perrow.go). Of
// those that ask for min or max, one row is read for each where a key has that order (group_ends.go).
//
// Tables that share their groups are joined by the partitions as well (colocated.go). Such a query has
// two plans, and the second one reads them one by one.
package optimize
