package outcomes

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/object"
)

// window is what is remembered of the commands of one node: those of the
// sequences from base on. What lies below is forgotten: acknowledged by the sender, or
// pushed out by newer results. All of it follows from the log.
type window struct {
	node        object.NodeID
	incarnation uint64
	base        uint64
	results     []remembered // of the sequences base, base+1, ...
	bytes       int          // of the outcomes in results
	stored      []record     // in the order of their entries; the last one tells
	storedBase  uint64       // what the last one says

	// Of the entry under execution:
	touched   bool
	fresh     []byte // (sequence, outcome)... to be stored
	freshLast uint64 // the greatest sequence in fresh
	restarted bool   // a newer incarnation has come: what is stored is void
}

// remembered is one outcome; executed without an outcome was too large to keep.
type remembered struct {
	executed bool
	outcome  []byte
}

// Bounds of what is remembered for one node: windowBytes of the results, WindowSize their number, and
// keptBytes one of them; what is larger is remembered without its content. They are part of the meaning of logs.
const (
	windowBytes = 4 << 20
	WindowSize  = 1 << 17
	keptBytes   = 64 << 10
)

// admit decides about a command and forgets what its window has acknowledged.
func (s *window) admit(id object.CommandID, acknowledged uint64) (Verdict, []byte) {
	if id.Incarnation < s.incarnation {
		return Expired, nil
	}
	if id.Incarnation > s.incarnation {
		*s = window{node: s.node, incarnation: id.Incarnation, stored: s.stored, touched: s.touched, restarted: true}
	}
	if acknowledged > s.base {
		s.forget(acknowledged)
	}
	if id.Sequence < s.base {
		return Expired, nil
	}
	if i := id.Sequence - s.base; i < uint64(len(s.results)) && s.results[i].executed {
		if s.results[i].outcome == nil {
			return Expired, nil
		}
		return Repeat, s.results[i].outcome
	}
	return Execute, nil
}

// forget moves the base up.
func (s *window) forget(base uint64) {
	for s.base < base && len(s.results) > 0 {
		s.bytes -= len(s.results[0].outcome)
		s.results[0] = remembered{}
		s.results = s.results[1:]
		s.base++
	}
	s.base = max(s.base, base)
}

// remember keeps the outcome of a command that admit let pass.
func (s *window) remember(sequence uint64, outcome []byte) {
	if len(outcome) > keptBytes {
		outcome = nil
	}
	s.fresh = binary.AppendUvarint(s.fresh, sequence)
	s.fresh = binary.AppendUvarint(s.fresh, uint64(len(outcome)))
	s.fresh = append(s.fresh, outcome...)
	s.freshLast = max(s.freshLast, sequence)
	s.keep(sequence, outcome)
}

// keep puts an outcome into the window and holds the window within its bounds.
func (s *window) keep(sequence uint64, outcome []byte) {
	if sequence < s.base {
		return
	}
	if sequence-s.base >= WindowSize {
		s.forget(sequence - WindowSize + 1)
	}
	i := int(sequence - s.base)
	for len(s.results) <= i {
		s.results = append(s.results, remembered{})
	}
	s.results[i] = remembered{executed: true, outcome: outcome}
	s.bytes += len(outcome)
	for s.bytes > windowBytes {
		s.forget(s.base + 1)
	}
}
