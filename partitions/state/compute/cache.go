package compute

import (
	"cmp"
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Cache keeps decoded programs by their bytes, and time formats by their names.
// It holds two generations, so that what is used stays. Nothing depends on what it
// holds but time. The partitions of a node share one.
type Cache struct {
	limit   int
	budget  *memory.Budget
	loading chan struct{} // holds something while Borrow decodes

	mu      sync.RWMutex // guards what follows
	young   map[string]*Program
	old     map[string]*Program
	bytes   int // of young
	lent    map[string]*Loan
	formats map[string]*datum.Format
}

// programBytes bounds the memory of the programs of one generation. One that takes more is kept only while it is lent.
const programBytes = 16 << 20

// NewCache makes a cache for so many programs of a generation. Those that it lends take from the budget, which may be nil.
func NewCache(limit int, budget *memory.Budget) *Cache {
	return &Cache{
		limit: limit, budget: budget, loading: make(chan struct{}, 1),
		young: make(map[string]*Program), lent: make(map[string]*Loan), formats: make(map[string]*datum.Format),
	}
}

// Loan is a large program that is in use. All who use it share it, and its memory.
type Loan struct {
	c     *Cache
	key   string
	prog  *Program
	users int // guarded by the cache's mutex
	held  memory.Hold
}

// Borrow is called before Get by who works beside the log, and Return when the program is not needed any more. It decodes a large
// program, unless ctx ends, and takes its memory; for a small one the loan is nil. One is decoded at a time: the partitions that a
// statement asks need it once, and no more than one is in no budget. An error is that of ctx, or for the client.
func (c *Cache) Borrow(ctx context.Context, b []byte) (*Loan, error) {
	if len(b) <= MaxBoundedBytes {
		return nil, nil
	}
	if young, old := c.find(b); young == nil && old == nil {
		select {
		case c.loading <- struct{}{}:
			defer func() { <-c.loading }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if l := c.share(b, nil); l != nil {
		return l, nil
	}
	prog, failure := c.get(ctx, b)
	if failure != nil {
		return nil, cmp.Or(ctx.Err(), error(failure))
	}
	own := &Loan{c: c, key: string(b), prog: prog, held: memory.Hold{Account: c.budget.Open()}}
	if err := own.held.Add(ctx, int64(prog.bytes)); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	l := c.share(b, own)
	if l != own {
		own.held.Account.Close()
	}
	return l, nil
}

// share adds a user to the loan of a program. Where there is none that is own, which may be nil.
func (c *Cache) share(b []byte, own *Loan) *Loan {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.lent[string(b)]
	if l == nil {
		if l = own; l == nil {
			return nil
		}
		c.lent[l.key] = l
	}
	l.users++
	return l
}

// Return ends a use. It is called once for each Borrow; of nil it does nothing.
func (l *Loan) Return() {
	if l == nil {
		return
	}
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if l.users--; l.users == 0 {
		delete(l.c.lent, l.key)
		l.held.Account.Close()
	}
}

// find looks for a program. One that is lent counts as young.
func (c *Cache) find(b []byte) (young, old *Program) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if young = c.young[string(b)]; young != nil {
		return young, nil
	}
	if l := c.lent[string(b)]; l != nil {
		return l.prog, nil
	}
	return nil, c.old[string(b)]
}

// Known returns a small program if it is decoded already; else nil.
func (c *Cache) Known(b []byte) *Program {
	if len(b) > MaxBoundedBytes {
		return nil
	}
	return cmp.Or(c.find(b))
}

// Get returns the program of the bytes. An error is for the client.
func (c *Cache) Get(b []byte) (*Program, *pgerror.Error) { return c.get(context.Background(), b) }

func (c *Cache) get(ctx context.Context, b []byte) (*Program, *pgerror.Error) {
	if len(b) == 0 {
		return emptyProgram, nil
	}
	p, old := c.find(b)
	if p != nil {
		return p, nil
	}
	if p = old; p == nil {
		var err error
		if p, err = makeProgram(ctx, b); err != nil {
			return nil, AsError(err)
		}
	}
	if p.bytes > programBytes {
		return p, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.young) >= c.limit || c.bytes+p.bytes > programBytes {
		c.old, c.young, c.bytes = c.young, make(map[string]*Program), 0
	}
	if _, there := c.young[string(b)]; !there {
		c.young[string(b)] = p
		c.bytes += p.bytes
	}
	return p, nil
}

// maxFormats bounds the formats that are kept.
const maxFormats = 1024

// format returns the format of a session.
func (c *Cache) format(text string) (*datum.Format, *pgerror.Error) {
	if text == "" || text == "UTC" {
		return nil, nil
	}
	c.mu.RLock()
	f := c.formats[text]
	c.mu.RUnlock()
	if f != nil {
		return f, nil
	}
	f, err := datum.ParseFormat(text)
	if err != nil {
		return nil, AsError(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.formats) >= maxFormats {
		clear(c.formats)
	}
	c.formats[text] = f
	return f, nil
}
