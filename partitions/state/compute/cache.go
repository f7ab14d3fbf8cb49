package compute

import (
	"cmp"
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/state/generational"
)

// ExprCache caches decoded pushed-down expressions by their encoding, and time formats by name. It uses two
// generations to approximate LRU eviction. Its contents affect only performance. All partitions of a node share one
// cache.
type ExprCache struct {
	budget  *memory.Budget
	loading chan struct{} // semaphore held while Borrow decodes

	mu       sync.RWMutex // guards the fields below
	decoded  generational.Map[string, *DecodedPushdownExpr]
	borrowed map[string]*ExprHandle
	formats  map[string]*datum.Format
}

// maxGenerationBytes limits the memory of one cache generation. A larger expression is retained only while it is
// borrowed.
const maxGenerationBytes = 16 << 20

// NewExprCache returns a cache that holds at most limit expressions per generation. Borrowed expressions are
// charged to budget, which may be nil.
func NewExprCache(limit int, budget *memory.Budget) *ExprCache {
	return &ExprCache{
		budget: budget, loading: make(chan struct{}, 1),
		decoded:  generational.New(maxGenerationBytes, limit, func(_ string, p *DecodedPushdownExpr) int { return p.bytes }),
		borrowed: make(map[string]*ExprHandle), formats: make(map[string]*datum.Format),
	}
}

// ExprHandle is a reference-counted handle to a large pushed-down expression that is in use. All users share the
// decoded expression and its memory reservation.
type ExprHandle struct {
	c     *ExprCache
	key   string
	prog  *DecodedPushdownExpr
	users int // guarded by the cache's mutex
	held  memory.Reservation
}

// Borrow decodes a large pushed-down expression and reserves memory for it. Code that runs outside the apply
// goroutine calls Borrow before Get, and Return when it no longer needs the expression. For a small expression the
// handle is nil.
//
// Borrow decodes only one expression at a time. The partitions that serve one statement therefore decode its
// expression only once. Memory is reserved after decoding, so this also ensures that at most one decoded expression
// is not yet charged to a budget. The error is either ctx's error or an error for the client.
func (c *ExprCache) Borrow(ctx context.Context, b []byte) (*ExprHandle, error) {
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
	own := &ExprHandle{c: c, key: string(b), prog: prog, held: memory.Reservation{Account: c.budget.Open()}}
	if err := own.held.Add(ctx, int64(prog.bytes)); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	l := c.share(b, own)
	if l != own {
		own.held.Account.Close()
	}
	return l, nil
}

// share adds a user to the registered handle for expression b, and returns that handle. If b has no handle yet,
// share first registers the caller's handle, own. It returns nil if b has no handle and the caller passed nil.
func (c *ExprCache) share(b []byte, own *ExprHandle) *ExprHandle {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.borrowed[string(b)]
	if l == nil {
		if l = own; l == nil {
			return nil
		}
		c.borrowed[l.key] = l
	}
	l.users++
	return l
}

// Return releases the handle. Call it once for each Borrow. It does nothing on a nil handle.
func (l *ExprHandle) Return() {
	if l == nil {
		return
	}
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if l.users--; l.users == 0 {
		delete(l.c.borrowed, l.key)
		l.held.Account.Close()
	}
}

// find looks up an expression in both generations. It returns the expression as the first result if it is in the
// young generation or is borrowed, and as the second result if it is only in the old generation.
func (c *ExprCache) find(b []byte) (young, old *DecodedPushdownExpr) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	p, found, isOld := c.decoded.GetBytes(b)
	if found && !isOld {
		return p, nil
	}
	if l := c.borrowed[string(b)]; l != nil {
		return l.prog, nil
	}
	return nil, p
}

// Get returns the decoded form of the encoded expression b. The error is meant for the client.
func (c *ExprCache) Get(b []byte) (*DecodedPushdownExpr, *pgerror.Error) {
	return c.get(context.Background(), b)
}

func (c *ExprCache) get(ctx context.Context, b []byte) (*DecodedPushdownExpr, *pgerror.Error) {
	if len(b) == 0 {
		return emptyPushdownExpr, nil
	}
	p, old := c.find(b)
	if p != nil {
		return p, nil
	}
	if p = old; p == nil {
		var err error
		if p, err = decodePushdownExpr(ctx, b); err != nil {
			return nil, pgerror.From(err)
		}
	}
	if p.bytes > maxGenerationBytes {
		return p, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.decoded.Put(string(b), p)
	return p, nil
}

// The limits on the number of cached formats, and on the size of one. A format is long if it has many enum labels.
const (
	maxFormats     = 1024
	maxFormatBytes = 2 << 10
)

// format parses a session's time format, using the cache. It returns nil for the default format.
func (c *ExprCache) format(text string) (*datum.Format, *pgerror.Error) {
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
		return nil, pgerror.From(err)
	}
	if len(text) > maxFormatBytes {
		return f, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.formats) >= maxFormats {
		clear(c.formats)
	}
	c.formats[text] = f
	return f, nil
}
