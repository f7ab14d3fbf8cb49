// Package crashpoint lets cluster tests kill or suspend a node between any two durable steps of a multi-step protocol.
//
// The server calls Before and After around each step. Without the build tag fault, these functions are empty, and the
// compiler removes the calls. There are three kinds of steps:
//
//   - A node sends a command to a partition, or the oracle's leader proposes one. The step is named after the command's
//     Go type, such as Depart, and the type determines the protocol.
//   - A partition's leader proposes a command (see Proposal). The step has a name such as ProposeDepart.
//   - Any other durable write names its protocol and itself (see Protocol.Before).
//
// A protocol may be built from others, as a restore is from bulk loads. Within makes their steps count for both.
//
// The environment variable FAULT_STEP names a control file, which has one of these forms:
//
//	kill after Depart    the next such point; "before" also works
//	kill at move 7       the 7th point of that protocol since the process noticed the file
//
// The points before and after a step count separately. A process notices the file at its next crash point, or up to
// 100 ms later if it passes only points of Commit. At the chosen point, the process deletes the file, prints "fault:
// crash point PROTOCOL before|after STEP" on stderr, and sends itself SIGKILL. With "stop" instead of "kill", it
// sends SIGSTOP.
package crashpoint
