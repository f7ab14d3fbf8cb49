// Package logical defines logical query plans, which describe the meaning of a query but not how to execute it.
// planner/semantics/bind resolves names and types to produce a Select, and planner/plans/optimize turns the Select into the stages
// of planner/plans/plan.
//
// Each column of a relation has a ColumnID that is unique within the statement. An expression refers to a column
// with an expr.Column whose Index is that id. Columns get positions in rows only in the physical plan.
//
// Grouped queries are the exception. The clauses that are evaluated after grouping (Output, Having, On and Order)
// refer by position to a row of the GROUP BY values followed by the aggregates.
package logical
