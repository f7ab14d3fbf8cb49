package stmt

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// SequenceRun decides which sequence values of a session may come from the node's blocks.
//
// A value must follow those of all work that the statement can have seen, so the first one comes from the oracle. Further
// values may come from a block until the statement next hears from a partition, where it may have read or locked a newer row.
// A bulk statement thus asks the oracle at most once more per round of requests.
//
// The zero value is ready to use, and a nil run never continues.
type SequenceRun struct {
	stats  *routing.Stats // of the latest statement that started; nil after any statement has ended
	rounds int64          // the statement's rounds when drawn was last cleared
	drawn  []object.OID
}

// Begin starts the run of a statement.
func (r *SequenceRun) Begin(stats *routing.Stats) {
	if r != nil {
		*r = SequenceRun{stats: stats, drawn: r.drawn[:0]}
	}
}

// End ends the run. If the statement was in a routine, its caller gets no further values from blocks.
func (r *SequenceRun) End() { r.Begin(nil) }

// continues records a call for a sequence, and reports whether the run already had one.
func (r *SequenceRun) continues(sequence object.OID) bool {
	if r == nil || r.stats == nil {
		return false
	}
	if _, rounds := r.stats.PartitionsAndRounds(); rounds != r.rounds {
		r.rounds = rounds
		r.drawn = r.drawn[:0]
	}
	if slices.Contains(r.drawn, sequence) {
		return true
	}
	r.drawn = append(r.drawn, sequence)
	return false
}

// OrdersNextValues records a call for the values of a sequence. It reports whether they must follow all values that any node has
// returned. d is nil if the sequence has been dropped.
func (s *Settings) OrdersNextValues(d *catalog.Definition) bool {
	if s.OrderedSequences || d == nil {
		return true
	}
	return !d.Sequence.AllowsDisorder() && !s.SequenceRun.continues(d.OID)
}
