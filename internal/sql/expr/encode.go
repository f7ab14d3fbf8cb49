package expr

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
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
	tagRoutine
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
	children := e.children()
	dst = binary.AppendUvarint(dst, uint64(len(children)))
	for _, c := range children {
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
	r := newDecoder(ctx, b)
	e := r.expr(0)
	if err := r.Done(); err != nil {
		return nil, decodingError(err)
	}
	return e, nil
}

func malformed() error { return pgerror.New(pgerror.DataCorrupted, "malformed expression") }

// decoder reads an encoded expression. After the first error, all reads return zero values.
type decoder struct {
	wire.Reader
	nodes int
	ctx   context.Context // nil if decoding cannot be interrupted

	inDomain bool   // true while decoding a domain constraint
	oids     OIDMap // applied to types and constants; may be nil
}

func newDecoder(ctx context.Context, b []byte) decoder {
	return decoder{Reader: wire.NewReader(b, errMalformed), ctx: ctx}
}

// errMalformed is the sentinel that the decoder's wire.Reader reports for invalid input. decodingError converts it
// to the error that clients see.
var errMalformed = errors.New("malformed expression")

// decodingError returns a decoding error in the form that is reported to clients.
func decodingError(err error) error {
	if errors.Is(err, errMalformed) {
		return malformed()
	}
	return err
}

func (r *decoder) index() int { return int(r.UvarintAtMost(1 << 24)) }

func (r *decoder) typ() datum.Type {
	oid, mod := r.Uvarint32(), r.Varint()
	if r.Err() != nil || mod != int64(int32(mod)) {
		r.Fail(malformed())
		return datum.Type{}
	}
	t := r.oids.Type(datum.Type{OID: oid, Mod: int32(mod)})
	if _, ok := datum.ByOID(t.OID); !ok {
		r.Fail(pgerror.New(pgerror.DataCorrupted, "unknown type %d in a stored expression", t.OID))
	}
	return t
}

func (r *decoder) function() *Overload {
	id := r.Uvarint()
	if r.Err() != nil {
		return nil
	}
	fn, err := functionByID(uint32(id))
	if err != nil || id > 1<<32-1 {
		r.Fail(malformed())
		return nil
	}
	return fn
}

func (r *decoder) datum() datum.Datum {
	if r.Err() != nil {
		return datum.Datum{}
	}
	d, rest, err := datum.DecodeDatumCancelable(r.ctx, r.Rest())
	if err != nil {
		r.Fail(cmp.Or(r.ctx.Err(), malformed()))
		return d
	}
	r.SkipTo(rest)
	return d
}

func appendType(dst []byte, t datum.Type) []byte {
	dst = binary.AppendUvarint(dst, uint64(t.OID))
	return binary.AppendVarint(dst, int64(t.Mod))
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
	return wire.AppendBytes(appendType(dst, e.Typ), e.Name)
}

func (e *Param) appendHead(dst []byte) []byte {
	return appendType(binary.AppendUvarint(append(dst, tagParam), uint64(e.Index)), e.Typ)
}

func (c *Call) appendHead(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, tagCall), uint64(c.Fn.ID))
	return wire.AppendBytes(appendType(dst, c.Typ), c.Op)
}

func (e *And) appendHead(dst []byte) []byte { return append(dst, tagAnd) }

func (e *Or) appendHead(dst []byte) []byte { return append(dst, tagOr) }

func (e *Not) appendHead(dst []byte) []byte { return append(dst, tagNot) }

func (e *Case) appendHead(dst []byte) []byte {
	return appendType(wire.AppendBool(append(dst, tagCase), e.Operand != nil), e.Typ)
}

func (e *CaseTest) appendHead(dst []byte) []byte { return appendType(append(dst, tagCaseTest), e.Typ) }

func (e *Coalesce) appendHead(dst []byte) []byte { return appendType(append(dst, tagCoalesce), e.Typ) }

func (e *NullIf) appendHead(dst []byte) []byte {
	return binary.AppendUvarint(append(dst, tagNullIf), uint64(e.Eq.ID))
}

func (e *MinMax) appendHead(dst []byte) []byte {
	return appendType(wire.AppendBool(append(dst, tagMinMax), e.Greatest), e.Typ)
}

func (e *IsNull) appendHead(dst []byte) []byte { return wire.AppendBool(append(dst, tagIsNull), e.Not) }

func (e *BoolTest) appendHead(dst []byte) []byte {
	return wire.AppendBool(append(dst, tagBoolTest, byte(e.Truth)), e.Not)
}

func (e *IsDistinct) appendHead(dst []byte) []byte {
	return binary.AppendUvarint(wire.AppendBool(append(dst, tagIsDistinct), e.Not), uint64(e.Eq.ID))
}

func (e *In) appendHead(dst []byte) []byte {
	return binary.AppendUvarint(wire.AppendBool(append(dst, tagIn), e.Not), uint64(e.Eq.ID))
}

func (e *AnyAll) appendHead(dst []byte) []byte {
	dst = wire.AppendBool(append(dst, tagAnyAll), e.All)
	return wire.AppendBytes(binary.AppendUvarint(dst, uint64(e.Fn.ID)), e.Op)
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
	return wire.AppendBytes(append(dst, tagRowCompare), e.Op)
}

// expr reads one node with its children.
func (r *decoder) expr(depth int) Expr {
	tag := r.Byte()
	if r.Err() != nil || tag == 0 {
		return nil
	}
	if r.nodes++; depth > MaxDepth || r.nodes > MaxNodes {
		r.Fail(malformed())
		return nil
	}
	if r.nodes%1024 == 1 && r.ctx != nil && r.ctx.Err() != nil {
		r.Fail(r.ctx.Err())
		return nil
	}
	build := r.head(tag)
	n := r.index()
	if r.Err() != nil || n > r.Len() {
		r.Fail(malformed())
		return nil
	}
	children := make([]Expr, n)
	for i := range children {
		if children[i] = r.expr(depth + 1); children[i] == nil && (tag != tagSlice || i == 0 || r.Err() != nil) { // slice bounds may be nil
			r.Fail(malformed())
			return nil
		}
	}
	e, err := build(children)
	if err != nil {
		r.Fail(err)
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
	return func(children []Expr) (Expr, error) {
		if len(children) != n {
			return nil, malformed()
		}
		return make(children)
	}
}

// withSomeChildren wraps a node builder with a check that there is at least one child.
func withSomeChildren(make func([]Expr) (Expr, error)) func([]Expr) (Expr, error) {
	return func(children []Expr) (Expr, error) {
		if len(children) == 0 {
			return nil, malformed()
		}
		return make(children)
	}
}
