package usage

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// Size limits of a StatementStats.
const (
	MaxStatements     = 5000
	MaxText           = 8 << 10 // maximum bytes per statement text; the caller truncates it
	maxTotalTextBytes = 8 << 20 // maximum bytes of all statement texts together
)

// Key identifies an entry in a StatementStats. Statements that differ only in their constants have the same Query.
type Key struct {
	Role     object.RoleID
	Database object.OID
	Query    int64
}

// Statement holds the accumulated statistics for one Key.
type Statement struct {
	Key
	Text string
	Totals
}

// StatementStats accumulates statistics per statement. The zero value is an empty table that is ready to use.
type StatementStats struct {
	entries sync.Map // maps Key to *statementEntry; writers hold mu

	mu          sync.Mutex // guards the fields below
	size, bytes int
	evictions   int64
	reset       time.Time
}

// stripes is the number of separately locked counters per statement. Striping reduces contention between sessions
// that run the same statement.
const stripes = 8

type statementEntry struct {
	key     Key
	text    string
	stripes [stripes]struct {
		mu   sync.Mutex // guards sums
		sums Totals
	}
	// weight is the entry's decayed call count as of the last eviction; entries with the lowest weight are evicted
	// first. callsAtLastEviction is the number of calls that are already included in weight. StatementStats.mu guards both
	// fields.
	weight              float64
	callsAtLastEviction int64
}

func (e *statementEntry) sums() (all Totals) {
	for i := range e.stripes {
		s := &e.stripes[i]
		s.mu.Lock()
		all.add(s.sums)
		s.mu.Unlock()
	}
	return all
}

// Count records one call. It stores text if the key is new. session is any number that identifies the session; it
// selects the lock stripe.
func (t *StatementStats) Count(key Key, text string, session uint32, c Call) {
	e, known := t.entries.Load(key)
	if !known {
		e = t.insert(key, text)
	}
	s := &e.(*statementEntry).stripes[session%stripes]
	s.mu.Lock()
	s.sums.add(totalsOf(c))
	s.mu.Unlock()
}

func (t *StatementStats) insert(key Key, text string) *statementEntry {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e, known := t.entries.Load(key); known {
		return e.(*statementEntry)
	}
	if t.size >= MaxStatements || t.bytes+len(text) > maxTotalTextBytes {
		t.evict()
	}
	e := &statementEntry{key: key, text: text}
	t.entries.Store(key, e)
	t.size++
	t.bytes += len(text)
	return e
}

// decayFactor is the factor by which each eviction reduces the weight of earlier calls.
const decayFactor = 0.99

// evict frees 5% of the table's capacity, so that not every new statement causes an eviction. The caller holds mu.
func (t *StatementStats) evict() {
	all := t.all()
	for _, e := range all {
		calls := e.sums().Calls
		e.weight, e.callsAtLastEviction = e.weight*decayFactor+float64(calls-e.callsAtLastEviction), calls
	}
	slices.SortFunc(all, func(a, b *statementEntry) int { return cmp.Compare(a.weight, b.weight) })
	for ; t.size > MaxStatements-MaxStatements/20 || t.bytes > maxTotalTextBytes-maxTotalTextBytes/20; all = all[1:] {
		t.remove(all[0])
	}
	t.evictions++
}

func (t *StatementStats) remove(e *statementEntry) {
	t.entries.Delete(e.key)
	t.size--
	t.bytes -= len(e.text)
}

func (t *StatementStats) all() (list []*statementEntry) {
	for _, e := range t.entries.Range {
		list = append(list, e.(*statementEntry))
	}
	return list
}

// Statements returns the statistics of all statements, in order of decreasing total time.
func (t *StatementStats) Statements() (list []Statement) {
	for _, e := range t.all() {
		if sums := e.sums(); sums.Calls > 0 {
			list = append(list, Statement{e.key, e.text, sums})
		}
	}
	slices.SortFunc(list, func(a, b Statement) int {
		return cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(a.Text, b.Text), cmp.Compare(a.Role, b.Role))
	})
	return list
}

// Reset removes the statements whose keys match the given key. A zero field in the given key matches any value.
func (t *StatementStats) Reset(only Key, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.all() {
		if k := e.key; k == (Key{cmp.Or(only.Role, k.Role), cmp.Or(only.Database, k.Database), cmp.Or(only.Query, k.Query)}) {
			t.remove(e)
		}
	}
	if only == (Key{}) {
		t.evictions, t.reset = 0, now
	}
}

// History returns the number of evictions since the last full reset, and the time of that reset.
func (t *StatementStats) History() (evictions int64, reset time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.evictions, t.reset
}
