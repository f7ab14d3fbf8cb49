package replication

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/internal/transport"
)

// Split assigns some state machines of a Raft group, the parent, to a new Raft group with the same members. See
// "Splitting a Raft group" in DESIGN.md.
type Split struct {
	Child    object.RaftGroupID      `json:"child"`
	Machines []object.StateMachineID `json:"machines"`
}

// ErrMoved is returned for a state machine that a split has taken from the Raft group, or is about to take. The call
// had no effect. The error also matches *transport.NotLeader.
var ErrMoved = fmt.Errorf("state machine has moved to another Raft group: %w", &transport.NotLeader{})

// keySplits is a key of Space.Meta. Its value is the JSON list of the splits that the state has applied. They are the
// tombstones of their state machines, which would otherwise be created again on first use.
var keySplits = []byte("splits")

// splitEntry is the content of a log entry of kind entrySplit.
type splitEntry struct {
	Split
	// Term is the term in which the leader prepared the split. The entry has no effect in any other term.
	Term    uint64         `json:"term"`
	Leader  MemberID       `json:"leader"`
	Servers []storedServer `json:"servers"`
}

// Split executes a split, and returns when this replica has applied it. It must be called on the leader of the given
// term, in which the caller has made its own preparations. It does nothing if the child has already been split off.
// The errors are those of Machine.Propose, and any leader may call Split again after an error.
//
// Each member creates its replica of the child when it applies the split, and reports that to Config.SplitApplied.
// Start the child with the parent's member ID.
func (g *RaftGroup) Split(ctx context.Context, term uint64, s Split) error {
	select {
	case g.membershipSlot <- struct{}{}: // the child's members are the parent's members at the split's log entry
		defer func() { <-g.membershipSlot }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if role := g.Role(); !role.Leading || role.Term != term {
		return g.notLeader()
	}
	// A leader serves only after it has applied the entries of earlier terms, so this finds a split that a predecessor has
	// committed.
	if g.HasSplit(s.Child) {
		return nil
	}
	if err := s.check(g.id, g.Splits()); err != nil {
		return err
	}
	entry := splitEntry{Split: s, Term: term, Leader: g.member}
	for _, server := range g.raft.GetConfiguration().Configuration().Servers {
		entry.Servers = append(entry.Servers, storedServer(server))
	}
	text, err := json.Marshal(&entry)
	if err != nil {
		return err
	}

	// The other members may apply the entry, and commit writes in the child, before this replica has applied it. So
	// this replica must stop vouching for the state machines before it proposes the entry.
	if !planted.Is(planted.SplitRead) {
		g.leaving.Store(&s.Machines)
	}
	defer g.leaving.Store(nil)
	// Holds and follower leases delay only this Raft group's batches, and would not stop a write in the child. They end after
	// leaving is set, so that no new one can vouch for the state machines.
	g.gate.breakHolds()
	g.gate.waitForFollowerLeases()

	// The wait ignores ctx, because reads must stay disabled until the outcome is known or the term has ended.
	g.host.cfg.CrashPoints.BeforeStep(crashpoint.RaftGroupSplit, "ProposeSplit")
	_, err = g.propose(g.ctx, AddressedCommand{Command: text}, entrySplit)
	g.host.cfg.CrashPoints.AfterStep(crashpoint.RaftGroupSplit, "ProposeSplit")
	if errors.Is(err, transport.ErrInterrupted) {
		g.lease.end(term) // Raft has stepped down or stopped, but watchLeadership may not have noticed yet
	}
	if err == nil {
		_ = g.awaitFuture(ctx, g.raft.Barrier(0)) // only tells the followers sooner that the entry is committed
	}
	return err
}

// check fails unless the split can follow the earlier splits of a Raft group.
func (s Split) check(parent object.RaftGroupID, earlier []Split) error {
	if s.Child <= parent || len(s.Machines) == 0 {
		return fmt.Errorf("invalid split of Raft group %d: the child must have a higher ID and a state machine", parent)
	}
	for i, id := range s.Machines {
		if _, moved := childOf(earlier, id); moved || slices.Contains(s.Machines[:i], id) {
			return fmt.Errorf("invalid split of Raft group %d: state machine %d would leave it twice", parent, id)
		}
	}
	return nil
}

// parts returns the parts of the state store that hold the state machines.
func (s Split) parts() (parts []uint32) {
	for _, id := range s.Machines {
		parts = append(parts, uint32(id))
	}
	return parts
}

// Splits returns the splits that this replica has applied or received in a state transfer, oldest first. The caller
// must not modify the result.
func (g *RaftGroup) Splits() []Split { return *g.splits.Load() }

// HasSplit reports whether Splits contains the split that created a Raft group.
func (g *RaftGroup) HasSplit(child object.RaftGroupID) bool {
	return slices.ContainsFunc(g.Splits(), func(s Split) bool { return s.Child == child })
}

// ChildOf returns the Raft group to which one of Splits has assigned a state machine.
func (g *RaftGroup) ChildOf(id object.StateMachineID) (child object.RaftGroupID, moved bool) {
	return childOf(g.Splits(), id)
}

func childOf(splits []Split, id object.StateMachineID) (child object.RaftGroupID, moved bool) {
	for _, s := range splits {
		if slices.Contains(s.Machines, id) {
			return s.Child, true
		}
	}
	return 0, false
}

func decodeSplits(text []byte) (splits []Split, err error) {
	if len(text) == 0 {
		return nil, nil
	}
	if err := format.Unmarshal(text, &splits); err != nil {
		return nil, fmt.Errorf("%w: list of splits: %v", storage.ErrCorrupt, err)
	}
	return splits, nil
}

// openSplits reads the splits from the state, which a state transfer may have replaced.
func (a *applier) openSplits() error {
	text, _, err := a.space.Meta(keySplits)
	if err != nil {
		return err
	}
	splits, err := decodeSplits(text)
	if err != nil {
		return err
	}
	// A state transfer may have skipped the split's log entry. The new state lacks the data of these state machines, so they must
	// not be reopened as empty ones.
	for _, s := range splits {
		a.retire(s.Machines)
	}
	a.g.splits.Store(&splits)
	return nil
}

// retire disables the open Machines among the given ones.
func (a *applier) retire(ids []object.StateMachineID) {
	h := a.g.host
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, id := range ids {
		if m := a.machines[id]; m != nil {
			m.moved.Store(true)
			delete(a.machines, id)
			if h.machines[id] == m {
				delete(h.machines, id)
			}
		}
	}
}

// hasMoved reports whether a split has taken the state machine of any of the commands.
func (a *applier) hasMoved(commands ...AddressedCommand) bool {
	return slices.ContainsFunc(commands, func(c AddressedCommand) bool {
		if a.machines[c.To] != nil {
			return false
		}
		_, moved := a.g.ChildOf(c.To)
		return moved
	})
}

// notExecuted is the result of a proposal that is in the log but had no effect. The proposer gets err.
type notExecuted struct{ err error }

// applySplit applies a log entry of kind entrySplit. The batch contains no earlier entry.
func (a *applier) applySplit(l *raft.Log) ([]any, error) {
	var entry splitEntry
	if err := format.Unmarshal(l.Data[1:], &entry); err != nil {
		return nil, fmt.Errorf("%w: %v", errEntry, err)
	}
	g := a.g
	switch {
	case g.HasSplit(entry.Child):
		return []any{nil}, nil
	// The proposer lost its leadership before the entry was appended. The leader of the entry's term may not have stopped its
	// reads, and could miss writes in the child.
	case entry.Term != l.Term:
		return []any{notExecuted{&transport.NotLeader{}}}, nil
	}
	if err := entry.check(g.id, g.Splits()); err != nil {
		return nil, err
	}
	splits := append(slices.Clone(g.Splits()), entry.Split)
	text, err := json.Marshal(splits)
	if err != nil {
		return nil, err
	}
	// The tombstones are in the batch that gives the data away. After a crash, the replica either applies this entry again or
	// finds the split complete in the state store.
	a.batch.SetMeta(keySplits, text)
	err = a.commitWith(func() error {
		g.stateSwap.Lock() // a state transfer must not combine the old parts with the new list of splits
		defer g.stateSwap.Unlock()
		// The state machines are disabled before their data changes its owner. A read that overlaps the change then fails its
		// final CheckOwned.
		a.retire(entry.Machines)
		if err := g.host.createChild(g.id, a.batch, l.Index, a.clock.Last(), &entry); err != nil {
			return err
		}
		// The split is published only after the child's replica is stored. A node that saw it earlier could start an empty
		// replica of the child, and createChild would then delete this copy of the data.
		g.splits.Store(&splits)
		return nil
	})
	if err == nil {
		g.log.Info("split Raft group", "child", entry.Child, "machines", entry.Machines, "index", l.Index)
		g.host.cfg.SplitApplied()
	}
	return []any{nil}, err
}

// CheckOwned returns ErrMoved if a split has taken the state machine from its Raft group, or may have done so on
// another replica. The reads and holds of a Machine check this themselves. A caller that reads several state machines
// in one callback must call CheckOwned for the others, inside the callback and after reading them.
func (m *Machine) CheckOwned() error {
	// The order matters: the leader sets moved before it clears leaving.
	if leaving := m.leaving.Load(); leaving != nil && slices.Contains(*leaving, m.id) || m.moved.Load() {
		return ErrMoved
	}
	return nil
}

// readOwned calls fn, and discards its result if the state machine may have moved.
func (m *Machine) readOwned(fn func() error) error {
	err := fn()
	// The check follows the read. After an earlier check, a pause could let the split complete and the child accept writes that
	// fn does not see.
	if moved := m.CheckOwned(); moved != nil {
		return moved
	}
	return err
}

// RaftGroupOf returns the replica that has a state machine, given a Raft group that it belonged to at some time. It follows
// the splits that this node has applied, and returns nil if it reaches a Raft group that does not run here.
func (h *Host) RaftGroupOf(id object.StateMachineID, earlier object.RaftGroupID) *RaftGroup {
	for g := h.RaftGroup(earlier); g != nil; {
		child, moved := g.ChildOf(id)
		if !moved {
			return g
		}
		g = h.RaftGroup(child)
	}
	return nil
}
