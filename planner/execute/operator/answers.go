package operator

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/plan"
)

// answers are the values that a subquery has had for values of the outer row: many rows often have few of these. The
// zero value has none.
type answers struct {
	memory Memory
	known  map[string]datum.Datum // by the arguments, as a tuple
	key    []byte                 // of what is looked for; empty: it is not kept
	asked  int
	found  int
}

// Where fewer than one of seldomAnswered was found among the first triedAnswers, none are kept any more.
const (
	triedAnswers   = 1024
	seldomAnswered = 16
	answerBytes    = 96 // is about what one takes beside its key and its value
)

// maxAnswerKey bounds the arguments whose value is kept: each subquery has room for its last key, which is not counted.
const maxAnswerKey = 4 << 10

// find returns the value for some arguments. It may have been another one that they equal: they are told apart by how they are
// written, as 1.0 and 1.
func (a *answers) find(s *plan.Subquery, args []datum.Datum) (datum.Datum, bool) {
	if a.key = a.key[:0]; !s.Repeatable || a.asked >= triedAnswers && a.found < a.asked/seldomAnswered {
		if a.known != nil {
			a.memory.Release()
			a.known = nil
		}
		return datum.Datum{}, false
	}
	size := int64(0)
	for i := range args {
		size += args[i].LeastBytes()
	}
	if size > maxAnswerKey {
		return datum.Datum{}, false
	}
	a.key = datum.AppendTuple(a.key, args)
	a.asked++
	value, known := a.known[string(a.key)]
	if known {
		a.found++
	}
	return value, known
}

// add keeps the value for what was looked for. Where there is no room for it the others go.
func (a *answers) add(r *Runtime, value datum.Datum) {
	if len(a.key) == 0 {
		return
	}
	if a.known == nil {
		a.known, a.memory = map[string]datum.Datum{}, r.Memory("The subquery")
	}
	size := int64(len(a.key)) + value.MemoryBytes() + answerBytes
	if a.memory.used+size > a.memory.limit || !a.memory.held.Offer(size) {
		a.memory.Release()
		clear(a.known)
		return
	}
	a.memory.count(size)
	if own, err := value.Clone(r.Env); err == nil {
		a.known[string(a.key)] = own
	}
}
