package expr

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// The tags that identify node types. The values are stored in encoded expressions, so add new ones only at the end.
const (
	tagConst byte = iota + 1
	tagColumn
	tagParam
	tagCall
	tagAnd
	tagOr
	tagNot
	tagCase
	tagCaseTest
	tagCoalesce
	tagNullIf
	tagMinMax
	tagIsNull
	tagBoolTest
	tagIsDistinct
	tagIn
	tagAnyAll
	tagArray
	tagSubscript
	tagCast
	tagRowCompare
	tagSlice
	tagBetween
	tagRowIn
	tagSubquery // never stored; Decode rejects it
	tagDomain
	tagRow
	tagField
)

// MaxNodes is the maximum number of nodes in an expression. A constructor that would exceed it fails with 54001.
const MaxNodes = 1 << 20

// Append appends the encoding of an expression to dst. The encoding is deterministic, so Equal expressions have
// identical encodings. e may be nil.
func Append(dst []byte, e Expr) []byte { return AppendInterruptible(context.Background(), dst, e) }

// AppendInterruptible is like Append, but stops early if ctx is done. The result is invalid in that case.
func AppendInterruptible(ctx context.Context, dst []byte, e Expr) []byte {
	if e == nil {
		return append(dst, 0)
	}
	if c, ok := e.(*Const); ok {
		dst = c.appendInterruptible(ctx, dst)
	} else {
		dst = e.appendHead(dst)
	}
	kids := e.children()
	dst = binary.AppendUvarint(dst, uint64(len(kids)))
	for _, c := range kids {
		piece := len(dst) / sqlfn.PieceBytes
		if dst = AppendInterruptible(ctx, dst, c); len(dst)/sqlfn.PieceBytes > piece && ctx.Err() != nil {
			break
		}
	}
	return dst
}

// Equal reports whether two expressions are the same. It stops at the first difference.
func Equal(a, b Expr) bool {
	var heads []byte
	return equal(a, b, &heads)
}

func equal(a, b Expr, heads *[]byte) bool {
	if a == b || a == nil || b == nil {
		return a == b
	}
	if x, y := a.extent(), b.extent(); x.depth != y.depth || x.nodes != y.nodes {
		return false
	}
	first := a.appendHead((*heads)[:0])
	*heads = b.appendHead(first)
	return bytes.Equal(first, (*heads)[len(first):]) &&
		slices.EqualFunc(a.children(), b.children(), func(a, b Expr) bool { return equal(a, b, heads) })
}

// Decode is the inverse of Append. b must contain exactly one expression. Decode fails with XX001 if b is not a
// valid encoding. It never panics, and it enforces MaxDepth and MaxNodes.
func Decode(b []byte) (Expr, error) { return DecodeInterruptible(context.Background(), b) }

// DecodeInterruptible is like Decode, but fails with ctx's error soon after ctx is done.
func DecodeInterruptible(ctx context.Context, b []byte) (Expr, error) {
	r := &decoder{b: b, ctx: ctx}
	e := r.expr(0)
	if len(r.b) > 0 {
		r.fail(malformed())
	}
	if r.err != nil {
		return nil, r.err
	}
	return e, nil
}

func malformed() error { return pgerror.New(pgerror.DataCorrupted, "malformed expression") }

// decoder reads an encoded expression. After the first error, all reads return zero values.
type decoder struct {
	b     []byte
	err   error
	nodes int
	ctx   context.Context // nil if decoding cannot be interrupted

	inDomain bool // true while decoding a domain constraint
}

func (r *decoder) fail(err error) {
	if r.err == nil {
		r.err = err
		r.b = nil
	}
}

func (r *decoder) byte() byte {
	if len(r.b) == 0 {
		r.fail(malformed())
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

func (r *decoder) uint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.fail(malformed())
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *decoder) index() int {
	v := r.uint()
	if v > 1<<24 {
		r.fail(malformed())
		return 0
	}
	return int(v)
}

func (r *decoder) string() string {
	n := r.uint()
	if n > uint64(len(r.b)) {
		r.fail(malformed())
		return ""
	}
	s := string(r.b[:n])
	r.b = r.b[n:]
	return s
}

func (r *decoder) typ() datum.Type {
	oid := r.uint()
	mod, n := binary.Varint(r.b)
	if n <= 0 || oid > 1<<32-1 || mod != int64(int32(mod)) {
		r.fail(malformed())
		return datum.Type{}
	}
	r.b = r.b[n:]
	t := datum.Type{OID: uint32(oid), Mod: int32(mod)}
	if _, ok := datum.ByOID(t.OID); !ok {
		r.fail(pgerror.New(pgerror.DataCorrupted, "unknown type %d in a stored expression", t.OID))
	}
	return t
}

func (r *decoder) function() *Overload {
	id := r.uint()
	if r.err != nil {
		return nil
	}
	fn, err := functionByID(uint32(id))
	if err != nil || id > 1<<32-1 {
		r.fail(malformed())
		return nil
	}
	return fn
}

func (r *decoder) datum() datum.Datum {
	if r.err != nil {
		return datum.Datum{}
	}
	d, rest, err := datum.DecodeDatumCancelable(r.ctx, r.b)
	if err != nil {
		r.fail(cmp.Or(r.ctx.Err(), malformed()))
		return d
	}
	r.b = rest
	return d
}

func appendType(dst []byte, t datum.Type) []byte {
	dst = binary.AppendUvarint(dst, uint64(t.OID))
	return binary.AppendVarint(dst, int64(t.Mod))
}

func appendString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func (e *Const) appendHead(dst []byte) []byte {
	return e.appendInterruptible(context.Background(), dst)
}

func (e *Const) appendInterruptible(ctx context.Context, dst []byte) []byte {
	dst, _ = datum.AppendValuesCancelable(ctx, appendType(append(dst, tagConst), e.Typ), []datum.Datum{e.Value})
	return dst
}

func (e *Column) appendHead(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, tagColumn), uint64(e.Index))
	return appendString(appendType(dst, e.Typ), e.Name)
}

func (e *Param) appendHead(dst []byte) []byte {
	return appendType(binary.AppendUvarint(append(dst, tagParam), uint64(e.Index)), e.Typ)
}

func (c *Call) appendHead(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, tagCall), uint64(c.Fn.ID))
	return appendString(appendType(dst, c.Typ), c.Op)
}

func (e *And) appendHead(dst []byte) []byte { return append(dst, tagAnd) }

func (e *Or) appendHead(dst []byte) []byte { return append(dst, tagOr) }

func (e *Not) appendHead(dst []byte) []byte { return append(dst, tagNot) }

func (e *Case) appendHead(dst []byte) []byte {
	return appendType(appendBool(append(dst, tagCase), e.Operand != nil), e.Typ)
}

func (e *CaseTest) appendHead(dst []byte) []byte { return appendType(append(dst, tagCaseTest), e.Typ) }

func (e *Coalesce) appendHead(dst []byte) []byte { return appendType(append(dst, tagCoalesce), e.Typ) }

func (e *NullIf) appendHead(dst []byte) []byte {
	return binary.AppendUvarint(append(dst, tagNullIf), uint64(e.Eq.ID))
}

func (e *MinMax) appendHead(dst []byte) []byte {
	return appendType(appendBool(append(dst, tagMinMax), e.Greatest), e.Typ)
}

func (e *IsNull) appendHead(dst []byte) []byte { return appendBool(append(dst, tagIsNull), e.Not) }

func (e *BoolTest) appendHead(dst []byte) []byte {
	return appendBool(append(dst, tagBoolTest, byte(e.Truth)), e.Not)
}

func (e *IsDistinct) appendHead(dst []byte) []byte {
	return binary.AppendUvarint(appendBool(append(dst, tagIsDistinct), e.Not), uint64(e.Eq.ID))
}

func (e *In) appendHead(dst []byte) []byte {
	return binary.AppendUvarint(appendBool(append(dst, tagIn), e.Not), uint64(e.Eq.ID))
}

func (e *AnyAll) appendHead(dst []byte) []byte {
	dst = appendBool(append(dst, tagAnyAll), e.All)
	return appendString(binary.AppendUvarint(dst, uint64(e.Fn.ID)), e.Op)
}

func (e *ArrayExpr) appendHead(dst []byte) []byte { return appendType(append(dst, tagArray), e.Typ) }

func (e *Slice) appendHead(dst []byte) []byte { return append(dst, tagSlice) }

func (e *Subscript) appendHead(dst []byte) []byte {
	return appendType(append(dst, tagSubscript), e.Typ)
}

func (e *Cast) appendHead(dst []byte) []byte {
	return appendType(append(dst, tagCast, byte(e.Context)), e.Typ)
}

func (e *RowCompare) appendHead(dst []byte) []byte {
	return appendString(append(dst, tagRowCompare), e.Op)
}

// expr reads one node with its children.
func (r *decoder) expr(depth int) Expr {
	tag := r.byte()
	if r.err != nil || tag == 0 {
		return nil
	}
	if r.nodes++; depth > MaxDepth || r.nodes > MaxNodes {
		r.fail(malformed())
		return nil
	}
	if r.nodes%1024 == 1 && r.ctx != nil && r.ctx.Err() != nil {
		r.fail(r.ctx.Err())
		return nil
	}
	build := r.head(tag)
	n := r.index()
	if r.err != nil || n > len(r.b) {
		r.fail(malformed())
		return nil
	}
	kids := make([]Expr, n)
	for i := range kids {
		if kids[i] = r.expr(depth + 1); kids[i] == nil && (tag != tagSlice || i == 0 || r.err != nil) { // slice bounds may be nil
			r.fail(malformed())
			return nil
		}
	}
	e, err := build(kids)
	if err != nil {
		r.fail(err)
		return nil
	}
	return e
}

// leaf returns the builder for a node without children.
func leaf(e Expr) func([]Expr) (Expr, error) {
	return withChildCount(0, func([]Expr) (Expr, error) { return e, nil })
}

// withChildCount wraps a node builder with a check that there are exactly n children.
func withChildCount(n int, make func([]Expr) (Expr, error)) func([]Expr) (Expr, error) {
	return func(kids []Expr) (Expr, error) {
		if len(kids) != n {
			return nil, malformed()
		}
		return make(kids)
	}
}

// withSomeChildren wraps a node builder with a check that there is at least one child.
func withSomeChildren(make func([]Expr) (Expr, error)) func([]Expr) (Expr, error) {
	return func(kids []Expr) (Expr, error) {
		if len(kids) == 0 {
			return nil, malformed()
		}
		return make(kids)
	}
}
