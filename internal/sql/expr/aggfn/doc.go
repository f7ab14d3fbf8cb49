// Package aggfn implements the aggregate functions. Aggregates and OrderedSets define them, and an Accumulator computes
// one aggregate over one GROUP BY group. Package expr resolves calls, handles DISTINCT, ORDER BY and FILTER, and
// computes the ordered-set aggregates. Use expr.Aggregate.New to create an accumulator.
package aggfn
