// Package usage collects a node's per-statement execution statistics, for ssmr.statements and pg_stat_statements.
//
// A session calls [StatementStats.Count] after each successful statement. If the statement is already in the table, Count
// does not allocate and takes only one striped lock.
//
// The table is limited by number of entries and by total text size. When it is full, it evicts the least frequently
// called statements. Recent calls have more weight than old calls.
//
// A [Workload] counts all statements of the node by kind and latency, for metrics.
package usage
