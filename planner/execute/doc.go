// Package execute runs query plans. It turns a plan into commands for partitions, routes each command to the
// partition that stores its objects (rows and global index entries), and streams result rows to the caller.
//
//	executor, err := execute.New(execute.Config{}, execute.Dependencies{...})
//	defer executor.Close()
//	e, err := executor.Start(ctx, plan, params, settings, nil) // executes any writes
//	for {
//	    row, ok, err := e.Next(ctx) // row is valid until the next call
//	    ...
//	}
//	e.Close()
//
// On routing.ErrReplan, the caller must plan the statement again with a fresh catalog and restart it. On
// routing.ErrRestart, the caller restarts the same plan. Both errors are returned only if the statement has had no
// effect and has returned no row. This also applies inside a transaction:
//
//	tx := executor.Begin(txn.Options{})
//	e, err := executor.Start(ctx, plan, params, settings, tx) // and so on
//	err = tx.Commit(ctx) // or tx.Rollback()
//
// Close all executions of a transaction before ending the transaction.
//
// # Layers
//
// This package assembles the layers, and chooses for each statement whether it runs as one command, in its own transaction
// or in the client's (chooseMode). Each layer imports only those that are listed before it, which tests/imports enforces:
//
//   - routing locates objects, sends requests to partitions, and follows redirects.
//   - move executes MOVE, and relocates updated rows.
//   - txn has the transaction: its read/write set, row and table locks, read view and commit.
//   - stmt has the state that the other layers share while a statement runs.
//   - scans opens scans, chooses the statement's snapshot, and locks the rows of a locking clause.
//   - constraint maintains global indexes and following tables, and enforces foreign keys and exclusion constraints.
//   - dml executes INSERT, UPDATE and DELETE, and fires their triggers.
//   - ddl changes the catalog and builds indexes and constraints, and checktable verifies a table.
//
// If a layer must call upward, it declares a small interface: deferred.Checker for deferred constraints, scans.Runner for the
// attempts in a guessed placement group, constraint.Writer for index entries and referential actions, and move.Source for
// the rows that MOVE selects.
//
// The other subpackages serve the layers. For example, operator has joins, sorts and aggregation, program compiles short
// queries, rwset has the read/write set, changelist has the format of the changes that replication streams send, trigger decides which triggers fire, and
// recording samples the commands of transactions. tests/imports/layers_test.go gives the order of all of them. DESIGN.md has
// the invariants of features that span several layers.
//
// # Errors
//
// Every error indicates whether the statement took effect. See the documentation of package planner.
package execute
