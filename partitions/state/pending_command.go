package state

import (
	"maps"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// PendingCommand stands in for the outcome of a command that waits in the lock queue. Apply returns the same
// PendingCommand for every retry while the command waits.
//
// It completes, on every replica, when the log entry that executes the command is committed to the store. If the
// machine is closed, or reopened because a Raft snapshot replaced its state, it completes with a nil outcome. The
// fate of the command is then unknown here, and the caller should resend it with the same id.
type PendingCommand struct {
	done    chan struct{}
	outcome any // set before done is closed
	body    command.Body
}

// Body returns the waiting command. The caller must not modify it.
func (p *PendingCommand) Body() command.Body { return p.body }

// Done returns a channel that is closed when Outcome is available.
func (p *PendingCommand) Done() <-chan struct{} { return p.done }

// Outcome returns the command's result, of the same type that Apply would have returned. It returns nil if the
// machine was closed or reopened. Call it only after Done is closed.
func (p *PendingCommand) Outcome() any {
	select {
	case <-p.done:
		return p.outcome
	default:
		return nil
	}
}

// pendingCommandSet holds the incomplete PendingCommands by command id. It remains usable after Close, so that no
// caller waits forever.
type pendingCommandSet struct {
	mu     sync.Mutex
	open   map[object.CommandID]*PendingCommand // guarded by mu
	closed bool                                 // guarded by mu
}

// getOrCreate returns the PendingCommand for a queued command. It retains body.
func (s *pendingCommandSet) getOrCreate(id object.CommandID, body command.Body) *PendingCommand {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.open[id]; p != nil {
		return p
	}
	p := &PendingCommand{done: make(chan struct{}), body: body}
	if s.closed {
		close(p.done)
		return p
	}
	if s.open == nil {
		s.open = make(map[object.CommandID]*PendingCommand)
	}
	s.open[id] = p
	return p
}

// finish completes the PendingCommand for id. A second call does nothing.
func (s *pendingCommandSet) finish(id object.CommandID, outcome any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.open[id]; p != nil {
		delete(s.open, id)
		p.outcome = outcome
		close(p.done)
	}
}

// finishAll completes all PendingCommands with a nil outcome. If closed is true, those created later also complete
// immediately.
func (s *pendingCommandSet) finishAll(closed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = s.closed || closed
	for _, p := range s.open {
		close(p.done)
	}
	clear(s.open)
}

// Waiting returns the commands in the lock queue, and those that left it in a log entry whose batch is not
// committed yet. It may be called at any time.
func (m *Machine) Waiting() []*PendingCommand {
	m.pendingCommands.mu.Lock()
	defer m.pendingCommands.mu.Unlock()
	return slices.Collect(maps.Values(m.pendingCommands.open))
}

// Close completes all PendingCommands with a nil outcome. The owner calls it when the machine will apply no more
// entries. It may be called at any time, and more than once.
func (m *Machine) Close() { m.pendingCommands.finishAll(true) }
