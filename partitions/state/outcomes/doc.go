// Package outcomes remembers what became of commands, so that each is executed at most once.
//
// A node counts its commands, and says with each which outcomes it has; a node that was started again has a
// greater incarnation, which voids what was before. Who applies an entry asks for each command:
//
//	switch v, outcome := w.Admit(id, acknowledged); v {
//	case outcomes.Execute:
//		w.Remember(id, execute())
//	case outcomes.Repeat: // it was before: the answer is outcome
//	}
//	w.Store(batch, index) // at the end of the entry
//
// All that it decides follows from the log, so it is the same on each replica, and after a restart (Load).
package outcomes
