package txnblock

import (
	"fmt"
)

// State is the state of a session's transaction. DESIGN.md has a diagram.
type State uint8

const (
	// NoBlock means that nothing has been executed since the last transaction ended.
	NoBlock State = iota
	// ImplicitBlock covers a simple query with one statement, or the extended-protocol messages up to a Sync.
	ImplicitBlock
	// MultiStatementBlock covers a simple query with several statements.
	MultiStatementBlock
	// ExplicitBlock lasts from the client's BEGIN to its COMMIT or ROLLBACK.
	ExplicitBlock
	// AbortedBlock is an explicit block after an error. An implicit block is rolled back immediately instead.
	AbortedBlock
	// Committing covers the deferred checks, the commit itself and its replays.
	Committing
)

// Event is the cause of a change of State.
type Event uint8

// The events. State.after lists their transitions.
const (
	OnFirstStatement Event = iota
	OnMultiStatementQuery
	OnBegin
	OnError
	OnRollbackTo
	OnCommitRequest
	OnCommitted
	OnRollback
)

// after returns the state that follows an event, and whether the event is legal in state s.
func (s State) after(e Event) (next State, legal bool) {
	healthy := s == ImplicitBlock || s == MultiStatementBlock || s == ExplicitBlock
	switch e {
	case OnFirstStatement:
		return ImplicitBlock, s == NoBlock
	case OnMultiStatementQuery:
		return MultiStatementBlock, s == ImplicitBlock
	case OnBegin:
		return ExplicitBlock, healthy
	case OnError:
		return AbortedBlock, s == ExplicitBlock
	case OnRollbackTo:
		return ExplicitBlock, s == AbortedBlock
	case OnCommitRequest:
		return Committing, healthy
	case OnCommitted:
		return NoBlock, s == Committing
	case OnRollback:
		return NoBlock, true
	}
	return s, false
}

// Machine is the state machine of a session's transactions.
type Machine struct {
	State State // only Step changes it
	// Serial changes when a transaction ends. A statement is restarted only in the transaction in which it started.
	Serial uint64
	// InRoutine is true while a routine or DO block runs, in any state. Only the statement that started it is recorded
	// for replay, and only that statement may start a replay.
	InRoutine bool
}

// Step applies an event. An illegal event is a bug that could make the session report a wrong outcome, so Step panics,
// which closes the connection.
func (m *Machine) Step(e Event) {
	next, legal := m.State.after(e)
	if !legal {
		panic(fmt.Sprintf("planner: transaction event %d is illegal in state %d", e, m.State))
	}
	m.State = next
	if next == NoBlock {
		m.Serial++
	}
}

// Explicit reports whether statements behave as in a block that BEGIN has started. The statements of a routine always do.
func (m *Machine) Explicit() bool {
	return m.State == ExplicitBlock || m.State == AbortedBlock || m.InRoutine
}

// Implicit reports whether the transaction ends with the current simple query, or at the next Sync.
func (m *Machine) Implicit() bool {
	return m.State == ImplicitBlock || m.State == MultiStatementBlock
}

// OutsideBlock reports whether PostgreSQL would consider the current statement to be outside a transaction block.
func (m *Machine) OutsideBlock() bool {
	return (m.State == NoBlock || m.State == ImplicitBlock) && !m.InRoutine
}

// Aborted reports whether an error has aborted the explicit block.
func (m *Machine) Aborted() bool { return m.State == AbortedBlock }
