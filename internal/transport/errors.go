package transport

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ErrUnreachable is returned by Call and DialStream if the peer cannot be reached, or is still starting and has no
// handler for the method. The request had no effect, so it is safe to retry.
var ErrUnreachable = errors.New("node is unreachable")

// ErrInterrupted is returned by Call if the connection was lost or the context ended after the request may have
// been sent. The peer may have executed the request.
var ErrInterrupted = errors.New("call was interrupted")

// ErrOverloaded is returned by Call if too many calls to the peer are in flight, or if the peer has no memory for
// the request. The request was not executed.
var ErrOverloaded = errors.New("too many pending calls to the node")

// ErrClosed is returned after Close.
var ErrClosed = errors.New("cluster transport is closed")

// NotLeader is the error that a handler returns if its node is not the leader of the call's Raft group. The call
// had no effect. Leader is empty if the leader is unknown.
type NotLeader struct {
	Leader object.NodeID
}

// Error names the leader if it is known.
func (e *NotLeader) Error() string {
	if e.Leader == "" {
		return "node is not the Raft leader, and no leader is known"
	}
	return fmt.Sprintf("node is not the Raft leader; the leader is %s", e.Leader)
}

// RemoteError carries a handler error that has no dedicated wire encoding.
type RemoteError struct {
	Node    object.NodeID
	Message string
}

// Error returns the node's name and its message.
func (e *RemoteError) Error() string { return fmt.Sprintf("node %s: %s", e.Node, e.Message) }

// noHandlerError is returned for a method that has no handler. It reaches the caller as ErrUnreachable, which
// promises that the request had no effect. If a handler itself returns ErrUnreachable from a nested call, the caller
// gets a different error, because that handler may already have had effects.
type noHandlerError struct{ method uint16 }

func (e *noHandlerError) Error() string {
	return fmt.Sprintf("no handler is registered for method 0x%04x", e.method)
}

func (e *noHandlerError) Unwrap() error { return ErrUnreachable }

// Error kinds in the wire format. Never renumber them.
const (
	wireRemote byte = iota
	wireNotLeader
	wirePostgres
	wireOverloaded
	wireInterrupted
	wireNotServed
)

// appendError encodes a handler's error.
func appendError(dst []byte, err error) []byte {
	var notLeader *NotLeader
	switch {
	case errors.As(err, &notLeader):
		return append(append(dst, wireNotLeader), notLeader.Leader...)
	case errors.Is(err, ErrOverloaded):
		return append(dst, wireOverloaded)
	case errors.Is(err, ErrInterrupted):
		return append(append(dst, wireInterrupted), err.Error()...)
	case errors.As(err, new(*noHandlerError)):
		return append(append(dst, wireNotServed), err.Error()...)
	}
	if pg := pgerror.As(err); pg != nil {
		if text, jsonErr := json.Marshal(pg); jsonErr == nil {
			return append(append(dst, wirePostgres), text...)
		}
	}
	return append(append(dst, wireRemote), err.Error()...)
}

// decodeError is the inverse of appendError.
func decodeError(from object.NodeID, b []byte) error {
	if len(b) == 0 {
		return &RemoteError{Node: from, Message: "empty error"}
	}
	text := b[1:]
	switch b[0] {
	case wireNotLeader:
		return &NotLeader{Leader: object.NodeID(text)}
	case wireOverloaded:
		return ErrOverloaded
	case wireInterrupted:
		return fmt.Errorf("node %s: %s: %w", from, text, ErrInterrupted)
	case wireNotServed:
		return fmt.Errorf("node %s: %s: %w", from, text, ErrUnreachable)
	case wirePostgres:
		e := new(pgerror.Error)
		if err := format.Unmarshal(text, e); err == nil {
			return e
		}
	}
	return &RemoteError{Node: from, Message: string(text)}
}
