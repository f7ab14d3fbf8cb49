package command

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

func appendJoin(ctx context.Context, dst []byte, j *Join) []byte {
	dst = append(dst, byte(j.Kind))
	dst = appendUint(appendUint(dst, uint64(j.Table)), uint64(j.Schema))
	dst = appendUint(appendUint(dst, uint64(j.Base)), uint64(j.Keys))
	for _, e := range [...]expr.Expr{j.Filter, j.Cond, j.Where} {
		dst = appendOptional(ctx, dst, e)
	}
	dst = appendUint(dst, uint64(len(j.Left)))
	for i := range j.Left {
		dst = appendExpr(ctx, appendExpr(ctx, dst, j.Left[i]), j.Right[i])
	}
	return dst
}

func (r *pushdownReader) join() Join {
	j := Join{Kind: JoinKind(r.Byte()), Table: object.TableID(r.Uvarint32()), Schema: object.SchemaVersion(r.Uvarint()), Base: r.int(), Keys: r.int()}
	j.Filter, j.Cond, j.Where = r.optional(), r.optional(), r.optional()
	n := r.Count(2)
	for range n {
		j.Left, j.Right = append(j.Left, r.expr()), append(j.Right, r.expr())
	}
	if j.Kind < InnerJoin || j.Kind > AntiJoin || j.Kind == FullJoin || j.Keys > n {
		r.Reject("unknown kind of join")
	}
	return j
}

func appendOptional(ctx context.Context, dst []byte, e expr.Expr) []byte {
	if e == nil {
		return append(dst, 0)
	}
	return appendExpr(ctx, append(dst, 1), e)
}

func (r *pushdownReader) optional() expr.Expr {
	if !r.Bool() {
		return nil
	}
	return r.expr()
}
