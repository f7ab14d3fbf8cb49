// Package deferred holds the constraint checks and trigger events that a transaction postpones until its commit.
//
// Statements call Checks.Add and Triggers.Defer. COMMIT and SET CONSTRAINTS call Triggers.FireDeferred and then Checks.Check,
// because a trigger may add checks. The package runs no SQL itself. It calls a Checker and a routine.Caller.
//
// A deferred constraint is checked at commit. Until then the transaction keeps records for it: the keys that were
// referenced or removed (for a foreign key), or the rows that were written (for a unique constraint).
//
// The check looks only at the final state. A key is valid if it has a parent row or if no row references it. A row
// is valid if it owns its index entry. It is therefore harmless to keep the record of a write that was rolled back
// to a savepoint. A record that passes its check while a savepoint exists must be kept, because a rollback may undo
// the write that made it valid.
//
// The records under the OID of a following table belong to no constraint. They name rows that may lack their parents even after
// the commit, and SET CONSTRAINTS ignores them.
package deferred
