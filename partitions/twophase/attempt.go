package twophase

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// StepKind identifies the action of a Step.
type StepKind uint8

// The kinds of steps. Each comment names the Attempt method that reports the step's result.
const (
	// Prepare sends the participant its part of the transaction. Report the result with Voted or Lost.
	Prepare StepKind = iota + 1
	// Resolve asks the participant for the transaction's state. Retry until it responds, and report the result with
	// Resolved. The response to an in-flight Prepare may still arrive and may also be reported.
	Resolve
	// Commit and Abort send the decision to the participant. Retry until it responds, and then call Finalized.
	Commit
	Abort
	// Forget tells the participant that it need not remember the transaction. Call Forgotten whether or not it
	// responds. See also Recover and Finish.
	Forget
)

// Step is an action that the caller must perform on one participant.
type Step struct {
	Kind      StepKind
	Partition object.PartitionID
	// Wait makes a Prepare wait for locks in the participant's lock queue.
	Wait bool
}

// Vote is the result of a Prepare.
type Vote uint8

// The possible votes.
const (
	// Yes means that the participant is prepared.
	Yes Vote = iota + 1
	// No means that the participant holds no locks and will never be prepared, or that the command was not sent.
	No
	// NoWithLocks means that the participant will never be prepared, but may hold locks from earlier commands.
	NoWithLocks
)

// Decision is the outcome of the transaction.
type Decision uint8

// The possible decisions. Committed and NotCommitted are final.
const (
	Undecided Decision = iota
	Committed
	NotCommitted
)

// participantState is the coordinator's view of one participant's progress.
type participantState uint8

const (
	idle      participantState = iota // nothing has been sent yet
	preparing                         // a Prepare is in flight
	lost                              // the outcome of Prepare is unknown and must be resolved
	resolving                         // a Resolve is in flight, and possibly a Prepare
	prepared
	rejected          // will never be prepared, and holds no locks
	rejectedWithLocks // will never be prepared, but may hold locks
	finalizing        // a Commit or Abort is in flight
	finalized
	forgetting // a Forget is in flight
	forgotten
)

type participant struct {
	id    object.PartitionID
	state participantState
	// withheld is true if the participant has not voted yes and never will: it voted no, or was not asked. The answer to a
	// Resolve does not prove that, because the participant may have committed and forgotten the transaction.
	withheld bool
}

// Attempt is the state of one two-phase commit attempt. It is not safe for concurrent use.
type Attempt struct {
	parts    []participant
	ordered  bool // prepare the participants one at a time
	givenUp  bool
	decision Decision
	err      error
}

// New starts an attempt for which nothing has been sent yet. participants must be sorted and free of duplicates. If
// ordered is set, the participants are prepared one at a time and wait for locks. Otherwise they are prepared
// concurrently and do not wait.
func New(participants []object.PartitionID, ordered bool) *Attempt {
	a := &Attempt{parts: make([]participant, len(participants)), ordered: ordered}
	for i, p := range participants {
		a.parts[i].id = p
	}
	return a
}

// Recover takes over a transaction whose coordinator may have stopped at any point. It starts by resolving every
// participant.
func Recover(participants []object.PartitionID) *Attempt {
	a := New(participants, false)
	for i := range a.parts {
		a.parts[i].state = lost
	}
	return a
}

// Finish takes over a transaction that at least one participant is known to have committed. It sends Commit and
// then Forget to all participants.
func Finish(participants []object.PartitionID) *Attempt {
	a := New(participants, false)
	for i := range a.parts {
		a.parts[i].state = prepared
	}
	a.decide()
	return a
}

// Decision returns the current decision. Any value other than Undecided is final on all nodes, so it can be
// reported to the client immediately.
func (a *Attempt) Decision() Decision { return a.decision }

// Err returns an error if a participant has committed although another has not voted yes. The attempt then issues no more steps, and
// its caller must report that the outcome is unknown.
func (a *Attempt) Err() error { return a.err }

// Finished reports whether all steps have completed and no more will follow.
func (a *Attempt) Finished() bool {
	for i := range a.parts {
		switch a.parts[i].state {
		case rejected, forgotten:
		case idle:
			if a.decision != NotCommitted {
				return false
			}
		case finalized:
			if a.decision != NotCommitted {
				return false
			}
		default:
			return false
		}
	}
	return a.decision != Undecided
}

// Released reports whether the transaction has aborted and all participants have released its locks. A retry then
// cannot conflict with this attempt.
func (a *Attempt) Released() bool { return a.decision == NotCommitted && a.Finished() }

// Steps returns the steps that are now due. Each step is returned only once.
func (a *Attempt) Steps() []Step { return a.AppendSteps(nil) }

// AppendSteps is like Steps, but appends the steps to dst.
func (a *Attempt) AppendSteps(dst []Step) []Step {
	if a.err != nil {
		return dst
	}
	if a.decision == Undecided {
		dst = a.appendPrepares(dst)
	}
	for i := range a.parts {
		p := &a.parts[i]
		switch {
		// A lost vote is resolved even after the decision to abort, because that participant may be prepared and hold locks.
		case p.state == lost:
			p.state = resolving
			dst = append(dst, Step{Kind: Resolve, Partition: p.id})
		case p.state == prepared && a.decision == Committed:
			p.state = finalizing
			dst = append(dst, Step{Kind: Commit, Partition: p.id})
		// A participant with a Prepare in flight gets its Abort only after its answer. An Abort leaves no record, so a Prepare
		// that it had overtaken would still take its locks.
		case a.decision == NotCommitted && (p.state == prepared || p.state == rejectedWithLocks):
			p.state = finalizing
			dst = append(dst, Step{Kind: Abort, Partition: p.id})
		}
	}
	// No participant may forget before all have committed. After a crash of the coordinator, a missing record reads as "aborted",
	// and recovery would abort the participants that are still prepared.
	if a.decision != Committed || !a.all(finalized, forgetting, forgotten) {
		return dst
	}
	for i := range a.parts {
		if p := &a.parts[i]; p.state == finalized {
			p.state = forgetting
			dst = append(dst, Step{Kind: Forget, Partition: p.id})
		}
	}
	return dst
}

// appendPrepares appends the Prepare steps that are due.
func (a *Attempt) appendPrepares(dst []Step) []Step {
	if a.givenUp {
		return dst
	}
	for i := range a.parts {
		p := &a.parts[i]
		if p.state == idle {
			p.state = preparing
			dst = append(dst, Step{Kind: Prepare, Partition: p.id, Wait: a.ordered})
		}
		// The next participant is asked only after this one has its locks. All ordered attempts thus lock the partitions in
		// ascending order, and cannot wait for each other in a cycle.
		if a.ordered && p.state != prepared {
			break
		}
	}
	return dst
}

// Voted records the response to a Prepare. It has no effect if the participant was already resolved.
func (a *Attempt) Voted(id object.PartitionID, v Vote) {
	p := a.part(id)
	if p.state != preparing && p.state != lost && p.state != resolving {
		return
	}
	switch v {
	case Yes:
		p.state = prepared
	case NoWithLocks:
		p.state = rejectedWithLocks
	default:
		p.state = rejected
	}
	p.withheld = v != Yes
	a.decide()
}

// Lost records that a Prepare got no response. It may have been executed, or may still be executed.
func (a *Attempt) Lost(id object.PartitionID) {
	if p := a.part(id); p.state == preparing {
		p.state = lost
	}
}

// GiveUp records that the caller wants to cancel the transaction. No more participants are prepared, and those with
// a Prepare in flight are resolved. The transaction may still commit.
func (a *Attempt) GiveUp() {
	if a.givenUp || a.decision != Undecided {
		return
	}
	a.givenUp = true
	for i := range a.parts {
		switch p := &a.parts[i]; p.state {
		case idle:
			p.state = rejected
			p.withheld = true
		// The yes vote may already be in the log. If it was the last one, recovery would commit the transaction, so this node
		// cannot simply decide to abort.
		case preparing:
			p.state = lost
		}
	}
	a.decide()
}

// Resolved records the response to a Resolve.
func (a *Attempt) Resolved(id object.PartitionID, state command.TransactionState) {
	p := a.part(id)
	// The vote may have overtaken this answer, and a Commit or Abort may already be in flight. A late answer must not move the
	// participant back.
	known := p.state != resolving
	switch state {
	case command.TransactionCommitted:
		// Another coordinator saw all participants prepared. This participant has committed, and must remember the
		// transaction until all the others have committed as well.
		p.state = finalized
		if a.checkVotes() && a.decision == Undecided {
			a.commit()
		}
		return
	case command.TransactionPrepared:
		if !known {
			p.state = prepared
		}
	default:
		if !known {
			p.state = rejected
		}
	}
	a.decide()
}

// checkVotes reports whether every participant may have voted yes, which a commit requires. Otherwise it sets a.err.
func (a *Attempt) checkVotes() bool {
	for i := range a.parts {
		if p := &a.parts[i]; p.withheld || p.state == idle {
			a.err = fmt.Errorf("invariant violated: the transaction commits without the vote of partition %d", p.id)
		}
	}
	return a.err == nil
}

// commit sets the decision to Committed after learning that one participant has committed. Each other participant
// is then prepared, has committed, or has already forgotten the transaction.
func (a *Attempt) commit() {
	a.decision = Committed
	// An answer of "aborted" that is still in flight can only come from a participant that has committed and forgotten. Resolved
	// ignores it, because the participant is no longer resolving.
	for i := range a.parts {
		if p := &a.parts[i]; p.state != finalized {
			p.state = prepared
		}
	}
}

// Finalized records that a participant has executed a Commit or Abort.
func (a *Attempt) Finalized(id object.PartitionID) {
	if p := a.part(id); p.state == finalizing {
		p.state = finalized
	}
}

// Forgotten records that a Forget was executed or skipped.
func (a *Attempt) Forgotten(id object.PartitionID) {
	if p := a.part(id); p.state == forgetting {
		p.state = forgotten
	}
}

// decide sets the decision if the participants' states determine it.
func (a *Attempt) decide() {
	if a.decision != Undecided || a.err != nil {
		return
	}
	if a.all(prepared) && a.checkVotes() {
		a.decision = Committed
		return
	}
	for i := range a.parts {
		switch a.parts[i].state {
		case rejected, rejectedWithLocks:
			a.decision = NotCommitted
			return
		}
	}
}

func (a *Attempt) all(of ...participantState) bool {
	for i := range a.parts {
		is := false
		for _, s := range of {
			is = is || a.parts[i].state == s
		}
		if !is {
			return false
		}
	}
	return true
}

// part returns the participant with the given ID. It panics for any other partition, which is a bug in the caller.
func (a *Attempt) part(id object.PartitionID) *participant {
	for i := range a.parts {
		if a.parts[i].id == id {
			return &a.parts[i]
		}
	}
	panic(fmt.Sprintf("attempt: partition %d is not a participant", id))
}

// String returns the name of the step kind.
func (k StepKind) String() string {
	return nameOf(int(k), "none", "prepare", "resolve", "commit", "abort", "forget")
}

// String returns the name of the decision.
func (d Decision) String() string { return nameOf(int(d), "undecided", "committed", "not committed") }

// String returns the name of the vote.
func (v Vote) String() string { return nameOf(int(v), "none", "yes", "no", "no, holding") }

func nameOf(i int, names ...string) string {
	if i < len(names) {
		return names[i]
	}
	return "unknown"
}
