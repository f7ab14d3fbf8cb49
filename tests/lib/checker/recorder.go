package checker

import (
	"slices"
	"sync"
)

// Recorder collects the history of concurrent clients.
type Recorder struct {
	now     func() int64
	mu      sync.Mutex // guards history
	history History
}

// NewRecorder returns a Recorder that uses now as its clock. The clock must be monotonic.
func NewRecorder(now func() int64) *Recorder { return &Recorder{now: now} }

// Recording is a transaction in progress. It is not safe for concurrent use.
type Recording struct {
	rec *Recorder
	t   Transaction
}

// Begin starts recording a transaction. Call it before the client sends the first statement.
func (r *Recorder) Begin(process int) *Recording {
	return &Recording{rec: r, t: Transaction{Process: process, Invoke: r.now()}}
}

// Append records an append. Call it without waiting to learn whether the append took effect.
func (t *Recording) Append(key string, value int64) {
	t.add(Operation{Kind: Append, Key: key, Value: value})
}

// List records the result of reading a list. The Recording takes ownership of the slice.
func (t *Recording) List(key string, values []int64) {
	t.add(Operation{Kind: List, Key: key, Values: values})
}

// Write records a write. Call it without waiting to learn whether the write took effect.
func (t *Recording) Write(key string, value int64) {
	t.add(Operation{Kind: Write, Key: key, Value: value})
}

// Read records the value that a read returned.
func (t *Recording) Read(key string, value int64) {
	t.add(Operation{Kind: Read, Key: key, Value: value})
}

// ReadAbsent records that a read found no value.
func (t *Recording) ReadAbsent(key string) {
	t.add(Operation{Kind: Read, Key: key, Absent: true})
}

func (t *Recording) add(o Operation) { t.t.Operations = append(t.t.Operations, o) }

// Committed ends a transaction whose commit was acknowledged.
func (t *Recording) Committed() { t.end(Committed) }

// Failed ends a transaction that had no effect.
func (t *Recording) Failed() { t.end(Failed) }

// Unknown ends a transaction that may have taken effect or may do so later.
func (t *Recording) Unknown() { t.end(Unknown) }

func (t *Recording) end(o Outcome) {
	t.t.Outcome, t.t.Complete = o, t.rec.now()
	t.rec.mu.Lock()
	defer t.rec.mu.Unlock()
	t.rec.history.Transactions = append(t.rec.history.Transactions, t.t)
}

// History returns the transactions that have ended so far.
func (r *Recorder) History() *History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return &History{Transactions: slices.Clone(r.history.Transactions)}
}
