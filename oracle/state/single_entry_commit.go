package state

import (
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// An object of a non-static table is first assigned and then created, which takes two rounds of replication. If the
// oracle shares a Raft group with the object's partition, a single-entry commit does both. The oracle evaluates the
// assignment, the partitions evaluate the creates with the resulting location version, and all of them take effect
// or none does. This works only for ids without a directory entry. For other ids the oracle votes no, and the
// caller falls back to two rounds.

var _ replication.SingleEntryParticipant = (*Machine)(nil)

// errNotAssign is the error for an oracle command other than an assignment in a single-entry commit. Such a command
// must never reach the log.
var errNotAssign = errors.New("only assignments can be part of a single-entry commit")

// SingleEntryAssignment encodes the oracle's part of a single-entry commit: the ids to assign.
// CheckSingleEntryAssignment validates the encoding, and Machine.Consider replies to it with a *command.AssignResult.
func SingleEntryAssignment(items []catalog.LocationAssignment, at time.Time) []byte {
	return (&AssignLocations{Items: items, At: at.UnixMicro()}).append(nil)
}

// CheckSingleEntryAssignment returns an error unless encoded is a valid assignment command.
func CheckSingleEntryAssignment(encoded []byte) error {
	c, err := DecodeCommand(encoded)
	if err != nil {
		return err
	}
	if _, ok := c.(*AssignLocations); !ok {
		return errNotAssign
	}
	return nil
}

// Consider is the oracle's vote in a single-entry commit. It agrees if every id of the assignment can be given a
// new location.
func (m *Machine) Consider(encoded []byte, _ []any) (answer any, agreed bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.applying
	c, err := DecodeCommand(encoded)
	a, ok := c.(*AssignLocations)
	if err == nil && !ok {
		err = errNotAssign
	}
	if err != nil {
		return nil, false, t.malformed(err)
	}
	agreed = t.canAssignAll(a)
	if t.store.err != nil || !agreed {
		return new(command.AssignResult), false, t.store.err
	}
	m.pendingAssignment = a
	return &command.AssignResult{Version: object.LocationVersion(t.peekTick())}, true, nil
}

// Decide applies or discards the assignment that was passed to Machine.Consider.
func (m *Machine) Decide(commit bool, _ []any) (answer any, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, a := m.applying, m.pendingAssignment
	m.pendingAssignment = nil
	if a == nil || !commit {
		return new(command.AssignResult), nil
	}
	version := object.LocationVersion(t.tick())
	for i := range a.Items {
		t.firstLocation(a, &a.Items[i], version)
	}
	t.directory.save()
	return &command.AssignResult{Version: version}, t.store.err
}

// canAssignAll reports whether the ids of c are distinct and each of them would receive a new location.
func (t *applyContext) canAssignAll(c *AssignLocations) bool {
	for i := range c.Items {
		if t.assignabilityOf(&c.Items[i]) != assignAllowed || !t.directory.locationOf(c.Items[i].ID).IsZero() {
			return false
		}
	}
	return len(c.Items) > 0 && distinctIDs(c.Items)
}

// distinctIDs reports whether all items have different ids.
func distinctIDs(items []catalog.LocationAssignment) bool {
	ascending := true
	for i := range items[1:] {
		ascending = ascending && items[i].ID < items[i+1].ID
	}
	if ascending {
		return true
	}
	seen := make(map[object.ID]struct{}, len(items))
	for i := range items {
		seen[items[i].ID] = struct{}{}
	}
	return len(seen) == len(items)
}
