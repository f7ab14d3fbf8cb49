// Package finish changes a plan whose stages are complete. optimize.Builder calls its steps in this order:
//
//  1. UseTableOrder makes scans return their first rows in primary key order, if the order is visible in the result and the query
//     requests none.
//  2. LockOnDemand lets a locking subquery lock only the rows that are read from it.
//  3. BatchScans lets the scans of correlated subqueries read the rows of many outer rows at once.
package finish
