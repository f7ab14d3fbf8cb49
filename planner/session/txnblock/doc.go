// Package txnblock holds the transaction block of a session: its state machine, modes, savepoints and replay log. The reads
// and writes belong to a txn.Transaction, which the block creates only when a statement needs one.
//
//	block := txnblock.New(begin, account)
//	block.Step(txnblock.OnFirstStatement)
//	transaction := block.Ensure()
//
// The package only keeps the record. The session commits, rolls back and replays, because those steps also affect settings,
// portals and locks. planner/DESIGN.md has the state diagram.
//
// A replay repeats the recorded steps after a conflict. Code with a side effect must therefore either run it through
// Block.PerformAndRecord, or first call ReplayLog.GuardSideEffect. A Block is not safe for concurrent use.
package txnblock
