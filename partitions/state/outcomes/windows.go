package outcomes

import (
	"github.com/ssmr/ssmr/internal/object"
)

// Windows are what is remembered, for each node that has sent commands. They belong to the goroutine that applies.
type Windows struct {
	prefix  byte
	of      map[object.NodeID]*window
	last    *window   // that was asked for
	touched []*window // by the entry under execution
	key     []byte
	value   []byte
}

// MaxSenders bounds the nodes whose results are remembered. It is part of the meaning of logs.
const MaxSenders = 1024

// New makes windows that are stored under keys that begin with a byte.
func New(prefix byte) Windows { return Windows{prefix: prefix, of: make(map[object.NodeID]*window)} }

// Senders counts the nodes.
func (w *Windows) Senders() int { return len(w.of) }

// Verdict says what is to be done with a command.
type Verdict uint8

const (
	// Execute it; Remember is called then, or Answer in a later entry.
	Execute Verdict = iota
	// Repeat its outcome.
	Repeat
	// Expired: nobody knows any more whether it was executed.
	Expired
	// Full: there are too many senders.
	Full
)

// find returns the window of a node; nil: there is none.
func (w *Windows) find(node object.NodeID) *window {
	if w.last == nil || w.last.node != node {
		w.last = w.of[node]
	}
	return w.last
}

// Admit decides about a command, and forgets those below acknowledged, whose outcomes its sender has. The outcome is
// that of a command that is to be repeated.
func (w *Windows) Admit(id object.CommandID, acknowledged uint64) (v Verdict, outcome []byte) {
	s := w.find(id.Node)
	if s == nil {
		if len(w.of) >= MaxSenders {
			return Full, nil
		}
		s = &window{node: id.Node, incarnation: id.Incarnation}
		w.of[id.Node] = s
	}
	w.touch(s)
	return s.admit(id, acknowledged)
}

func (w *Windows) touch(s *window) {
	if !s.touched {
		s.touched = true
		w.touched = append(w.touched, s)
	}
}

// Remember notes the outcome of a command that was admitted in this entry; nil: it has none that is kept.
func (w *Windows) Remember(id object.CommandID, outcome []byte) {
	w.find(id.Node).remember(id.Sequence, outcome)
}

// Awaits reports whether the outcome of a command that is not in this entry may be asked for still.
func (w *Windows) Awaits(id object.CommandID) bool {
	s := w.find(id.Node)
	return s != nil && s.incarnation == id.Incarnation && s.base <= id.Sequence
}

// Answer is Remember for a command that Awaits is true for.
func (w *Windows) Answer(id object.CommandID, outcome []byte) {
	w.touch(w.find(id.Node))
	w.Remember(id, outcome)
}

// Has reports whether a command that Awaits is true for was executed.
func (w *Windows) Has(id object.CommandID) bool {
	s := w.find(id.Node)
	i := id.Sequence - s.base
	return i < uint64(len(s.results)) && s.results[i].executed
}

// Restarted reports whether a newer incarnation of a node has sent something.
func (w *Windows) Restarted(node object.NodeID, incarnation uint64) bool {
	s := w.find(node)
	return s != nil && s.incarnation > incarnation
}
