package planner

import "fmt"

// txnState is the state of a session's transaction. DESIGN.md has a diagram.
type txnState uint8

const (
	// noBlock means that nothing has been executed since the last transaction ended.
	noBlock txnState = iota
	// implicitBlock covers a simple query with one statement, or the extended-protocol messages up to a Sync.
	implicitBlock
	// multiStatementBlock covers a simple query with several statements.
	multiStatementBlock
	// explicitBlock lasts from the client's BEGIN to its COMMIT or ROLLBACK.
	explicitBlock
	// abortedBlock is an explicit block after an error. An implicit block is rolled back immediately instead.
	abortedBlock
	// committing covers the deferred checks, the commit itself and its replays.
	committing
)

// txnEvent is the cause of a change of txnState.
type txnEvent uint8

const (
	onFirstStatement txnEvent = iota
	onMultiStatementQuery
	onBegin
	onError
	onRollbackTo
	onCommitRequest
	onCommitted
	onRollback
)

// after returns the state that follows an event, and whether the event is legal in state s.
func (s txnState) after(e txnEvent) (next txnState, legal bool) {
	healthy := s == implicitBlock || s == multiStatementBlock || s == explicitBlock
	switch e {
	case onFirstStatement:
		return implicitBlock, s == noBlock
	case onMultiStatementQuery:
		return multiStatementBlock, s == implicitBlock
	case onBegin:
		return explicitBlock, healthy
	case onError:
		return abortedBlock, s == explicitBlock
	case onRollbackTo:
		return explicitBlock, s == abortedBlock
	case onCommitRequest:
		return committing, healthy
	case onCommitted:
		return noBlock, s == committing
	case onRollback:
		return noBlock, true
	}
	return s, false
}

// txnMachine is the state machine of a session's transactions.
type txnMachine struct {
	state txnState // only step changes it
	// serial changes when a transaction ends. A statement is restarted only in the transaction in which it started.
	serial uint64
	// inRoutine is true while a routine or DO block runs, in any state. Only the statement that started it is recorded
	// for replay, and only that statement may start a replay.
	inRoutine bool
}

// step applies an event. An illegal event is a bug that could make the session report a wrong outcome, so step panics,
// which closes the connection.
func (m *txnMachine) step(e txnEvent) {
	next, legal := m.state.after(e)
	if !legal {
		panic(fmt.Sprintf("planner: transaction event %d is illegal in state %d", e, m.state))
	}
	if m.state = next; next == noBlock {
		m.serial++
	}
}

// explicit reports whether statements behave as in a block that BEGIN has started. The statements of a routine always do.
func (m *txnMachine) explicit() bool {
	return m.state == explicitBlock || m.state == abortedBlock || m.inRoutine
}

// implicit reports whether the transaction ends with the current simple query, or at the next Sync.
func (m *txnMachine) implicit() bool {
	return m.state == implicitBlock || m.state == multiStatementBlock
}

// outsideBlock reports whether PostgreSQL would consider the current statement to be outside a transaction block.
func (m *txnMachine) outsideBlock() bool {
	return (m.state == noBlock || m.state == implicitBlock) && !m.inRoutine
}

func (m *txnMachine) aborted() bool { return m.state == abortedBlock }
