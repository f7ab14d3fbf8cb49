package usage

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// The bounds of a table.
const (
	MaxStatements = 5000
	MaxText       = 8 << 10 // bytes of one statement; the caller cuts it
	maxTexts      = 8 << 20 // bytes of all
)

// Key tells apart what is counted. Query is the same for statements that differ in nothing but constants.
type Key struct {
	Role     object.RoleID
	Database object.OID
	Query    int64
}

// Statement is what has been counted for a key.
type Statement struct {
	Key
	Text string
	Sums
}

// Table has the sums of statements. The zero value is empty.
type Table struct {
	entries sync.Map // *entry by Key; changed under mu

	mu          sync.Mutex // guards what follows
	size, bytes int
	evictions   int64
	reset       time.Time
}

// stripes is among how many locks the sessions are spread that count one statement.
const stripes = 8

type entry struct {
	key     Key
	text    string
	stripes [stripes]struct {
		mu   sync.Mutex // guards sums
		sums Sums
	}
	// weight says how much the entry is worth keeping, by the calls up to weighed. Table.mu guards both.
	weight  float64
	weighed int64
}

func (e *entry) sums() (all Sums) {
	for i := range e.stripes {
		s := &e.stripes[i]
		s.mu.Lock()
		all.add(s.sums)
		s.mu.Unlock()
	}
	return all
}

// Count adds a call. The text is kept where the key is new. session is any number that the session has for itself.
func (t *Table) Count(key Key, text string, session uint32, c Call) {
	e, known := t.entries.Load(key)
	if !known {
		e = t.enter(key, text)
	}
	s := &e.(*entry).stripes[session%stripes]
	s.mu.Lock()
	s.sums.add(sumsOf(c))
	s.mu.Unlock()
}

func (t *Table) enter(key Key, text string) *entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e, known := t.entries.Load(key); known {
		return e.(*entry)
	}
	if t.size >= MaxStatements || t.bytes+len(text) > maxTexts {
		t.evict()
	}
	e := &entry{key: key, text: text}
	t.entries.Store(key, e)
	t.size++
	t.bytes += len(text)
	return e
}

// ageing is what an eviction leaves of the weight of the calls before the last one.
const ageing = 0.99

// evict makes a twentieth of the room free, so that it is not done for each new statement. The caller holds mu.
func (t *Table) evict() {
	all := t.all()
	for _, e := range all {
		calls := e.sums().Calls
		e.weight, e.weighed = e.weight*ageing+float64(calls-e.weighed), calls
	}
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Compare(a.weight, b.weight) })
	for ; t.size > MaxStatements-MaxStatements/20 || t.bytes > maxTexts-maxTexts/20; all = all[1:] {
		t.remove(all[0])
	}
	t.evictions++
}

func (t *Table) remove(e *entry) {
	t.entries.Delete(e.key)
	t.size--
	t.bytes -= len(e.text)
}

func (t *Table) all() (list []*entry) {
	for _, e := range t.entries.Range {
		list = append(list, e.(*entry))
	}
	return list
}

// Statements lists what has been counted, what has taken most time first.
func (t *Table) Statements() (list []Statement) {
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

// Reset forgets the statements whose keys agree with those parts of only that are not zero.
func (t *Table) Reset(only Key, now time.Time) {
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

// History tells how often the table was full since all of it was reset, and when that was.
func (t *Table) History() (evictions int64, reset time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.evictions, t.reset
}
