package state

import (
	"maps"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Pending is what Apply gives in place of the outcome of a command that waits in the
// queue. Repeats of the command are given the same one while it waits.
//
// On every replica it is done when the entry that has executed the command is
// committed. Where the machine is opened anew, because the state was replaced by that
// of another replica, or closed, it is done with the outcome nil: what becomes of the
// command is not known here. Who waits sends it again, with the same id.
type Pending struct {
	done    chan struct{}
	outcome any // set before done is closed
	body    command.Body
}

// Body is what the command does. It must not be changed.
func (p *Pending) Body() command.Body { return p.body }

// Done is closed when Outcome can be had.
func (p *Pending) Done() <-chan struct{} { return p.done }

// Outcome returns the answer to the command, of the type that Apply would have given;
// nil where the machine was closed or opened anew. It is to be called after Done.
func (p *Pending) Outcome() any {
	select {
	case <-p.done:
		return p.outcome
	default:
		return nil
	}
}

// pendings are those that are not done, by command. They outlive Close, so that who waits never
// waits for ever.
type pendings struct {
	mu     sync.Mutex
	open   map[object.CommandID]*Pending // guarded by mu
	closed bool                          // guarded by mu
}

// of returns that of a command in the queue. The body is kept.
func (s *pendings) of(id object.CommandID, body command.Body) *Pending {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.open[id]; p != nil {
		return p
	}
	p := &Pending{done: make(chan struct{}), body: body}
	if s.closed {
		close(p.done)
		return p
	}
	if s.open == nil {
		s.open = make(map[object.CommandID]*Pending)
	}
	s.open[id] = p
	return p
}

// finish ends one. Ending it again does nothing.
func (s *pendings) finish(id object.CommandID, outcome any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.open[id]; p != nil {
		delete(s.open, id)
		p.outcome = outcome
		close(p.done)
	}
}

// finishAll ends all that there are; with closed also all that are to come.
func (s *pendings) finishAll(closed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = s.closed || closed
	for _, p := range s.open {
		close(p.done)
	}
	clear(s.open)
}

// Waiting returns the commands in the queue, and those that have left it in an entry that is not committed yet. It may be
// called at any time.
func (m *Machine) Waiting() []*Pending {
	m.pendings.mu.Lock()
	defer m.pendings.mu.Unlock()
	return slices.Collect(maps.Values(m.pendings.open))
}

// Close ends what waits for commands in the queue; their outcome is nil. The owner
// calls it when the machine will apply nothing any more. It may be called at any time,
// and again.
func (m *Machine) Close() { m.pendings.finishAll(true) }
