// Package delegation has the messages with which a session's node lets another node, the delegate, run a statement. The
// delegate has the statement's rows, so its reads, locks and checks need no network.
//
//	reply, err := delegation.DecodeReply(send(delegation.AppendRequest(nil, request)))
//	if reply.Verdict != delegation.Executed {
//		// The statement has had no effect, and runs on the session's node.
//	}
//
// DESIGN.md has the invariants.
package delegation
