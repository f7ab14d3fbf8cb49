// Package outcomes deduplicates commands. It saves their outcomes so that each command is executed at most once.
//
// Each node numbers its commands, and every command acknowledges the outcomes that the node has already received. A
// restarted node has a higher incarnation number, which invalidates its earlier commands. The state machine checks
// each command of a log entry:
//
//	switch v, outcome := table.Admit(id, acknowledged); v {
//	case outcomes.Execute:
//		table.Remember(id, execute())
//	case outcomes.Repeat: // a duplicate: answer with outcome
//	}
//	table.Store(batch, index) // at the end of the log entry
//
// All decisions depend only on the log, so they are the same on every replica and after a restart (see
// DedupTable.Load).
package outcomes
