package usage

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Kind classifies a finished statement.
type Kind uint8

// The kinds of statements. A statement that ends with an error has the kind Failed, whatever its command.
const (
	Select Kind = iota
	Insert
	Update
	Delete
	Commit
	Other
	Failed
	kindCount
)

// String returns the kind's name in lower case.
func (k Kind) String() string {
	return [...]string{"select", "insert", "update", "delete", "commit", "other", "failed"}[k]
}

// KindOf returns the kind of a successful statement, given its command tag.
func KindOf(tag string) Kind {
	switch command, _, _ := strings.Cut(tag, " "); command {
	case "SELECT":
		return Select
	case "INSERT":
		return Insert
	case "UPDATE":
		return Update
	case "DELETE":
		return Delete
	case "COMMIT":
		return Commit
	}
	return Other
}

// LatencyBounds holds the inclusive upper bounds of the buckets of a Histogram.
var LatencyBounds = [...]time.Duration{
	25 * time.Microsecond, 50 * time.Microsecond, 100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond,
	50 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second, time.Minute,
}

// Histogram is a distribution of statement latencies.
type Histogram struct {
	// Buckets holds one count per element of LatencyBounds, followed by the count of longer statements. The counts
	// are not cumulative.
	Buckets [len(LatencyBounds) + 1]uint64 `json:"buckets"`
	Seconds float64                        `json:"seconds"` // sum of the latencies
}

// Count returns the number of statements.
func (h Histogram) Count() (n uint64) {
	for _, count := range h.Buckets {
		n += count
	}
	return n
}

// Add returns the distribution of the statements of both histograms.
func (h Histogram) Add(other Histogram) Histogram {
	for i := range h.Buckets {
		h.Buckets[i] += other.Buckets[i]
	}
	h.Seconds += other.Seconds
	return h
}

// WorkloadTotals describes the statements that a node's clients have run since the node started.
type WorkloadTotals struct {
	ByKind [kindCount]Histogram // indexed by Kind
	// Errors counts the failed statements by SQLSTATE class. Uncommon classes share the key "other".
	Errors map[string]uint64
	// ConcurrencyErrors counts the failed statements by the names in concurrencyConditions.
	ConcurrencyErrors map[string]uint64
	Restarts          uint64 // times that a statement was started again after a conflict or a schema change
	Replays           uint64 // times that a transaction was replayed after a conflict
	Calls             uint64 // calls of user-defined routines, except by triggers
}

// All returns the distribution of the statements of all kinds.
func (t WorkloadTotals) All() (all Histogram) {
	for _, h := range t.ByKind {
		all = all.Add(h)
	}
	return all
}

// errorClasses lists the SQLSTATE classes that are counted separately. The list is fixed because a client can raise
// an error of any class.
var errorClasses = []string{"0A", "22", "23", "25", "40", "42", "53", "54", "55", "57", "58", "XX", otherClass}

const otherClass = "other"

// concurrencyConditions has PostgreSQL's names for the errors that concurrent transactions cause.
var concurrencyConditions = map[string]string{
	pgerror.SerializationFailure: "serialization_failure",
	pgerror.DeadlockDetected:     "deadlock_detected",
	pgerror.LockNotAvailable:     "lock_not_available",
}

// Workload counts the statements of a node. The zero value is ready to use, and it is safe for concurrent use.
type Workload struct {
	// Each session writes to one stripe, so that processors rarely share a cache line.
	stripes [stripes][kindCount]struct {
		buckets [len(LatencyBounds) + 1]atomic.Uint64
		nanos   atomic.Uint64
	}
	restarts, replays, calls atomic.Uint64

	mu                        sync.Mutex // guards the fields below
	errors, concurrencyErrors map[string]uint64
}

// Count records a finished statement. session is any number that identifies the session.
func (w *Workload) Count(session uint32, kind Kind, latency time.Duration) {
	bucket := 0
	for bucket < len(LatencyBounds) && latency > LatencyBounds[bucket] {
		bucket++
	}
	h := &w.stripes[session%stripes][kind]
	h.buckets[bucket].Add(1)
	h.nanos.Add(uint64(max(latency, 0)))
}

// CountError records the SQLSTATE of a failed statement.
func (w *Workload) CountError(sqlstate string) {
	class := sqlstate[:min(2, len(sqlstate))]
	if !slices.Contains(errorClasses, class) {
		class = otherClass
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.errors == nil {
		w.errors, w.concurrencyErrors = make(map[string]uint64), make(map[string]uint64)
	}
	w.errors[class]++
	if name, ok := concurrencyConditions[sqlstate]; ok {
		w.concurrencyErrors[name]++
	}
}

// CountCall records a call of a user-defined routine.
func (w *Workload) CountCall() { w.calls.Add(1) }

// CountRestart records that a statement is started again.
func (w *Workload) CountRestart() { w.restarts.Add(1) }

// CountReplay records that a transaction is replayed.
func (w *Workload) CountReplay() { w.replays.Add(1) }

// Totals returns the current counts.
func (w *Workload) Totals() WorkloadTotals {
	t := WorkloadTotals{Errors: make(map[string]uint64), Restarts: w.restarts.Load(), Replays: w.replays.Load(), Calls: w.calls.Load()}
	for s := range w.stripes {
		for kind := range t.ByKind {
			from, to := &w.stripes[s][kind], &t.ByKind[kind]
			for i := range to.Buckets {
				to.Buckets[i] += from.buckets[i].Load()
			}
			to.Seconds += float64(from.nanos.Load()) / float64(time.Second)
		}
	}
	for _, class := range errorClasses {
		t.Errors[class] = 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.Copy(t.Errors, w.errors)
	t.ConcurrencyErrors = make(map[string]uint64)
	for _, name := range concurrencyConditions {
		t.ConcurrencyErrors[name] = w.concurrencyErrors[name]
	}
	return t
}
