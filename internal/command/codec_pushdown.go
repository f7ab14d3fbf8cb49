package command

import (
	"context"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Tags of the parts of an encoded PushdownExpr. Parts appear in this order, and the tag is repeated for each
// element of a list. The values are stored in logs, so only append new ones.
const (
	partFilter byte = iota + 1
	partSet
	partConflictFilter
	partProject
	partGroupBy
	partAggregate
	partOrderBy
	partKeyOrder
	partDistinct
	partCheck
	partLeaderOnly
	partJoin
)

const (
	checkExisting byte = 1 << iota
	checkView
	checkCast
	checkKnown = checkCast<<1 - 1
)

const (
	orderDescending byte = 1 << iota
	orderNullsFirst
)

// EncodePushdownExpr encodes p. A nil or empty p encodes to zero bytes. Equal values have equal encodings.
func EncodePushdownExpr(p *PushdownExpr) []byte {
	return EncodePushdownExprContext(context.Background(), p)
}

// EncodePushdownExprContext is a cancellable EncodePushdownExpr for large inputs. If ctx is done, the result is
// invalid.
func EncodePushdownExprContext(ctx context.Context, p *PushdownExpr) (dst []byte) {
	if p == nil {
		return dst
	}
	if p.Filter != nil {
		dst = appendExpr(ctx, append(dst, partFilter), p.Filter)
	}
	for _, s := range p.Set {
		dst = appendUint(append(dst, partSet), uint64(s.Column))
		dst = appendExpr(ctx, dst, s.Value)
	}
	if p.ConflictFilter != nil {
		dst = appendExpr(ctx, append(dst, partConflictFilter), p.ConflictFilter)
	}
	for _, e := range p.Project {
		dst = appendExpr(ctx, append(dst, partProject), e)
	}
	for _, e := range p.GroupBy {
		dst = appendExpr(ctx, append(dst, partGroupBy), e)
	}
	for _, a := range p.Aggregates {
		if ctx.Err() != nil {
			return dst
		}
		dst = wire.AppendBytes(append(dst, partAggregate), expr.AppendAggregate(ctx, nil, a))
	}
	for _, o := range p.OrderBy {
		dst = appendUint(append(dst, partOrderBy), uint64(o.Column))
		dst = append(dst, flag(o.Descending, orderDescending)|flag(o.NullsFirst, orderNullsFirst))
	}
	if p.KeyOrder {
		dst = append(dst, partKeyOrder)
	}
	if p.Distinct {
		dst = append(dst, partDistinct)
	}
	for _, c := range p.Checks {
		flags, name := flag(c.Existing, checkExisting)|flag(c.Cast, checkCast), c.Policy
		if c.View != "" {
			flags, name = flags|checkView, c.View
		}
		dst = wire.AppendBytes(append(dst, partCheck, flags), name)
		dst = appendExpr(ctx, dst, c.Cond)
	}
	if p.LeaderOnly {
		dst = append(dst, partLeaderOnly)
	}
	for i := range p.Joins {
		dst = appendJoin(ctx, append(dst, partJoin), &p.Joins[i])
	}
	return dst
}

// DecodePushdownExpr is the inverse of EncodePushdownExpr. The result does not alias b.
func DecodePushdownExpr(b []byte) (*PushdownExpr, error) {
	p, _, err := DecodePushdownExprContext(context.Background(), b)
	return p, err
}

// DecodePushdownExprContext is a cancellable DecodePushdownExpr for large inputs. It fails soon after ctx is done.
// size is the approximate total expr.Size of the decoded expressions.
func DecodePushdownExprContext(ctx context.Context, b []byte) (p *PushdownExpr, size int, err error) {
	r := pushdownReader{reader: newReader(b), ctx: ctx}
	p = new(PushdownExpr)
	for last := byte(0); r.Len() > 0; {
		part := r.Byte()
		if part < last {
			r.Reject("parts of pushed-down expression are out of order")
			break
		}
		last = part
		switch part {
		case partFilter:
			p.Filter = r.expr()
		case partSet:
			p.Set = append(p.Set, Assignment{Column: r.int(), Value: r.expr()})
		case partConflictFilter:
			p.ConflictFilter = r.expr()
		case partProject:
			p.Project = append(p.Project, r.expr())
		case partGroupBy:
			p.GroupBy = append(p.GroupBy, r.expr())
		case partAggregate:
			const nodeBytes = 4 // minimum encoded size of an expression node
			left := r.Len()
			p.Aggregates = append(p.Aggregates, r.aggregate())
			r.size += (left - r.Len()) / nodeBytes
		case partOrderBy:
			o := SortKey{Column: r.int()}
			flags := r.Byte()
			if flags > orderDescending|orderNullsFirst {
				r.Reject("unknown kind of order")
			}
			o.Descending, o.NullsFirst = flags&orderDescending != 0, flags&orderNullsFirst != 0
			p.OrderBy = append(p.OrderBy, o)
		case partKeyOrder:
			p.KeyOrder = true
		case partDistinct:
			p.Distinct = true
		case partCheck:
			flags := r.Byte()
			if flags > checkKnown {
				r.Reject("unknown kind of check")
			}
			c := RowCheck{Existing: flags&checkExisting != 0, Cast: flags&checkCast != 0, Policy: r.Text(), Cond: r.expr()}
			if flags&checkView != 0 {
				c.View, c.Policy = c.Policy, ""
			}
			p.Checks = append(p.Checks, c)
		case partLeaderOnly:
			p.LeaderOnly = true
		case partJoin:
			p.Joins = append(p.Joins, r.join())
		default:
			r.Reject("unknown part of pushed-down expression")
		}
	}
	if err := r.Done(); err != nil {
		return nil, 0, err
	}
	return p, r.size, nil
}

func appendExpr(ctx context.Context, dst []byte, e expr.Expr) []byte {
	const nodeBytes = 12 // typical encoded size of an expression node
	if ctx.Err() != nil {
		return dst
	}
	return wire.AppendBytes(dst, expr.AppendInterruptible(ctx, make([]byte, 0, nodeBytes*expr.Size(e)), e))
}

// pushdownReader decodes a PushdownExpr.
type pushdownReader struct {
	reader
	ctx  context.Context
	size int // total expr.Size of the expressions read so far
}

func (r *pushdownReader) expr() expr.Expr {
	b := r.Bytes()
	if r.Err() != nil {
		return nil
	}
	e, err := expr.DecodeInterruptible(r.ctx, b)
	if err != nil {
		r.Reject("expression: " + err.Error())
		return nil
	}
	r.size += expr.Size(e)
	return e
}

func (r *pushdownReader) aggregate() *expr.Aggregate {
	b := r.Bytes()
	if r.Err() != nil {
		return nil
	}
	a, rest, err := expr.DecodeAggregate(r.ctx, b)
	if err != nil {
		r.Reject("aggregate: " + err.Error())
		return nil
	}
	if len(rest) > 0 {
		r.Reject("aggregate: unexpected trailing bytes")
		return nil
	}
	return a
}
