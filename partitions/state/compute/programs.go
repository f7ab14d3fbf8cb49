package compute

import (
	"context"
	"slices"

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
	// Bounded says that the cost of all that a Write evaluates is known (expr.Bounded); Nodes
	// counts its nodes then.
	Nodes   int
	Bounded bool
	// Copies counts the values of variable length that a bounded Write sets or returns, beside the first mention of each column. Each may be as
	// long as a row, a parameter or a constant.
	Copies int
	bytes  int // about what it takes of memory, with its key in a Cache
}

// nodeBytes is about what a node of an expression takes.
const nodeBytes = 96

// MaxBoundedBytes bounds a program whose cost is known. It decides only what is proposed, so it may change.
const MaxBoundedBytes = 16 << 10

var emptyProgram = &Program{Needed: datum.Columns{}, Passed: datum.Columns{}, Decoded: datum.Columns{}, Bounded: true}

func makeProgram(ctx context.Context, b []byte) (*Program, error) {
	decoded, size, err := command.DecodeProgramWithin(ctx, b)
	if err != nil {
		return nil, err
	}
	p := &Program{Program: *decoded, bytes: len(b) + size*nodeBytes, aggregated: len(decoded.Aggregates)+len(decoded.GroupBy) > 0}
	used := make(map[int]bool)
	refer := func(e expr.Expr) {
		if e != nil && ctx.Err() == nil {
			expr.Columns(e, used)
		}
	}
	p.Bounded = len(b) <= MaxBoundedBytes && !p.Beside && len(p.Checks) == 0
	weigh := func(e expr.Expr) {
		if e != nil && p.Bounded {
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
	if p.Bounded {
		p.Copies = p.copies()
	}
	p.Unsteady = expr.VolatilityOf(p.Filter) == expr.Volatile
	p.Conditions = conditionsOf(p.Filter, p.Unsteady)
	early := make(map[int]bool)
	for _, c := range p.Conditions {
		for _, column := range c.columns {
			used[column], early[column] = true, true
		}
	}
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
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	unfiltered := p.Program // the filter's columns are known
	unfiltered.Filter = nil
	p.Needed = unfiltered.Reads().Union(datum.ColumnsOf(early))
	refer(p.ConflictFilter)
	for _, s := range p.Set {
		refer(s.Value)
	}
	for i := range p.Checks {
		refer(p.Checks[i].Cond)
	}
	if err := ctx.Err(); err != nil { // columns may be missing
		return nil, err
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

func (p *Program) copies() (n int) {
	named := make(map[int]bool)
	count := func(e expr.Expr) {
		if c, plain := e.(*expr.Column); plain && !named[c.Index] {
			named[c.Index] = true
		} else if e.Type().Len() < 0 {
			n++
		}
	}
	for _, s := range p.Set {
		count(s.Value)
	}
	for _, e := range p.Project {
		count(e)
	}
	return n
}

// plainColumns are the columns of the table that Project consists of; nil where a read computes more of rows than these, or sends one twice:
// then the answer may be larger than the row by far.
func (p *Program) plainColumns() []int {
	if p.aggregated || p.Distinct || len(p.Joins) > 0 { // joined rows are not the table's
		return nil
	}
	columns, sent := make([]int, len(p.Project)), make(map[int]bool)
	for i, e := range p.Project {
		c, plain := e.(*expr.Column)
		if !plain || sent[c.Index] {
			return nil
		}
		columns[i], sent[c.Index] = c.Index, true
	}
	return columns
}

// AsError makes an error of evaluation one that a client may see.
func AsError(err error) *pgerror.Error {
	if e := pgerror.As(err); e != nil {
		return e
	}
	return pgerror.New(pgerror.InternalError, "%v", err)
}
