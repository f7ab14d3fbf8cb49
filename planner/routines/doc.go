// Package routines groups the packages that run user-defined functions, procedures and triggers. Routines run in a session,
// never in a partition. That session may be a proxy on the node that leads their rows.
//
//	routine     the interfaces between the executor, the session and the languages
//	calls       the session's stack of running functions, procedures, triggers and DO blocks
//	sqlroutine  functions and procedures in SQL
//	plpgsql     the parser and the interpreter of PL/pgSQL, which runs SQL through the session
//
// The binder inlines an SQL function that is one expression, so partitions can evaluate it. It also replaces a stable
// set-returning SQL function in FROM by its query. Any other call is an expr.RoutineCall, which only a node evaluates. If a
// constraint, a generated column or an index has such a call, the node computes the table's new rows and partitions only
// store them. planner/DESIGN.md has the invariants.
package routines
