// Package bind performs the semantic analysis of expressions and queries. It resolves their names with package resolve, infers their
// types, and produces a logical.Select. Packages dml and define use a Binder for the statements that contain them.
//
// # Parts
//
// A Binder connects the following types. Each owns its state, and its fields show which of the others it uses. They call each
// other recursively, as the grammar of SQL does.
//
//	ColumnBinder       column references, including those to outer queries
//	ExprBinder         expressions, parameters and literals
//	SubqueryBinder     subqueries in expressions
//	QueryBinder        the clauses of a query
//	CTEBinder          WITH; it passes a statement that changes rows to Changes
//	ViewBinder         SQL text that is stored in the catalog
//	RowSecurityBinder  row security policies
//
// # User-defined functions
//
// A call is resolved among the built-in functions and the routines of the search path together (routine_match.go). It
// becomes an expr.RoutineCall, unless the function is an SQL expression that can be inlined (routine_inline.go).
// Partitions never evaluate a RoutineCall. If a call is not volatile and has the same arguments for all rows, it becomes
// a lazy parameter, so it can supply a key. Any other call keeps its expression on the coordinator.
//
// The catalog stores calls by OID and never stores an inlined body, so CREATE OR REPLACE FUNCTION does not have to change
// any table. The price is that the coordinator computes every new row of a table whose constraints or generated columns
// call a function (routine_stored.go).
//
// Binding uses no state other than its arguments and may run on any goroutine.
package bind
