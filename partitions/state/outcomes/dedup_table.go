package outcomes

import (
	"github.com/ssmr/ssmr/internal/object"
)

// DedupTable holds a window of recent command outcomes for each sender node. It is owned by the apply goroutine.
type DedupTable struct {
	prefix   byte
	bySender map[object.NodeID]*senderWindow
	last     *senderWindow   // the most recently used window
	touched  []*senderWindow // windows used by the current log entry
	key      []byte
	value    []byte
}

// MaxSenders limits the number of nodes whose outcomes are saved. Changing it would change the result of replaying
// existing logs.
const MaxSenders = 1024

// New returns an empty table whose store keys begin with prefix.
func New(prefix byte) DedupTable {
	return DedupTable{prefix: prefix, bySender: make(map[object.NodeID]*senderWindow)}
}

// Senders returns the number of sender nodes.
func (w *DedupTable) Senders() int { return len(w.bySender) }

// Verdict is the result of checking a command for duplicates.
type Verdict uint8

const (
	// Execute means that the command is new. After executing it, call Remember, or RememberDeferred if it runs in a
	// later log entry.
	Execute Verdict = iota
	// Repeat means that the command is a duplicate. Answer it with the saved outcome.
	Repeat
	// Expired means that the command's outcome is no longer known. It may or may not have been executed.
	Expired
	// Full means that the sender is new and the table already has MaxSenders senders.
	Full
)

// find returns the window of a node, or nil if it has none.
func (w *DedupTable) find(node object.NodeID) *senderWindow {
	if w.last == nil || w.last.node != node {
		w.last = w.bySender[node]
	}
	return w.last
}

// Admit returns the verdict for a command. If the verdict is Repeat, it also returns the saved outcome. The sender
// has received all outcomes with sequence numbers below the parameter acknowledged, so Admit forgets those.
func (w *DedupTable) Admit(id object.CommandID, acknowledged uint64) (v Verdict, outcome []byte) {
	s := w.find(id.Node)
	if s == nil {
		if len(w.bySender) >= MaxSenders {
			return Full, nil
		}
		s = &senderWindow{node: id.Node, incarnation: id.Incarnation}
		w.bySender[id.Node] = s
	}
	w.touch(s)
	return s.admit(id, acknowledged)
}

func (w *DedupTable) touch(s *senderWindow) {
	if !s.touched {
		s.touched = true
		w.touched = append(w.touched, s)
	}
}

// Remember saves the outcome of a command that was admitted in the current log entry. With a nil outcome, only the
// fact of execution is saved.
func (w *DedupTable) Remember(id object.CommandID, outcome []byte) {
	w.find(id.Node).remember(id.Sequence, outcome)
}

// ForgetOutcomes deletes all saved outcomes, and keeps only the facts of execution.
func (w *DedupTable) ForgetOutcomes() {
	for _, s := range w.bySender {
		w.touch(s)
		s.fresh, s.freshLast, s.bytes, s.obsolete = s.fresh[:0], 0, 0, true
		for i, r := range s.results {
			if r.executed {
				s.remember(s.base+uint64(i), nil)
			}
		}
	}
}

// InWindow reports whether a command is still in its sender's window, which means that the sender may still ask for
// its outcome. It is meant for commands that were admitted in an earlier log entry.
func (w *DedupTable) InWindow(id object.CommandID) bool {
	s := w.find(id.Node)
	return s != nil && s.incarnation == id.Incarnation && s.base <= id.Sequence
}

// RememberDeferred is like Remember, for a command that was admitted in an earlier log entry. The caller must first
// check the command with InWindow.
func (w *DedupTable) RememberDeferred(id object.CommandID, outcome []byte) {
	w.touch(w.find(id.Node))
	w.Remember(id, outcome)
}

// Has reports whether a command was executed. The caller must first check the command with InWindow.
func (w *DedupTable) Has(id object.CommandID) bool {
	s := w.find(id.Node)
	i := id.Sequence - s.base
	return i < uint64(len(s.results)) && s.results[i].executed
}

// Restarted reports whether a newer incarnation of the node has sent a command.
func (w *DedupTable) Restarted(node object.NodeID, incarnation uint64) bool {
	s := w.find(node)
	return s != nil && s.incarnation > incarnation
}
