package textsearch

import (
	"encoding/binary"
	"hash/crc32"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Op is the kind of a Node. The operators have their numbers in PostgreSQL's binary format.
type Op uint8

// The kinds of nodes.
const (
	OpTerm Op = iota
	OpNot
	OpAnd
	OpOr
	OpPhrase
)

const (
	// MaxDistance is the largest N in the operator <N>.
	MaxDistance = 1 << 14
	// MaxQueryNodes limits the terms and operators of a query, and thereby the depth of recursion.
	MaxQueryNodes = 1 << 15
	// maxQueryBytes limits the total length of a query's lexemes.
	maxQueryBytes = 1<<20 - 1
	// NodeBytes is the memory of a Node.
	NodeBytes = 64
)

// Term is an operand of a query.
type Term struct {
	Lexeme  string
	Prefix  bool      // the term matches every lexeme that starts with Lexeme
	Weights WeightSet // if not empty, the term matches only positions with these weights
}

// Matches reports whether the term matches a lexeme, regardless of weights.
func (t Term) Matches(lexeme string) bool {
	return lexeme == t.Lexeme || t.Prefix && strings.HasPrefix(lexeme, t.Lexeme)
}

func (t Term) allows(w Weight) bool { return t.Weights == 0 || t.Weights.Has(w) }

// Node is a node of a query's tree. A nil *Node is the empty query.
type Node struct {
	Op          Op
	Term        Term  // of OpTerm
	Distance    int   // of OpPhrase
	Left, Right *Node // OpNot has only Right
}

// Terms returns the nodes of the terms, from left to right.
func (n *Node) Terms() []*Node { return n.appendTerms(nil) }

func (n *Node) appendTerms(dst []*Node) []*Node {
	switch {
	case n == nil:
		return dst
	case n.Op == OpTerm:
		return append(dst, n)
	}
	return n.Right.appendTerms(n.Left.appendTerms(dst))
}

// Query is an encoded tsquery. Integers are big-endian, and ^ marks those that are stored inverted:
//
//	uint32  the number of nodes
//	uint32  the total length of the lexemes, plus one for each
//	the root node, unless the query is empty
//
// A node starts with its ^Op. An operator continues with its right operand, its left operand and, for OpPhrase, the
// ^uint16 distance. A term continues with its sortKey, the lexeme, a zero byte, and a byte with the WeightSet and
// prefixFlag.
type Query string

const (
	queryHeaderBytes = 8
	prefixFlag       = 1 << 4
)

// sortKey returns the checksum by which PostgreSQL orders terms, transformed to sort as an unsigned number.
func sortKey(lexeme string) uint32 {
	sum := ^uint32(0)
	for _, c := range []byte(lexeme) {
		sum = crc32.IEEETable[byte(sum>>24)^c] ^ sum<<8
	}
	return sum ^ 1<<31
}

// ErrQueryTooLarge returns the error for a query that has more than MaxQueryNodes nodes.
func ErrQueryTooLarge() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "tsquery is too large")
}

// NewQuery encodes a tree, which may be nil.
func NewQuery(root *Node) (Query, error) {
	w := queryWriter{buf: make([]byte, queryHeaderBytes, 64)}
	if w.add(root); w.tooLarge() {
		return "", ErrQueryTooLarge()
	}
	binary.BigEndian.PutUint32(w.buf, uint32(w.nodes))
	binary.BigEndian.PutUint32(w.buf[4:], uint32(w.size))
	return Query(w.buf), nil
}

type queryWriter struct {
	buf         []byte
	nodes, size int
}

func (w *queryWriter) tooLarge() bool { return w.nodes > MaxQueryNodes || w.size > maxQueryBytes }

func (w *queryWriter) add(n *Node) {
	if n == nil || w.tooLarge() {
		return
	}
	w.nodes++
	w.buf = append(w.buf, ^byte(n.Op))
	if t := n.Term; n.Op == OpTerm {
		flags := byte(t.Weights)
		if t.Prefix {
			flags |= prefixFlag
		}
		w.size += len(t.Lexeme) + 1
		w.buf = append(append(binary.BigEndian.AppendUint32(w.buf, sortKey(t.Lexeme)), t.Lexeme...), 0, flags)
		return
	}
	w.add(n.Right)
	w.add(n.Left)
	if n.Op == OpPhrase {
		w.buf = binary.BigEndian.AppendUint16(w.buf, ^uint16(n.Distance))
	}
}

// Len returns the number of terms and operators.
func (q Query) Len() int {
	if len(q) < queryHeaderBytes {
		return 0
	}
	return int(min(uint32At(string(q), 0), MaxQueryNodes))
}

// Tree decodes the query. It returns nil if the query is empty or its encoding is damaged.
func (q Query) Tree() *Node {
	if q.Len() == 0 {
		return nil
	}
	r := queryReader{rest: string(q[queryHeaderBytes:]), free: make([]Node, q.Len())}
	return r.node()
}

// Decode is like Tree, but charges the work and the memory first.
func (q Query) Decode(b Budget) (*Node, error) {
	if err := b.ReserveValue(int64(q.Len()) * NodeBytes); err != nil {
		return nil, err
	}
	if err := b.Spend(int64(q.Len())*NodeBytes + int64(len(q))); err != nil {
		return nil, err
	}
	return q.Tree(), nil
}

type queryReader struct {
	rest string
	free []Node
}

func (r *queryReader) node() *Node {
	if len(r.rest) < 5 || len(r.free) == 0 || Op(^r.rest[0]) > OpPhrase {
		return nil
	}
	n := &r.free[0]
	n.Op, r.rest, r.free = Op(^r.rest[0]), r.rest[1:], r.free[1:]
	if n.Op == OpTerm {
		lexeme, rest, _ := strings.Cut(r.rest[4:], "\x00")
		if rest == "" {
			return nil
		}
		n.Term, r.rest = Term{Lexeme: lexeme, Prefix: rest[0]&prefixFlag != 0, Weights: WeightSet(rest[0] & 15)}, rest[1:]
		return n
	}
	if n.Right = r.node(); n.Right == nil {
		return nil
	}
	if n.Op == OpNot {
		return n
	}
	if n.Left = r.node(); n.Left == nil || n.Op == OpPhrase && len(r.rest) < 2 {
		return nil
	}
	if n.Op == OpPhrase {
		n.Distance, r.rest = int(^uint16At(r.rest, 0)), r.rest[2:]
	}
	return n
}

// Join combines two trees with a binary operator. If one is empty, it returns the other.
func Join(op Op, distance int, left, right *Node) *Node {
	switch {
	case left == nil:
		return right
	case right == nil:
		return left
	}
	return &Node{Op: op, Distance: distance, Left: left, Right: right}
}

// CheckDistance fails if n is not a valid distance for the operator <N>.
func CheckDistance(n int64) error {
	if n >= 0 && n <= MaxDistance {
		return nil
	}
	return pgerror.New(pgerror.InvalidParameterValue,
		"distance in phrase operator must be an integer value between zero and %d inclusive", MaxDistance)
}

// Indexable returns the part of a query that an index can search, which is the query without its negations. It
// returns nil if a document can match without containing any of the terms.
func (n *Node) Indexable() *Node {
	switch {
	case n == nil || n.Op == OpNot:
		return nil
	case n.Op == OpTerm:
		return n
	}
	left, right := n.Left.Indexable(), n.Right.Indexable()
	if n.Op == OpOr && (left == nil || right == nil) {
		return nil
	}
	return Join(n.Op, n.Distance, left, right)
}
