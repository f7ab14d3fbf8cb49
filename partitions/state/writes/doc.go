// Package writes executes a Write command. It creates, updates or deletes objects according to the command's
// pushed-down expressions, and enforces the table's row constraints.
//
// A Write runs against a Store. The state machine has one Store for the log entry that is being applied, and one
// for the writes that a transaction stages. Readers use a throwaway Store to compute the effects of a Write without
// applying them.
//
//	var e writes.Executor
//	rejection, failure := e.Begin(write, store, schema, exprCache, evaluator)
//	err := e.Run() // the result is in e.Result
package writes
