package state

import (
	"cmp"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
)

// A transaction whose partitions all belong to one Raft group commits in a single log entry. Each partition votes
// on its part, and all of them apply their parts if every vote is yes. Nothing is locked or staged in the store,
// and there is no second phase. Placement groups also move between such partitions in a single entry.

// singleEntryPart holds this partition's part of a single-entry commit between the vote (Machine.Consider) and the
// decision (Machine.Decide).
type singleEntryPart struct {
	c      *command.Command  // nil if deduplication already answered the command
	p      *prepareExecution // nil if the vote is no or the command is a move
	answer any
}

// errNotSingleEntry reports a command that should never have been proposed as part of a single-entry commit.
var errNotSingleEntry = errors.New("command cannot be part of a single-entry commit")

// CanUseSingleEntry reports whether a command can be part of a single-entry commit with commands of other
// partitions. Two kinds of command can. One is a Prepare that is complete in one command and does not wait for
// locks. The other is a Depart of placement groups; the destination partition then receives the same Depart.
func CanUseSingleEntry(body command.Body) bool {
	switch b := body.(type) {
	case *command.Prepare:
		return !b.Wait && !b.More && !b.Continues
	case *command.Depart:
		return b.To != 0 && len(b.Spans) > 0
	}
	return false
}

// Consider votes on this partition's part of a single-entry commit; see replication.SingleEntryParticipant. A yes
// vote is provisional. If Decide later discards the part, it returns a rejection and saves that as the command's
// outcome.
func (m *Machine) Consider(encoded []byte, earlier []any) (vote any, agreed bool, err error) {
	x := &m.applyCtx
	c, err := m.decoder.Command(encoded)
	if err == nil {
		if b, ok := c.Body.(*command.SplitSlots); ok && b.Step == command.SplitCopy {
			return x.considerCopy(c, b, earlier)
		}
	}
	if err == nil && !CanUseSingleEntry(c.Body) {
		err = errNotSingleEntry
	}
	if err != nil {
		return nil, false, x.wrapError(err)
	}
	m.singleEntry = singleEntryPart{}
	answer, err := x.admit(c)
	if err != nil {
		return nil, false, x.wrapError(err)
	}
	m.singleEntry.answer = answer
	if answer != nil {
		// The command is a duplicate or was rejected, so report agreed = false. Even a saved yes vote does not prove
		// that this part was applied, so it must not let the other partitions apply their parts.
		return answer, false, nil
	}
	m.singleEntry.c = c
	x.begin()
	if b, ok := c.Body.(*command.Depart); ok {
		if m.singleEntry.answer, err = x.checkSingleEntryMove(b); err != nil {
			return nil, false, x.wrapError(err)
		}
		return m.singleEntry.answer, m.singleEntry.answer == nil, nil
	}
	b := c.Body.(*command.Prepare)
	p := &prepareExecution{x: x, b: b, t: m.transactions.byID[b.Transaction], buffer: &x.staging, singleEntry: true}
	if b.Placed {
		p.assignedVersion = assignLocationVersion(b, earlier)
		if p.assignedVersion == 0 {
			m.singleEntry.answer = rejectionVote(command.Aborted)
			return m.singleEntry.answer, false, nil
		}
	}
	if err := x.installNeeded(b); err != nil {
		return nil, false, x.wrapError(err)
	}
	// The part takes no locks, because no other command runs before Decide. A replica that crashes in between applies the
	// whole log entry again, and reaches the same votes.
	v, err := p.evaluate()
	switch err = cmp.Or(err, x.lockErr); {
	case err != nil:
		return nil, false, x.wrapError(err)
	case v == nil && p.incomplete:
		v = rejectionVote(command.Cancelled) // the part needs more than one log entry
	case v == nil:
		x.reservePositions(p.buffer.positions())
		v = &command.Vote{Results: p.results} // Decide sets the timestamp
		m.singleEntry.p = p
	}
	m.singleEntry.answer = v
	return v, m.singleEntry.p != nil, nil
}

// assignLocationVersion gives the objects that b creates the location version that the oracle assigned earlier in
// the same log entry. It returns that version, or 0 if the oracle assigned none.
func assignLocationVersion(b *command.Prepare, earlier []any) object.LocationVersion {
	for _, o := range earlier {
		a, ok := o.(*command.AssignResult)
		if !ok || a.Version == 0 {
			continue
		}
		for _, w := range b.Part.Writes {
			for i := range w.Targets {
				if t := &w.Targets[i]; w.Kind == command.Create && t.Version == 0 {
					t.Version = a.Version
				}
			}
		}
		return a.Version
	}
	return 0
}

// singleEntryTimestamp returns the timestamp that all parts share. The first part takes it from the clock, after all have reserved
// their positions. The others must not, because the first may have run commands that it had blocked.
func (x *applyContext) singleEntryTimestamp(earlier []any) hlc.Timestamp {
	for _, result := range earlier {
		if v, ok := result.(*command.Vote); ok {
			return v.Timestamp
		}
	}
	return x.clock.Last()
}

// Decide applies or discards the part that the machine has just voted on.
func (m *Machine) Decide(commit bool, earlier []any) (vote any, err error) {
	x, j := &m.applyCtx, m.singleEntry
	m.singleEntry = singleEntryPart{}
	if j.c == nil {
		return j.answer, nil
	}
	if h, ok := j.answer.(*slotHandover); ok {
		return x.decideCopy(h, commit)
	}
	move, isMove := j.c.Body.(*command.Depart)
	switch {
	case isMove && commit:
		if j.answer, err = x.applySingleEntryMove(move, earlier); err != nil {
			return nil, x.wrapError(err)
		}
	case isMove && j.answer == nil:
		j.answer = rejectCommand(move, command.Aborted)
	case j.p == nil:
	case !commit:
		j.answer = rejectionVote(command.Aborted)
	default:
		v := j.answer.(*command.Vote)
		v.Timestamp = x.singleEntryTimestamp(earlier)
		if _, err := j.p.commitOnePhase(v.Timestamp); err != nil {
			return nil, x.wrapError(err)
		}
	}
	// The outcome is saved only now. A retry must not get a yes vote for a part that was discarded.
	x.saveOutcome(j.c.ID, outcomeToSave(j.c.Body, j.answer))
	m.applied.Add(1)
	// Queued commands run only after the part is applied or discarded. The part holds no locks, so an earlier command could
	// invalidate its vote.
	if err := x.runUnblockedCommands(); err != nil {
		return nil, x.wrapError(err)
	}
	return j.answer, nil
}
