package expr

import (
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// RowIn is (a, b, ...) [NOT] IN ((x, y, ...), ...), for a left side that is too large to duplicate (see IsCopyable).
// With a small left side, NewRowIn builds an OR of ANDs of comparisons instead.
type RowIn struct {
	Left  []Expr
	Items []Expr // fields of all rows in the list, concatenated
	Not   bool

	ext        treeExtent
	volatility Volatility    // highest volatility of the operands and comparisons
	volatile   []bool        // whether each expression of Left is volatile
	eq         []*comparison // one comparison for each of Items
}

// NewRowIn builds left [NOT] IN (rows). It fails if ctx is done.
func NewRowIn(ctx context.Context, left []Expr, rows [][]Expr, not bool) (Expr, error) {
	if len(left) == 0 {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot compare rows of zero length")
	}
	for _, row := range rows {
		if len(row) != len(left) {
			return nil, pgerror.New(pgerror.SyntaxError, "unequal number of entries in row expressions")
		}
	}
	if allCopyable(left) {
		return expandRowIn(ctx, left, rows, not)
	}
	left = append([]Expr(nil), left...)
	items := make([]Expr, 0, len(left)*len(rows))
	for _, row := range rows {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		for i, x := range row {
			if err := resolvePair("=", &left[i], &x); err != nil {
				return nil, err
			}
			items = append(items, x)
		}
	}
	return makeRowIn(ctx, left, items, not)
}

// expandRowIn expands a row-wise IN into comparisons, as PostgreSQL does.
func expandRowIn(ctx context.Context, left []Expr, rows [][]Expr, not bool) (Expr, error) {
	terms := make([]Expr, len(rows))
	for i, row := range rows {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		copied := make([]Expr, len(left))
		for c := range left {
			copied[c] = refreshParamType(left[c])
		}
		var err error
		if terms[i], err = NewRowCompare("=", copied, row); err != nil {
			return nil, err
		}
	}
	x, err := NewOrInterruptible(ctx, terms)
	if err == nil && not {
		x, err = NewNot(x)
	}
	return x, err
}

// makeRowIn builds a RowIn node and resolves its comparisons from the operand types.
func makeRowIn(stop Interrupter, left, items []Expr, not bool) (Expr, error) {
	e := &RowIn{Left: left, Items: items, Not: not, eq: make([]*comparison, len(items)), volatile: make([]bool, len(left))}
	type pair struct {
		column int
		item   datum.Type
	}
	known := map[pair]*comparison{}
	var all []*comparison
	for i, x := range items {
		if err := sqlfn.PollInterrupt(stop, i); err != nil {
			return nil, err
		}
		p := pair{i % len(left), x.Type()}
		c := known[p]
		if c == nil {
			var err error
			if c, err = resolveComparison("=", left[p.column].Type(), p.item); err != nil {
				return nil, err
			}
			known[p], all = c, append(all, c)
		}
		e.eq[i] = c
	}
	for i, x := range left {
		e.volatile[i] = VolatilityOf(x) == Volatile
	}
	children := e.children()
	d, err := extentOverList(stop, children)
	e.volatility = maxVolatility(all, children)
	e.ext = d
	return e, err
}

// Type returns boolean.
func (*RowIn) Type() datum.Type { return datum.Bool }

// Eval compares row by row, up to the first that is equal.
func (e *RowIn) Eval(env *Env) (datum.Datum, error) {
	defer env.releasePending(env.pending)
	left := make([]cachedOperand, len(e.Left))
	for i, x := range e.Left {
		left[i] = cachedOperand{expr: x, volatile: e.volatile[i]}
	}
	null := false
	for first := 0; first < len(e.Items); first += len(left) {
		equal, isNull, err := e.row(env, left, first)
		if err == nil {
			err = env.InterruptedAt(first / len(left))
		}
		if err != nil {
			return datum.Datum{}, err
		}
		if equal {
			return datum.NewBool(!e.Not), nil
		}
		null = null || isNull
	}
	if null {
		return datum.Datum{}, nil
	}
	return datum.NewBool(e.Not), nil
}

// row compares left with the row that starts at Items[first]. It stops at the first column that differs.
func (e *RowIn) row(env *Env, left []cachedOperand, first int) (equal, null bool, err error) {
	for i := range left {
		item := cachedOperand{expr: e.Items[first+i]}
		v, err := e.eq[first+i].evalOperands(env, &left[i], &item)
		if err != nil || !v.IsNull() && !v.Bool() {
			return false, false, err
		}
		null = null || v.IsNull()
	}
	return !null, null, nil
}

func (e *RowIn) children() []Expr {
	return append(append(make([]Expr, 0, len(e.Left)+len(e.Items)), e.Left...), e.Items...)
}

func (e *RowIn) extent() treeExtent { return e.ext }

func (e *RowIn) withChildren(stop Interrupter, c []Expr) (Expr, error) {
	n := len(e.Left)
	return makeRowIn(stop, c[:n:n], c[n:], e.Not)
}

func (e *RowIn) appendHead(dst []byte) []byte {
	return binary.AppendUvarint(wire.AppendBool(append(dst, tagRowIn), e.Not), uint64(len(e.Left)))
}

func (e *RowIn) format(p *printer) {
	row := func(list []Expr) {
		p.put("ROW(")
		p.list(list, ", ")
		p.put(")")
	}
	p.put("(")
	row(e.Left)
	p.put(" ", stringIf(e.Not, "NOT "), "IN (")
	for i := 0; i < len(e.Items); i += len(e.Left) {
		p.put(stringIf(i > 0, ", "))
		row(e.Items[i : i+len(e.Left)])
	}
	p.put("))")
}
