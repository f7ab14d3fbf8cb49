package outcomes

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/object"
)

// senderWindow holds the outcomes of one node's commands, from sequence number base onwards. Earlier outcomes are
// forgotten, because the sender acknowledged them or newer ones evicted them. The contents depend only on the log.
type senderWindow struct {
	node        object.NodeID
	incarnation uint64
	base        uint64
	results     []savedOutcome // for the sequence numbers base, base+1, ...
	bytes       int            // total size of the outcomes in results
	stored      []recordRef    // in log order; the last record has the current base
	storedBase  uint64         // the base in the last stored record

	// Changes made by the log entry that is being applied:
	touched   bool
	fresh     []byte // encoded (sequence, outcome) pairs to store
	freshLast uint64 // the highest sequence number in fresh
	obsolete  bool   // the stored records must be deleted
}

// savedOutcome is the outcome of one command. If executed is true and outcome is nil, the outcome was too large to
// save.
type savedOutcome struct {
	executed bool
	outcome  []byte
}

// Limits for one sender. maxWindowBytes limits the total size of its outcomes and WindowSize their number. For an
// outcome larger than maxOutcomeBytes, only the fact of execution is saved. Changing these limits would change the
// result of replaying existing logs.
const (
	maxWindowBytes  = 4 << 20
	WindowSize      = 1 << 17
	maxOutcomeBytes = 64 << 10
)

// admit returns the verdict for a command, and forgets the outcomes that the command acknowledges.
func (s *senderWindow) admit(id object.CommandID, acknowledged uint64) (Verdict, []byte) {
	if id.Incarnation < s.incarnation {
		return Expired, nil
	}
	if id.Incarnation > s.incarnation {
		*s = senderWindow{node: s.node, incarnation: id.Incarnation, stored: s.stored, touched: s.touched, obsolete: true}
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

// forget advances the window's base and drops the outcomes below it.
func (s *senderWindow) forget(base uint64) {
	for s.base < base && len(s.results) > 0 {
		s.bytes -= len(s.results[0].outcome)
		s.results[0] = savedOutcome{}
		s.results = s.results[1:]
		s.base++
	}
	s.base = max(s.base, base)
}

// remember saves the outcome of an admitted command and queues it for storing.
func (s *senderWindow) remember(sequence uint64, outcome []byte) {
	if len(outcome) > maxOutcomeBytes {
		outcome = nil
	}
	s.fresh = binary.AppendUvarint(s.fresh, sequence)
	s.fresh = binary.AppendUvarint(s.fresh, uint64(len(outcome)))
	s.fresh = append(s.fresh, outcome...)
	s.freshLast = max(s.freshLast, sequence)
	s.keep(sequence, outcome)
}

// keep adds an outcome to the window, and evicts the oldest ones if a limit is exceeded.
func (s *senderWindow) keep(sequence uint64, outcome []byte) {
	if sequence < s.base {
		return
	}
	if sequence-s.base >= WindowSize {
		s.forget(sequence - WindowSize + 1)
	}
	i := int(sequence - s.base)
	for len(s.results) <= i {
		s.results = append(s.results, savedOutcome{})
	}
	s.results[i] = savedOutcome{executed: true, outcome: outcome}
	s.bytes += len(outcome)
	for s.bytes > maxWindowBytes {
		s.forget(s.base + 1)
	}
}
