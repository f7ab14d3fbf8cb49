package main

import (
	"container/heap"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// micros is simulated time in microseconds.
type micros int64

const millisecond micros = 1000

// world holds the state of one simulation run, including its clock and event queue. Events run one at a time,
// ordered by time and then by the order in which they were scheduled. All randomness derives from the plan's seed.
type world struct {
	plan   *plan
	store  *storage.Store
	out    io.Writer // receives the trace; nil if tracing is off
	now    micros
	number uint64
	events eventQueue

	nodes      []*node
	raftGroups []*raftGroup // the oracle's Raft group, then those of partitions 1, 2, ...
	parents    []*raftGroup // Raft groups whose partitions have been split off
	keys       []keyPlan
	tables     tables
	reference  referenceTable

	clientList     []*client
	pins           []*reads.PinnedState
	records        []*txnRecord
	failure        error
	faultsDisabled bool           // set when the clients have finished
	eventCounts    map[string]int // number of events of each kind
	tasks          []*task
	clients        int // number of clients that have not finished
	steps          int
	onStep         func() // optional test hook; see task.atStep
}

// event is a function that is scheduled to run at a simulated time.
type event struct {
	at     micros
	number uint64
	do     func()
}

type eventQueue []event

func (e eventQueue) Len() int { return len(e) }
func (e eventQueue) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].number < e[j].number
}
func (e eventQueue) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *eventQueue) Push(x any)   { *e = append(*e, x.(event)) }
func (e *eventQueue) Pop() any {
	old := *e
	last := old[len(old)-1]
	old[len(old)-1] = event{}
	*e = old[:len(old)-1]
	return last
}

// after schedules a function to run after d of simulated time.
func (w *world) after(d micros, do func()) {
	w.number++
	heap.Push(&w.events, event{at: w.now + max(d, 0), number: w.number, do: do})
}

// random returns a random number generator that depends only on the seed and the name. Drawing from one generator
// therefore does not affect any other.
func (w *world) random(name string) *rand.Rand {
	h := fnv.New64a()
	_, _ = io.WriteString(h, name)
	return rand.New(rand.NewPCG(w.plan.Seed, h.Sum64()))
}

// fail ends the run with an error. Only the first failure is kept.
func (w *world) fail(format string, args ...any) {
	if w.failure == nil {
		w.failure = fmt.Errorf(format, args...)
		w.tracef("FAILURE: %v", w.failure)
	}
}

// tracef writes a line to the trace.
func (w *world) tracef(format string, args ...any) {
	if w.out != nil {
		fmt.Fprintf(w.out, "%9.3f ms  %s\n", float64(w.now)/1000, fmt.Sprintf(format, args...))
	}
}

// Limits for one run. A run that exceeds one fails, because some activity does not terminate.
const (
	maxSteps = 400_000
	maxTime  = 120_000 * millisecond
)

// run processes events until done returns true or the run fails.
func (w *world) run(done func() bool) {
	for w.failure == nil && !done() {
		if len(w.events) == 0 {
			w.fail("the run is stuck: no events are scheduled")
			return
		}
		if w.steps++; w.steps > maxSteps || w.now > maxTime {
			w.fail("the run does not terminate: %d events, %.0f ms of simulated time", w.steps, float64(w.now)/1000)
			return
		}
		e := heap.Pop(&w.events).(event)
		w.now = max(w.now, e.at)
		e.do()
	}
}

// between returns a random duration in [from, to].
func between(r *rand.Rand, from, to micros) micros {
	return from + micros(r.Int64N(int64(to-from)+1))
}
