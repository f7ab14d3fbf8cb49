package compute

import (
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Program is a decoded program, ready for execution. Immutable.
type Program struct {
	command.Program
	// Needed are the columns that anything in the program but Set and
	// ConflictFilter refers to.
	Needed datum.Columns
	// Read are the columns that anything in the program of a Write refers to.
	Read datum.Columns
	// Filtered is behind the last column that Filter and Sorted refer to, and Last behind the last one that is
	// needed: what lies between is decoded only of rows that are wanted.
	Filtered, Last int
	// Early are the columns that Filter and Sorted refer to.
	Early datum.Columns
	// Conditions are the parts of Filter, for Select.
	Conditions []Condition
	// Plain are the columns that Project consists of, where a read sends them of each row that Filter accepts. Passed are
	// those of them that nothing looks at: they are sent as they are stored. Decoded are the others of Needed.
	Plain           []int
	Passed, Decoded datum.Columns
	// First says that Plain are the first columns in their order: a stored row that has no others is the answer.
	First bool
	// Sorted are the columns that OrderBy means: most rows are not among the first. nil: values are computed, or
	// compared for DISTINCT.
	Sorted []int
	// Reach is the greatest column that Project refers to.
	Reach int
	// aggregated says that a read gives one row for each group.
	aggregated bool
	// Counts says that it asks for nothing but how many objects there are.
	Counts   bool
	partials int // width of all partial states together
	// Unsteady says that Filter does not give the same for the same object (random()).
	// Who goes by what it accepts has read all objects.
	Unsteady bool
	// Nodes counts those of all that a Write evaluates; Bounded says that their cost is
	// known (expr.Bounded).
	Nodes   int
	Bounded bool
}

// MaxBoundedBytes bounds a program whose cost is known. It decides only what is proposed, so it may change.
const MaxBoundedBytes = 16 << 10

var emptyProgram = &Program{Needed: datum.Columns{}, Passed: datum.Columns{}, Decoded: datum.Columns{}, Bounded: true}

func makeProgram(ctx context.Context, b []byte) (*Program, error) {
	decoded, err := command.DecodeProgramWithin(ctx, b)
	if err != nil {
		return nil, err
	}
	p := &Program{Program: *decoded, aggregated: len(decoded.Aggregates)+len(decoded.GroupBy) > 0}
	used := make(map[int]bool)
	refer := func(e expr.Expr) {
		if e != nil {
			expr.Columns(e, used)
		}
	}
	p.Bounded = len(b) <= MaxBoundedBytes && !p.Beside && len(p.Checks) == 0
	weigh := func(e expr.Expr) {
		if e != nil {
			nodes, ok := expr.Bounded(e)
			p.Nodes, p.Bounded = p.Nodes+nodes, p.Bounded && ok
		}
	}
	weigh(p.Filter)
	weigh(p.ConflictFilter)
	for _, s := range p.Set {
		weigh(s.Value)
	}
	for _, e := range p.Project {
		weigh(e)
	}
	refer(p.Filter)
	p.Unsteady = p.Filter != nil && expr.VolatilityOf(p.Filter) == expr.Volatile
	p.Conditions = conditionsOf(p.Filter, p.Unsteady)
	for _, e := range p.Project {
		refer(e)
	}
	for c := range used {
		p.Reach = max(p.Reach, c)
	}
	for _, a := range p.Aggregates {
		width := a.PartialWidth()
		if width == 0 {
			return nil, pgerror.New(pgerror.InternalError, "aggregate %s cannot be computed in parts", expr.FormatAggregate(a))
		}
		p.partials += width
	}
	p.Needed = p.Reads()
	refer(p.ConflictFilter)
	for _, s := range p.Set {
		refer(s.Value)
	}
	for i := range p.Checks {
		refer(p.Checks[i].Cond)
	}
	p.Read = datum.ColumnsOf(used)
	p.Counts = len(p.Aggregates) > 0 && len(p.GroupBy) == 0 && p.Filter == nil && len(p.Joins) == 0 &&
		!slices.ContainsFunc(p.Aggregates, func(a *expr.Aggregate) bool { return !a.CountsRows() })
	for _, o := range p.OrderBy {
		if o.Column < 0 || o.Column >= len(p.Project) {
			return nil, pgerror.New(pgerror.InternalError, "a program sorts by column %d of %d", o.Column, len(p.Project))
		}
	}
	p.Last, p.Passed, p.Decoded = p.Needed.End(), datum.Columns{}, p.Needed
	early := make(map[int]bool)
	if p.Filter != nil {
		expr.Columns(p.Filter, early)
	}
	if columns := p.plainColumns(); columns != nil && len(p.OrderBy) > 0 && !p.KeyOrder {
		p.Sorted = make([]int, len(p.OrderBy))
		for i, o := range p.OrderBy {
			p.Sorted[i] = columns[o.Column]
			early[p.Sorted[i]] = true
		}
	} else if columns != nil {
		p.Plain, p.Passed, p.Decoded, p.First = columns, p.Needed, datum.ColumnsOf(early), true
		for i, c := range columns {
			p.First = p.First && i == c
		}
	}
	p.Early = datum.ColumnsOf(early)
	p.Filtered = p.Early.End()
	return p, nil
}

// plainColumns are the columns of the table that Project consists of; nil where a read computes more of rows than these.
func (p *Program) plainColumns() []int {
	if p.aggregated || p.Distinct || len(p.Joins) > 0 { // joined rows are not the table's
		return nil
	}
	columns := make([]int, len(p.Project))
	for i, e := range p.Project {
		c, plain := e.(*expr.Column)
		if !plain {
			return nil
		}
		columns[i] = c.Index
	}
	return columns
}

// Cache keeps decoded programs by their bytes, and time formats by their names.
// It holds two generations, so that what is used stays. Nothing depends on what it
// holds but time. The partitions of a node share one.
type Cache struct {
	limit   int
	loading chan struct{} // holds something while Load decodes

	mu      sync.RWMutex // guards what follows
	young   map[string]*Program
	old     map[string]*Program
	bytes   int // of the keys of young
	formats map[string]*datum.Format
}

// programBytes bounds the bytes of the programs of one generation.
const programBytes = 8 << 20

// NewCache makes a cache for so many programs of a generation.
func NewCache(limit int) *Cache {
	return &Cache{limit: limit, loading: make(chan struct{}, 1), young: make(map[string]*Program), formats: make(map[string]*datum.Format)}
}

// Load is called before Get by who works beside the log. It decodes a large program, unless ctx ends, whose error it returns then.
// That is done for one at a time: the partitions that a statement asks need it once, and all others together take the memory of one.
func (c *Cache) Load(ctx context.Context, b []byte) error {
	if len(b) <= MaxBoundedBytes {
		return nil
	}
	if young, old := c.find(b); young != nil || old != nil {
		return nil
	}
	select {
	case c.loading <- struct{}{}:
		defer func() { <-c.loading }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if _, failure := c.get(ctx, b); failure != nil { // Get will say so, if it is the program's
		return ctx.Err()
	}
	return nil
}

func (c *Cache) find(b []byte) (young, old *Program) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if young = c.young[string(b)]; young == nil {
		old = c.old[string(b)]
	}
	return young, old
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
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.young) >= c.limit || c.bytes+len(b) > programBytes {
		c.old, c.young, c.bytes = c.young, make(map[string]*Program), 0
	}
	if _, there := c.young[string(b)]; !there {
		c.young[string(b)] = p
		c.bytes += len(b)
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

// AsError makes an error of evaluation one that a client may see.
func AsError(err error) *pgerror.Error {
	if e := pgerror.As(err); e != nil {
		return e
	}
	return pgerror.New(pgerror.InternalError, "%v", err)
}
