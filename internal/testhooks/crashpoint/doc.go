// Package crashpoint lets cluster tests kill or suspend a node between any two durable steps of a multi-step protocol.
//
// The server calls the methods of a node's Hook around each step. The Hook is nil except in tests. There are
// three kinds of steps:
//
//   - A node sends a command to a partition, or the oracle's leader proposes one. The step is named after the command's
//     Go type, such as Depart, and the type determines the protocol.
//   - A partition's leader proposes a command (see Proposal). The step has a name such as ProposeDepart.
//   - Any other durable write names its protocol and itself (see Hook.BeforeStep).
//
// For example, a coordinator passes Prepare and then Finalize once for each participant, whose leader passes ProposePrepare
// and ProposeFinalize. The oracle's leader passes Depart, Arrive, FinishBatch and CleanUpMove during a move. commandProtocol
// and otherSteps list all names.
//
// A protocol may be built from others, as a restore is from bulk loads. Within makes their steps count for both.
//
// In a server that was built with the tag fault, the environment variable FAULT_STEP names a control file. It has the
// word "kill" or "stop", followed by the text of a Selector. A process notices the file at its next crash point, or up to
// 100 ms later if it passes only points of Commit. At the chosen point, the process deletes the file, prints "fault:
// crash point before|after STEP" on stderr, and sends itself SIGKILL or SIGSTOP.
package crashpoint
