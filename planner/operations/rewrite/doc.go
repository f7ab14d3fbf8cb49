// Package rewrite changes the placement of tables while clients read and write them.
//
// A job copies each table into a hidden shadow table, applies the change log to the shadow tables, and then replaces all
// tables in one entry of the oracle's log. Clients wait only for that last step.
//
//	if online, err := engine.Suits(ctx, p, settings); online {
//		err = engine.Run(ctx, session, task)
//	}
//
// The oracle stores the task. If its node fails, package jobs finds it in Engine.Records, and calls Engine.Resume. DESIGN.md has
// the invariants.
package rewrite
