// Package sqllog records a session's statements in the audit log, the statement log and the slow statement log, and counts
// them in the node's workload. It redacts secrets, so callers pass the original text.
//
//	ctx, timer := log.StartTimer(ctx)
//	timer.Began = now
//	log.Statement(ctx, st, params) // before the execution
//	log.Audit(st, p, err)          // after each attempt
//	timer.Succeeded(text, done)    // or Failed
//
// Each method decides from the session's settings and the statement whether to write a record.
package sqllog
