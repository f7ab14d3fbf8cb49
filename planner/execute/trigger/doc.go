// Package trigger decides which triggers a write fires, in which order and with which rows. It reads and writes no
// tables, and calls trigger functions through a Host.
//
// A Statement serves one SQL statement, including its data-modifying WITH queries and referential actions:
//
//	s := trigger.NewStatement(host, store, replica)
//	w, err := s.Begin(ctx, table, catalog.UpdateEvent, assigned) // fires the BEFORE STATEMENT triggers
//	keep, err := w.BeforeRow(ctx, old, new)                      // for each row; may change new
//	err = w.AfterRow(ctx, old, new)                              // for each row that was written; only queues
//	err = w.End(ctx)                                             // queues the AFTER STATEMENT triggers
//	err = s.BeforeForeignKeys(ctx, referenced)                   // before each level of checks and actions
//	err = s.Fire(ctx)                                            // after the foreign keys have been enforced
//
// Rows have one value for each of catalog.Table.Columns. Trigger functions see only the visible columns.
//
// A Deferred holds the events of deferred constraint triggers until the end of a transaction. Events and transition tables
// spill to disk through package queue.
//
// See "Triggers" in ../DESIGN.md for the invariants.
package trigger
