package replication

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// Machine is this node's replica of one state machine. The log, leader, lease and applied index belong to the
// embedded RaftGroup, and are shared with its other state machines. A Machine is safe for concurrent use.
type Machine struct {
	*RaftGroup
	id          object.StateMachineID
	sm          StateMachine
	committer   CommitListener         // nil unless sm implements it
	participant SingleEntryParticipant // nil unless sm implements it
	space       *storage.Space
	moved       atomic.Bool // a split has taken the state machine from the Raft group

	// State for the log entry that is being applied, guarded by applier.mu.
	batch           *storage.Batch // nil between batches
	touched         bool           // the entry has commands for this state machine
	commands        [][]byte       // commands collected for Apply
	resultPositions []int          // position of each command among the entry's proposals
}

// Machine returns the replica of one of the Raft group's state machines, and opens it on first use. It returns
// ErrMoved if a split has taken the state machine.
func (g *RaftGroup) Machine(id object.StateMachineID) (*Machine, error) {
	g.applier.mu.Lock()
	m, err := g.applier.machine(id)
	g.applier.mu.Unlock()
	if err != nil {
		return nil, err
	}
	g.host.mu.Lock()
	defer g.host.mu.Unlock()
	if other := g.host.machines[id]; other != nil && other.RaftGroup.id > g.id { // a lower ID is a parent that lags
		return nil, fmt.Errorf("state machine %d already belongs to Raft group %d", id, other.RaftGroup.id)
	}
	g.host.machines[id] = m
	return m, nil
}

// StateMachine returns the state machine that RaftGroupConfig.Machine created for m.
func (m *Machine) StateMachine() StateMachine { return m.sm }

// Space returns the storage space that holds the state machine's data.
func (m *Machine) Space() *storage.Space { return m.space }

// Propose replicates and executes a command, and returns the state machine's result. The caller must not modify
// command afterwards, even after an error. See the package comment for the errors.
func (m *Machine) Propose(ctx context.Context, command []byte) (any, error) {
	cost := time.Duration(len(command)) * byteCost
	if e, ok := m.sm.(CostEstimator); ok {
		cost += e.Estimate(command)
	}
	p, err := m.Enqueue(CurrentTerm, command, cost)
	if err != nil {
		return nil, err
	}
	return p.Result(ctx)
}

// Enqueue is the asynchronous form of Propose. It adds a command to the Raft group's queue and returns immediately.
// Call Proposal.Result to wait for the result. Commands that reach the log are in the order of the calls to Enqueue
// and EnqueueSingleEntry. After an error, the command will never be in the log.
//
// The command is appended only in the given term, which is that of the caller's checks, or CurrentTerm. cost is the estimated CPU
// time to execute the command, or 0 if that is negligible. See Limits.BatchCost.
func (m *Machine) Enqueue(term uint64, command []byte, cost time.Duration) (Proposal, error) {
	return m.enqueueOne(term, AddressedCommand{m.id, command}, cost, 0)
}

// open loads the state machine.
func (m *Machine) open() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("state machine %d panicked in Open: %v\n%s", m.id, p, debug.Stack())
		}
	}()
	if err := m.sm.Open(m.space); err != nil {
		return fmt.Errorf("could not open state machine %d: %w", m.id, err)
	}
	return nil
}

// notifyCommitted reports to the state machine that its space is readable up to index.
func (m *Machine) notifyCommitted(index uint64) {
	if m.committer != nil {
		m.committer.Committed(index)
	}
}

// begin prepares the state machine for the commands of a log entry.
func (m *Machine) begin(e Entry, batch *storage.Batch) {
	if m.batch == nil {
		m.batch = batch.Part(m.space)
	}
	m.touched = true
	if m.participant != nil {
		m.participant.BeginEntry(e, m.batch)
	}
}

// execute executes a command immediately if the state machine is a SingleEntryParticipant. Otherwise it queues the
// command until m.finish is called. In both cases the command's result goes to out[at].
func (m *Machine) execute(command []byte, at int, out []any) (err error) {
	if m.participant != nil {
		out[at], err = m.participant.Execute(command)
		return err
	}
	m.commands, m.resultPositions = append(m.commands, command), append(m.resultPositions, at)
	return nil
}

// finish applies the collected commands and ends the log entry.
func (m *Machine) finish(l *raft.Log, out []any) error {
	m.touched = false
	if m.participant != nil {
		m.participant.FinishEntry()
		return nil
	}
	results, err := m.sm.Apply(Entry{Index: l.Index, Term: l.Term, Clock: &m.applier.clock, Commands: m.commands}, m.batch)
	if err != nil {
		return err
	}
	if len(results) != len(m.commands) {
		return fmt.Errorf("state machine %d returned %d results for %d commands", m.id, len(results), len(m.commands))
	}
	for i, r := range results {
		out[m.resultPositions[i]] = r
	}
	clear(m.commands)
	m.commands, m.resultPositions = m.commands[:0], m.resultPositions[:0]
	return nil
}

// Read is like RaftGroup.Read, but may also return ErrMoved.
func (m *Machine) Read(ctx context.Context, fn func() error) error {
	return m.RaftGroup.Read(ctx, func() error { return m.readOwned(fn) })
}

// ReadBetweenBatches is like RaftGroup.ReadBetweenBatches, but may also return ErrMoved.
func (m *Machine) ReadBetweenBatches(ctx context.Context, fn func() error) error {
	return m.RaftGroup.ReadBetweenBatches(ctx, func() error { return m.readOwned(fn) })
}

// ReadOnFollower is like RaftGroup.ReadOnFollower, but may also return ErrMoved.
func (m *Machine) ReadOnFollower(ctx context.Context, fn func() error) error {
	return m.RaftGroup.ReadOnFollower(ctx, func() error { return m.readOwned(fn) })
}

// ReadStale is like RaftGroup.ReadStale, but may also return ErrMoved.
func (m *Machine) ReadStale(maxStaleness time.Duration, fn func() error) error {
	return m.RaftGroup.ReadStale(maxStaleness, func() error { return m.readOwned(fn) })
}

// Hold is like RaftGroup.Hold, but may also return ErrMoved.
func (m *Machine) Hold(ctx context.Context, limit time.Duration, fn func() error) (*VisibilityHold, error) {
	return m.RaftGroup.Hold(ctx, limit, func() error { return m.readOwned(fn) })
}

// Role is like RaftGroup.Role, but a state machine that has moved to another Raft group is never leading.
func (m *Machine) Role() Role {
	role := m.RaftGroup.Role()
	role.Leading = role.Leading && !m.moved.Load()
	return role
}

// IsLeader is like RaftGroup.IsLeader, but is false for a state machine that has moved to another Raft group.
func (m *Machine) IsLeader() bool { return m.RaftGroup.IsLeader() && !m.moved.Load() }
