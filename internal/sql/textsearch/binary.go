package textsearch

import (
	"bytes"
	"encoding/binary"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The tags of a query's nodes in PostgreSQL's binary format.
const (
	binaryTerm     = 1
	binaryOperator = 2
)

// AppendBinary appends v in the binary format of the PostgreSQL protocol.
func (v Vector) AppendBinary(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(v.Len()))
	for e := range v.Entries() {
		dst = binary.BigEndian.AppendUint16(append(append(dst, e.Lexeme...), 0), uint16(e.Len()))
		for i := range e.Len() {
			dst = binary.BigEndian.AppendUint16(dst, uint16(e.At(i).Weight())<<14|uint16(e.At(i).Word()))
		}
	}
	return dst
}

// AppendBinary appends q in the binary format of the PostgreSQL protocol.
func (q Query) AppendBinary(dst []byte) []byte {
	return q.Tree().appendBinary(binary.BigEndian.AppendUint32(dst, uint32(q.Len())))
}

func (n *Node) appendBinary(dst []byte) []byte {
	if n == nil {
		return dst
	}
	if n.Op == OpTerm {
		prefix := byte(0)
		if n.Term.Prefix {
			prefix = 1
		}
		return append(append(append(dst, binaryTerm, byte(n.Term.Weights), prefix), n.Term.Lexeme...), 0)
	}
	if dst = append(dst, binaryOperator, byte(n.Op)); n.Op == OpPhrase {
		dst = binary.BigEndian.AppendUint16(dst, uint16(n.Distance))
	}
	return n.Left.appendBinary(n.Right.appendBinary(dst))
}

// binaryReader reads a value that a client has sent. After the first error, it returns zeros.
type binaryReader struct {
	typeName string
	rest     []byte
	err      error
}

func (r *binaryReader) require(ok bool, problem string) bool {
	if !ok && r.err == nil {
		r.err = pgerror.New(pgerror.InvalidBinaryRepresentation, "invalid %s: %s", r.typeName, problem)
	}
	return r.err == nil
}

func (r *binaryReader) take(n int) (b []byte) {
	if r.err == nil && (n <= 0 || n > len(r.rest)) {
		r.err = pgerror.New(pgerror.ProtocolViolation, "insufficient data left in message")
	}
	if r.err == nil {
		b, r.rest = r.rest[:n], r.rest[n:]
	}
	return b
}

func (r *binaryReader) integer(size int) (n int) {
	for _, c := range r.take(size) {
		n = n<<8 | int(c)
	}
	return n
}

func (r *binaryReader) lexeme() string {
	b := r.take(bytes.IndexByte(r.rest, 0) + 1)
	if !r.require(len(b) > 1, "empty lexeme") || !r.require(len(b) <= MaxLexemeBytes+1, "lexeme too long") ||
		!r.require(utf8.Valid(b), "lexeme is not valid UTF-8") {
		return ""
	}
	return string(b[:len(b)-1])
}

// ParseBinaryVector parses a tsvector in the binary format of the PostgreSQL protocol.
func ParseBinaryVector(b Budget, data []byte) (Vector, error) {
	r, out := binaryReader{typeName: "tsvector", rest: data}, NewBuilder(b)
	var positions []Position
	for left := r.integer(4); left > 0 && r.err == nil; left-- {
		lexeme, count := r.lexeme(), r.integer(2)
		r.require(count <= MaxPositions, "too many positions")
		positions = positions[:0]
		for last := 0; len(positions) < count && r.err == nil; {
			n := r.integer(2)
			r.require(n&MaxPosition > last, "positions are out of order")
			last = n & MaxPosition
			positions = append(positions, NewPosition(last, Weight(n>>14)))
		}
		if r.err == nil {
			r.err = out.Add(lexeme, positions...)
		}
	}
	if !r.require(len(r.rest) == 0, "trailing bytes") {
		return "", r.err
	}
	return out.Vector()
}

// ParseBinaryQuery parses a tsquery in the binary format of the PostgreSQL protocol.
func ParseBinaryQuery(b Budget, data []byte) (Query, error) {
	r := binaryReader{typeName: "tsquery", rest: data}
	left := r.integer(4)
	if left > MaxQueryNodes || len(data) > maxQueryBytes+4*MaxQueryNodes {
		return "", ErrQueryTooLarge()
	}
	memory := Allocations{Budget: b}
	if err := memory.Add(left*NodeBytes + 3*len(data)); err != nil {
		return "", err
	}
	var root *Node
	if left > 0 {
		root = r.node(&left)
	}
	if !r.require(left == 0 && len(r.rest) == 0, "extra nodes") {
		return "", r.err
	}
	return NewQuery(root)
}

// node reads a subtree, and subtracts its nodes from left.
func (r *binaryReader) node(left *int) *Node {
	if *left--; !r.require(*left >= 0, "missing operand") {
		return nil
	}
	tag := r.integer(1)
	if tag == binaryTerm {
		weights, prefix := r.integer(1), r.integer(1)
		r.require(weights < 16, "invalid weight bitmap")
		return &Node{Term: Term{Lexeme: r.lexeme(), Prefix: prefix != 0, Weights: WeightSet(weights)}}
	}
	n := &Node{Op: Op(r.integer(1))}
	r.require(tag == binaryOperator && n.Op >= OpNot && n.Op <= OpPhrase, "unrecognized node type")
	if n.Op == OpPhrase {
		n.Distance = r.integer(2)
		r.require(n.Distance <= MaxDistance, "distance too large")
	}
	if n.Right = r.node(left); n.Op != OpNot {
		n.Left = r.node(left)
	}
	return n
}
