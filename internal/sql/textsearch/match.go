package textsearch

import (
	"iter"
	"slices"
)

// Document finds the terms of a query in a text or a part of it.
type Document interface {
	// Contains reports whether the term of node n occurs.
	Contains(n *Node) bool
	// Words returns the ascending, distinct word numbers at which the term of node n occurs. The caller does not
	// modify them. known is false if the term occurs without positions.
	Words(n *Node) (words []int, known bool)
}

// Match implements @@.
func Match(b Budget, v Vector, q Query) (bool, error) {
	root, err := q.Decode(b)
	if err != nil || root == nil {
		return false, err
	}
	m := Matcher{Budget: b}
	return m.Match(root, vectorDocument{b, v}), m.Err()
}

// Matcher evaluates queries. It reserves only the peak memory of all its evaluations.
type Matcher struct {
	Budget   Budget
	reserved int64
	err      error
}

// Err returns the budget's error. If it is not nil, the results of Match are meaningless.
func (m *Matcher) Err() error {
	m.spend(0)
	return m.err
}

func (m *Matcher) spend(units int64) bool {
	if m.err == nil {
		m.err = m.Budget.Spend(units)
	}
	return m.err == nil
}

// hold makes sure that memory is reserved for the given total of word numbers. The first 256 KiB are free.
func (m *Matcher) hold(words int) bool {
	const free = 256 << 10
	if need := 16 * int64(words); need > m.reserved+free && m.err == nil {
		m.err, m.reserved = m.Budget.ReserveValue(need-m.reserved), need
	}
	return m.err == nil
}

// Match reports whether a document satisfies a query, which must not be empty.
func (m *Matcher) Match(n *Node, d Document) bool {
	if !m.spend(16) {
		return false
	}
	switch n.Op {
	case OpTerm:
		return d.Contains(n)
	case OpNot:
		return !m.Match(n.Right, d)
	case OpAnd:
		return m.Match(n.Left, d) && m.Match(n.Right, d)
	case OpOr:
		return m.Match(n.Left, d) || m.Match(n.Right, d)
	}
	found := m.locate(n, d, 0)
	return !found.unknown && !found.empty()
}

// locations is the set of word numbers at which a part of a phrase ends.
type locations struct {
	words      []int
	complement bool // the set consists of all numbers except words
	unknown    bool // the document lacks the positions that are needed to compute the set
	width      int  // the distance from the start of a match to its end
}

func (l locations) empty() bool { return len(l.words) == 0 && !l.complement && !l.unknown }

// locate evaluates a phrase or one of its operands. Inside a phrase, the Boolean operators are set operations on
// matches that start at the same word. held is the total of word numbers that the callers retain.
func (m *Matcher) locate(n *Node, d Document, held int) locations {
	if !m.spend(16) || !m.hold(held) {
		return locations{}
	}
	switch n.Op {
	case OpTerm:
		words, known := d.Words(n)
		return locations{words: words, unknown: !known}
	case OpNot:
		l := m.locate(n.Right, d, held)
		l.complement = !l.complement
		return l
	}
	left := m.locate(n.Left, d, held)
	if n.Op != OpOr && left.empty() {
		return locations{}
	}
	right := m.locate(n.Right, d, held+len(left.words))
	switch {
	case right.empty() && (n.Op != OpOr || left.empty()):
		return locations{}
	case left.unknown || right.unknown:
		return locations{unknown: true}
	case left.empty():
		return right
	case right.empty():
		return left
	}
	if size := len(left.words) + len(right.words); !m.spend(8*int64(size)) || !m.hold(held+2*size) {
		return locations{}
	}
	width := max(left.width, right.width)
	rightShift := width - right.width
	if n.Op == OpPhrase {
		width, rightShift = left.width+n.Distance+right.width, 0
	}
	return combine(left, right, width, rightShift, n.Op == OpOr)
}

// combine returns the union or the intersection of two sets, for matches of the given width.
func combine(left, right locations, width, rightShift int, union bool) locations {
	member := func(inLeft, inRight bool) bool {
		if union {
			return inLeft != left.complement || inRight != right.complement
		}
		return inLeft != left.complement && inRight != right.complement
	}
	out := locations{complement: member(false, false), width: width}
	x, y, leftShift := left.words, right.words, width-left.width
	for len(x) > 0 || len(y) > 0 {
		inLeft := len(y) == 0 || len(x) > 0 && x[0]+leftShift <= y[0]+rightShift
		inRight := len(x) == 0 || len(y) > 0 && y[0]+rightShift <= x[0]+leftShift
		var word int
		if inLeft {
			word, x = x[0]+leftShift, x[1:]
		}
		if inRight {
			word, y = y[0]+rightShift, y[1:]
		}
		if member(inLeft, inRight) != out.complement {
			out.words = append(out.words, word)
		}
	}
	return out
}

// vectorDocument is the Document of a whole Vector.
type vectorDocument struct {
	budget Budget
	vector Vector
}

// find yields the entries that a term matches, regardless of weights. It ends early if the budget fails.
func (d vectorDocument) find(t Term) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for e := range d.vector.Entries() {
			switch {
			case d.budget.Spend(int64(16+len(e.Lexeme))) != nil:
				return
			case e.Lexeme < t.Lexeme:
			case !t.Matches(e.Lexeme) || d.budget.Spend(32*int64(e.Len())) != nil || !yield(e):
				return
			}
		}
	}
}

func (d vectorDocument) Contains(n *Node) bool {
	for e := range d.find(n.Term) {
		if e.Len() == 0 { // weights do not apply to a stripped lexeme
			return true
		}
		for i := range e.Len() {
			if n.Term.allows(e.At(i).Weight()) {
				return true
			}
		}
	}
	return false
}

func (d vectorDocument) Words(n *Node) (words []int, known bool) {
	distinct := func() {
		slices.Sort(words)
		words = slices.Compact(words)
	}
	for e := range d.find(n.Term) {
		if e.Len() == 0 {
			return nil, false
		}
		for i := range e.Len() {
			if n.Term.allows(e.At(i).Weight()) {
				words = append(words, e.At(i).Word())
			}
		}
		if len(words) > 2*MaxPosition {
			distinct()
		}
	}
	distinct()
	return words, true
}
