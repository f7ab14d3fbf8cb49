// Package twophase implements the coordinator's logic for one attempt at two-phase commit. It determines which
// messages to send to which partitions, and when the transaction is committed.
//
// An Attempt is a pure state machine without goroutines, clocks or I/O. The caller performs the steps that Steps
// returns, concurrently and in any order. It reports each result and then calls Steps again. Package commit drives
// an Attempt over the network, to commit a transaction or to recover an orphaned one. Tests drive one in simulation.
//
//	a := twophase.New(participants, false)
//	for !a.Finished() {
//		for _, step := range a.Steps() {
//			go perform(step) // and report: a.Voted, a.Lost, a.Resolved, a.Finalized, a.Forgotten
//		}
//		...
//	}
//
// The protocol requires these guarantees from each partition:
//
//   - Prepare is executed at most once. A participant is prepared from the moment its log holds a yes vote until it
//     executes Commit or Abort.
//   - Resolve returns the participant's state. If the participant is not prepared, Resolve also prevents it from
//     ever being prepared.
//   - Commit, Abort and Forget are idempotent.
//
// The transaction is therefore committed as soon as every participant is prepared. It can never commit once a
// participant has voted no or was resolved as not prepared. Decision depends on nothing else. Any number of
// Attempts for one transaction (one from New, the others from Recover) reach the same decision, no matter where
// each is interrupted.
package twophase
