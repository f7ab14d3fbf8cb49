package command

import (
	"context"
	"github.com/ssmr/ssmr/internal/expr"
)

// Parts of an encoded Program, each once for each element it describes, in
// this order. They are in logs: append only.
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
	partBeside
	partJoin
)

const (
	checkExisting byte = 1 << iota
	checkView
	checkKnown = checkView<<1 - 1
)

const (
	orderDescending byte = 1 << iota
	orderNullsFirst
)

// EncodeProgram encodes a program. An empty program, and nil, are no bytes.
// Equal programs have equal encodings.
func EncodeProgram(p *Program) []byte { return EncodeProgramWithin(context.Background(), p) }

// EncodeProgramWithin is EncodeProgram for what may be large. Where ctx has ended, what it returns means nothing.
func EncodeProgramWithin(ctx context.Context, p *Program) (dst []byte) {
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
		dst = appendString(append(dst, partAggregate), expr.AppendAggregate(ctx, nil, a))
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
		flags, name := flag(c.Existing, checkExisting), c.Policy
		if c.View != "" {
			flags, name = flags|checkView, c.View
		}
		dst = appendString(append(dst, partCheck, flags), name)
		dst = appendExpr(ctx, dst, c.Cond)
	}
	if p.Beside {
		dst = append(dst, partBeside)
	}
	for i := range p.Joins {
		dst = appendJoin(ctx, append(dst, partJoin), &p.Joins[i])
	}
	return dst
}

// DecodeProgram is the inverse of EncodeProgram. The program keeps nothing of b.
func DecodeProgram(b []byte) (*Program, error) {
	p, _, err := DecodeProgramWithin(context.Background(), b)
	return p, err
}

// DecodeProgramWithin is DecodeProgram for what may be large: it fails soon after ctx has ended. size is about that of all its
// expressions (expr.Size).
func DecodeProgramWithin(ctx context.Context, b []byte) (p *Program, size int, err error) {
	r := programReader{reader: reader{b: b}, ctx: ctx}
	p = new(Program)
	for last := byte(0); r.more() && r.err == nil; {
		part := r.byte()
		if part < last {
			r.fail("parts of a program are out of order")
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
			const nodeBytes = 4 // encoded, at least
			left := len(r.b)
			p.Aggregates = append(p.Aggregates, r.aggregate())
			r.size += (left - len(r.b)) / nodeBytes
		case partOrderBy:
			o := Order{Column: r.int()}
			flags := r.byte()
			if flags > orderDescending|orderNullsFirst {
				r.fail("unknown kind of order")
			}
			o.Descending, o.NullsFirst = flags&orderDescending != 0, flags&orderNullsFirst != 0
			p.OrderBy = append(p.OrderBy, o)
		case partKeyOrder:
			p.KeyOrder = true
		case partDistinct:
			p.Distinct = true
		case partCheck:
			flags := r.byte()
			if flags > checkKnown {
				r.fail("unknown kind of check")
			}
			c := RowCheck{Existing: flags&checkExisting != 0, Policy: r.string(), Cond: r.expr()}
			if flags&checkView != 0 {
				c.View, c.Policy = c.Policy, ""
			}
			p.Checks = append(p.Checks, c)
		case partBeside:
			p.Beside = true
		case partJoin:
			p.Joins = append(p.Joins, r.join())
		default:
			r.fail("unknown part of a program")
		}
	}
	if err := r.done(); err != nil {
		return nil, 0, err
	}
	return p, r.size, nil
}

func appendExpr(ctx context.Context, dst []byte, e expr.Expr) []byte {
	const nodeBytes = 12 // encoded, about
	if ctx.Err() != nil {
		return dst
	}
	return appendString(dst, expr.AppendWithin(ctx, make([]byte, 0, nodeBytes*expr.Size(e)), e))
}

// programReader reads a program.
type programReader struct {
	reader
	ctx  context.Context
	size int // of the expressions so far
}

func (r *programReader) expr() expr.Expr {
	b := r.take(r.uint())
	if r.err != nil {
		return nil
	}
	e, err := expr.DecodeWithin(r.ctx, b)
	if err != nil {
		r.fail("expression: " + err.Error())
		return nil
	}
	r.size += expr.Size(e)
	return e
}

func (r *programReader) aggregate() *expr.Aggregate {
	b := r.take(r.uint())
	if r.err != nil {
		return nil
	}
	a, rest, err := expr.DecodeAggregate(r.ctx, b)
	if err != nil {
		r.fail("aggregate: " + err.Error())
		return nil
	}
	if len(rest) > 0 {
		r.fail("aggregate: bytes are left over")
		return nil
	}
	return a
}
