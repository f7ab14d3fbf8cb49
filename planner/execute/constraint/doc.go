// Package constraint enforces the constraints that involve more than one row: global indexes, exclusion constraints, foreign
// keys, and the placement groups of following tables. Partitions check all other constraints.
//
// A write that affects such a constraint runs in a transaction, and uses the Enforcer of its statement:
//
//	set := enforcer.AffectedBy(table, kind, assignments) // nil if there is nothing to enforce
//	err := enforcer.AfterWrite(ctx, set, changes)        // after each write; maintains global indexes
//	err = enforcer.Finish(ctx)                           // after the last write; enforces foreign keys
//
// The Enforcer reads and locks rows through a scans.Scanner. It changes them through the Writer interface, because the write
// of a referential action can affect constraints and fire triggers in turn. The checks of a deferred constraint are kept in
// deferred.Checks until they are due. See ../DESIGN.md for following tables.
package constraint
