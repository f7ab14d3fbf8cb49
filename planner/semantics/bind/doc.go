// Package bind performs semantic analysis of a parsed statement. It resolves names against the catalog, infers
// types, and calls planner/plans/optimize to produce a plan. DDL is bound by planner/semantics/define, which uses a Binder for
// names and expressions.
//
//	p, err := bind.Statement(ctx, stmt, bind.Config{Catalog: snapshot, PlacementPolicies: policies})
//
// The result is a plan.Plan that is valid only for the table versions in the catalog snapshot. Errors are
// *pgerror.Error values with PostgreSQL's codes, messages and positions. A PostgreSQL feature that ssmr lacks fails
// with SQLSTATE 0A000 and a message that names the feature.
//
// A plan may be cached, keyed by the statement text and the declared parameter types. It stays valid as long as the
// table versions in plan.Plan.Tables and the settings in Config.Format are unchanged. The settings matter because
// literals are parsed at bind time, as in PostgreSQL.
//
// # Parts
//
// A Binder connects the following types. Each owns its state, and its fields show which of the others it uses.
//
//	Budget             limits on work, nesting and memory; cancellation
//	Privileges         the privileges that the plan requires, and the role that must have them
//	Resolver           names of relations, types and schemas; the plan's catalog dependencies
//	columnBinder       column references, including those to outer queries
//	ExprBinder         expressions, parameters and literals
//	subqueryBinder     subqueries in expressions
//	queryBinder        the clauses of a query
//	cteBinder          WITH
//	viewBinder         SQL text that is stored in the catalog
//	rowSecurityBinder  row security policies
//	dmlBinder          SELECT and the statements that change rows
//
// The first three never call a binder. The binders call each other recursively, as the grammar of SQL does.
//
// # Work done by partitions and by the node
//
// A query is bound to a logical.Select. Once the types of all parameters are known, planner/plans/optimize turns it into
// plan stages, and calls of functions that depend on the session or its clock become lazy parameters. The
// coordinator checks the NOT NULL and CHECK constraints of inserted rows (plan.Insert.Build). For UPDATE and ON
// CONFLICT DO UPDATE, the partition checks them against its table descriptor.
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
// # Statements that are bound late
//
// DDL, and utility statements that the session handles itself, are bound when they are executed rather than when they
// are prepared; see ast.Class.BindsEarly.
//
// Binding uses no state other than its arguments and may run on any goroutine.
package bind
