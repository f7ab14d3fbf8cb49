// Package dml binds the statements other than DDL: SELECT, INSERT, UPDATE, DELETE, MERGE, MOVE, COPY, CALL, LOCK and EXPLAIN. It uses
// package bind for their expressions and queries, and planner/plans/optimize for their stages.
//
//	p, err := dml.Statement(ctx, stmt, config)
//
// The result is a plan.Plan that is valid only for the table versions in the catalog snapshot. Errors are
// *pgerror.Error values with PostgreSQL's codes, messages and positions. A PostgreSQL feature that ssmr lacks fails
// with SQLSTATE 0A000 and a message that names the feature.
//
// A plan may be cached, keyed by the statement text and the declared parameter types. It stays valid as long as the
// table versions in plan.Plan.Tables and the settings in bind.Config.Format are unchanged. The settings matter because
// literals are parsed at bind time, as in PostgreSQL.
//
// # Work done by partitions and by the node
//
// A query is bound to a logical.Select. Once the types of all parameters are known, planner/plans/optimize turns it into
// plan stages, and calls of functions that depend on the session or its clock become lazy parameters. The
// coordinator checks the NOT NULL and CHECK constraints of inserted rows (plan.Insert.Build). For UPDATE and ON
// CONFLICT DO UPDATE, the partition checks them against its table descriptor.
//
// # Statements that are bound late
//
// DDL, and utility statements that the session handles itself, are bound when they are executed rather than when they
// are prepared; see ast.Class.BindsEarly.
package dml
