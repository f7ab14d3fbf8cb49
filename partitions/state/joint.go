package state

import (
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// A transaction whose partitions all belong to one Raft group commits in a single log entry. Each partition votes
// on its part, and all of them apply their parts if every vote is yes. Nothing is locked or staged in the store,
// and there is no second phase. Placement groups also move between such partitions in a single entry.

// singleEntryPart holds this partition's part of a single-entry commit between the vote (Machine.Consider) and the
// decision (Machine.Decide).
type considered struct {
	c      *command.Command // nil if deduplication already answered the command
	p      *preparing       // nil if the vote is no or the command is a move
	answer any
}

// errNotSingleEntry reports a command that should never have been proposed as part of a single-entry commit.
var errNotJoint = errors.New("command cannot be part of a single-entry commit")

// CanUseSingleEntry reports whether a command can be part of a single-entry commit with commands of other
// partitions. This holds for a Prepare that is complete in one command and does not wait for locks, and for a
// Depart of placement groups, which the destination partition also receives.
func CanBeJoint(body command.Body) bool {
	switch b := body.(type) {
	case *command.Prepare:
		return !b.Wait && !b.More && !b.Continues
	case *command.Depart:
		return b.To != 0 && len(b.Spans) > 0
	}
	return false
}

// Consider votes on this partition's part of a single-entry commit; see replication.Joint. If the vote is yes but
// the part is not applied in the end, a rejection is returned and recorded instead.
func (m *Machine) Consider(encoded []byte, earlier []any) (vote any, agreed bool, err error) {
	x := &m.entry
	c, err := m.decoder.Command(encoded)
	if err == nil && !CanBeJoint(c.Body) {
		err = errNotJoint
	}
	if err != nil {
		return nil, false, x.failed(err)
	}
	m.joint = considered{}
	answer, err := x.admit(c)
	if err != nil {
		return nil, false, x.failed(err)
	}
	if m.joint.answer = answer; answer != nil {
		// A recorded yes vote does not prove that the part was applied, so it must not allow the other partitions
		// to apply theirs.
		return answer, false, nil
	}
	m.joint.c = c
	x.begin()
	if b, ok := c.Body.(*command.Depart); ok {
		if m.joint.answer, err = x.considerMove(b); err != nil {
			return nil, false, x.failed(err)
		}
		return m.joint.answer, m.joint.answer == nil, nil
	}
	b := c.Body.(*command.Prepare)
	p := &preparing{x: x, b: b, t: m.transactions.byID[b.Transaction], on: &x.staging, joint: true}
	if b.Placed {
		if p.placed = place(b, earlier); p.placed == 0 {
			m.joint.answer = refuseVote(command.Aborted)
			return m.joint.answer, false, nil
		}
	}
	v, err := p.consider()
	switch {
	case err != nil:
		return nil, false, x.failed(err)
	case v == nil && p.rest:
		v = refuseVote(command.Withdrawn) // the part needs more than one log entry
	case v == nil:
		v, m.joint.p = &command.Vote{Results: p.results}, p
	}
	m.joint.answer = v
	return v, m.joint.p != nil, nil
}

// assignLocationVersion gives the objects that b creates the location version that the oracle assigned earlier in
// the same log entry. It returns that version, or 0 if the oracle assigned none.
func place(b *command.Prepare, earlier []any) object.LocationVersion {
	for _, o := range earlier {
		a, ok := o.(*command.Assigned)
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

// Decide applies or discards the part that the machine has just voted on.
func (m *Machine) Decide(carryOut bool, earlier []any) (vote any, err error) {
	x, j := &m.entry, m.joint
	m.joint = considered{}
	if j.c == nil {
		return j.answer, nil
	}
	move, isMove := j.c.Body.(*command.Depart)
	switch {
	case isMove && carryOut:
		if j.answer, err = x.moveAtOnce(move, earlier); err != nil {
			return nil, x.failed(err)
		}
	case isMove && j.answer == nil:
		j.answer = refuse(move, command.Aborted)
	case j.p == nil:
	case !carryOut:
		j.answer = refuseVote(command.Aborted)
	default:
		if _, err := j.p.execute(); err != nil {
			return nil, x.failed(err)
		}
	}
	x.remember(j.c.ID, repeatable(j.c.Body, j.answer))
	m.applied.Add(1)
	if err := x.sweepQueue(); err != nil {
		return nil, x.failed(err)
	}
	return j.answer, nil
}
