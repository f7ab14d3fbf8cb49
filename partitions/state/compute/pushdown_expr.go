package compute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// DecodedPushdownExpr is a command's set of pushed-down expressions, decoded and analyzed for execution. It is
// immutable.
type DecodedPushdownExpr struct {
	command.PushdownExpr
	// Needed holds the columns that the expressions refer to, except for those used only by Set and ConflictFilter.
	Needed datum.ColumnSet
	// Read holds the columns that any expression of a Write refers to.
	Read datum.ColumnSet
	// EarlyEnd is one past the last column in Early, and NeededEnd is one past the last column in Needed. The
	// columns in between are decoded only for rows that qualify.
	EarlyEnd, NeededEnd int
	// Early holds the columns that Filter and SortColumns refer to.
	Early datum.ColumnSet
	// Conditions holds the conjuncts of Filter, for Evaluator.Select.
	Conditions []FilterConjunct
	// PlainColumns lists the projected columns. It is set only if Project consists of nothing but column references
	// and the read sends every row that passes Filter. PassThrough holds the columns that may be sent in their
	// stored encoding, without decoding. Decoded holds the columns that must be decoded.
	PlainColumns         []int
	PassThrough, Decoded datum.ColumnSet
	// ProjectsPrefix is true if PlainColumns is a prefix of the table's columns, in order. A stored row with no
	// further columns can then be sent as it is.
	ProjectsPrefix bool
	// SortColumns lists the table columns that OrderBy refers to, so that a top-N sort can discard most rows early.
	// It is nil if the projection computes values or the read uses DISTINCT.
	SortColumns []int
	// MaxProjectedColumn is the highest column number that Project or Filter refers to.
	MaxProjectedColumn int
	// aggregated is true if the read returns one row per GROUP BY group.
	aggregated bool
	// CountOnly is true if the read computes nothing but an unfiltered count(*).
	CountOnly bool
	// VolatileFilter is true if Filter may return different results for the same object, as with random(). The read
	// set then includes every scanned object, not only the accepted ones.
	VolatileFilter bool
	// Bounded is true if the cost of every expression that a Write evaluates is known (see expr.BoundedCost). Nodes is
	// then their total node count.
	Nodes   int
	Bounded bool
	// Copies counts the variable-length values that a Write sets or returns. It is used to estimate how much larger
	// the Write's output can be than its input, since each value may be as long as a row, a parameter or a constant.
	// The first plain reference to each column is not counted. Copies is set only if Bounded is true.
	Copies int
	bytes  int // estimated memory use, including the ExprCache key
}

// nodeBytes is the approximate memory use of one expression node.
const nodeBytes = 96

// MaxBoundedBytes limits the encoded size of a pushed-down expression whose cost counts as known. It only decides
// what the leader proposes, so it may change between versions.
const MaxBoundedBytes = 16 << 10

var emptyPushdownExpr = &DecodedPushdownExpr{Needed: datum.ColumnSet{}, PassThrough: datum.ColumnSet{}, Decoded: datum.ColumnSet{}, Bounded: true}

func decodePushdownExpr(ctx context.Context, b []byte) (*DecodedPushdownExpr, error) {
	decoded, size, err := command.DecodePushdownExprContext(ctx, b)
	if err != nil {
		return nil, err
	}
	p := &DecodedPushdownExpr{PushdownExpr: *decoded, bytes: len(b) + size*nodeBytes, aggregated: len(decoded.Aggregates)+len(decoded.GroupBy) > 0}
	used := make(map[int]bool)
	refer := func(e expr.Expr) {
		if e != nil && ctx.Err() == nil {
			expr.Columns(e, used)
		}
	}
	p.Bounded = len(b) <= MaxBoundedBytes && !p.LeaderOnly && len(p.Checks) == 0
	addMemory := func(e expr.Expr) {
		if e != nil && p.Bounded {
			nodes, ok := expr.BoundedCost(e)
			p.Nodes, p.Bounded = p.Nodes+nodes, p.Bounded && ok
		}
	}
	addMemory(p.Filter)
	addMemory(p.ConflictFilter)
	for _, s := range p.Set {
		addMemory(s.Value)
	}
	for _, e := range p.Project {
		addMemory(e)
	}
	if p.Bounded {
		p.Copies = p.copies()
	}
	p.VolatileFilter = expr.VolatilityOf(p.Filter) == expr.Volatile
	p.Conditions = splitConjuncts(p.Filter, p.VolatileFilter)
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
		p.MaxProjectedColumn = max(p.MaxProjectedColumn, c)
	}
	for _, a := range p.Aggregates {
		width := a.PartialWidth()
		if width == 0 {
			return nil, pgerror.New(pgerror.InternalError, "aggregate %s cannot be computed in parts", expr.FormatAggregate(a))
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	unfiltered := p.PushdownExpr // the filter's columns were collected above
	unfiltered.Filter = nil
	p.Needed = unfiltered.Reads().Union(datum.ColumnSetOf(early))
	refer(p.ConflictFilter)
	for _, s := range p.Set {
		refer(s.Value)
	}
	for i := range p.Checks {
		refer(p.Checks[i].Cond)
	}
	if err := ctx.Err(); err != nil { // after cancellation the column set may be incomplete
		return nil, err
	}
	p.Read = datum.ColumnSetOf(used)
	p.CountOnly = len(p.Aggregates) > 0 && len(p.GroupBy) == 0 && p.Filter == nil && len(p.Joins) == 0 &&
		!slices.ContainsFunc(p.Aggregates, func(a *expr.Aggregate) bool { return !a.CountsRows() })
	for _, o := range p.OrderBy {
		if o.Column < 0 || o.Column >= len(p.Project) {
			return nil, pgerror.New(pgerror.InternalError, "pushed-down sort refers to column %d of %d", o.Column, len(p.Project))
		}
	}
	p.NeededEnd, p.PassThrough, p.Decoded = p.Needed.End(), datum.ColumnSet{}, p.Needed
	if columns := p.plainColumns(); columns != nil && len(p.OrderBy) > 0 && !p.KeyOrder {
		p.SortColumns = make([]int, len(p.OrderBy))
		for i, o := range p.OrderBy {
			p.SortColumns[i] = columns[o.Column]
			early[p.SortColumns[i]] = true
		}
	} else if columns != nil {
		p.sendPlain(columns)
		p.Decoded = datum.ColumnSetOf(early)
	}
	p.Early = datum.ColumnSetOf(early)
	p.EarlyEnd = p.Early.End()
	return p, nil
}

// sendPlain records that the result rows consist of the given table columns.
func (p *DecodedPushdownExpr) sendPlain(columns []int) {
	p.PlainColumns, p.PassThrough, p.ProjectsPrefix = columns, p.Needed, true
	for i, c := range columns {
		p.ProjectsPrefix = p.ProjectsPrefix && i == c
	}
}

// Trimmed returns p without the last n columns of Project, or p itself if command.ReadTrim does not apply.
func (p *DecodedPushdownExpr) Trimmed(n int) *DecodedPushdownExpr {
	width := len(p.Project) - n
	if n <= 0 || width <= 0 || p.aggregated || p.Distinct || len(p.OrderBy)+len(p.Joins) > 0 {
		return p
	}
	out, projection := *p, command.PushdownExpr{Project: p.Project[:width]}
	out.Project, out.Needed = projection.Project, projection.Reads().Union(p.Early)
	if out.NeededEnd = out.Needed.End(); p.PlainColumns != nil {
		out.sendPlain(p.PlainColumns[:width])
	} else {
		out.Decoded = out.Needed
	}
	return &out
}

func (p *DecodedPushdownExpr) copies() (n int) {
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

// plainColumns returns the table columns that Project consists of. It returns nil if the read computes anything
// beyond column references. It also returns nil if the read sends a column twice, because the result could then be
// much larger than the row.
func (p *DecodedPushdownExpr) plainColumns() []int {
	if p.aggregated || p.Distinct || len(p.Joins) > 0 { // a joined row is not a row of the table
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
