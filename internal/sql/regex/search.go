package regex

import (
	"strings"
	"unicode/utf8"
)

// searcher finds matches in one input string. It first finds the extent of a match with a DFA. It then locates the
// capture groups by dividing the match among the subexpressions. Earlier subexpressions get their preferred length,
// provided that the later ones can match the rest. This is Henry Spencer's algorithm, which PostgreSQL uses.
type searcher struct {
	re       *Regexp
	work     Budget
	text     string
	spans    []int // start and end offsets of the match and of each capture group
	automata map[*compiledProgram]*automaton
	anywhere *automaton // unanchored automaton for the whole pattern
	cursors  map[*syntaxNode]*lookbehindCursor
	err      error
}

// maxIdle is the largest DFA cache, in bytes, that is kept for the next search.
const maxIdle = 256 << 10

func (re *Regexp) search(work Budget, text string) *searcher {
	m, _ := re.idle.Get().(*searcher)
	if m == nil {
		m = &searcher{re: re, automata: map[*compiledProgram]*automaton{}}
	}
	m.work, m.text = work, text
	return m
}

// release returns the searcher to its pool so that its DFA states are reused, unless they are too large or the
// search failed.
func (m *searcher) release() {
	size := 0
	if m.anywhere != nil {
		size = m.anywhere.size
	}
	for _, a := range m.automata {
		size += a.size
	}
	if size <= maxIdle && m.err == nil {
		m.work, m.text, m.spans, m.cursors = nil, "", nil, nil
		if int64(size) > m.re.idleBytes.Load() {
			m.re.idleBytes.Store(int64(size))
		}
		m.re.idle.Put(m)
	}
}

func (m *searcher) spend(units int64) bool {
	if m.err == nil {
		m.err = m.work.Spend(units)
	}
	return m.err == nil
}

func (m *searcher) reserve(bytes int) error {
	if m.err == nil {
		m.err = m.work.Reserve(int64(bytes))
	}
	return m.err
}

// runeAt returns the character at offset i, or -1 at the end of the input.
func (m *searcher) runeAt(i int) (r rune, width int) {
	if i == len(m.text) {
		return -1, 0
	}
	if c := m.text[i]; c < utf8.RuneSelf {
		return rune(c), 1
	}
	return utf8.DecodeRuneInString(m.text[i:])
}

// match returns the first match that starts at or after from, or nil if there is none.
func (m *searcher) match(from int) []int {
	re := m.re
	a, first := m.automaton(re.root.prog), re.root.flags&shortest != 0
	for {
		begin, last := m.findEarliestEnd(from)
		if last < 0 {
			return nil
		}
		for ; begin <= last && m.err == nil; begin++ {
			if begin > from && begin < len(m.text) && !utf8.RuneStart(m.text[begin]) {
				continue
			}
			for end := a.matchEnd(begin, begin, len(m.text), first); end >= 0; end = a.nextMatchEnd(begin, end, len(m.text), first) {
				if m.spans = make([]int, 2*(re.Groups+1)); m.findCaptures(begin, end) {
					return m.spans
				}
				if m.err != nil {
					return nil
				}
			}
		}
		// Every candidate match failed a back-reference check, so resume the search after them. As in PostgreSQL, do
		// not resume at the very end of the input, even though an empty match might succeed there.
		if from = last + 1; m.err != nil || from >= len(m.text) {
			return nil
		}
		for !utf8.RuneStart(m.text[from]) {
			from++
		}
	}
}

// findCaptures fills m.spans for a candidate match. It returns false if a back-reference does not match.
func (m *searcher) findCaptures(begin, end int) bool {
	m.spans[0], m.spans[1] = begin, end
	for i := 2; i < len(m.spans); i++ {
		m.spans[i] = -1
	}
	return m.dissect(m.re.root, begin, end)
}

// findEarliestEnd scans the input from the given offset until some match ends. The result last is the offset at
// which that match ends, or -1 if there is no match. The result first is a lower bound on the start of any match.
func (m *searcher) findEarliestEnd(from int) (first, last int) {
	a := m.anywhere
	if a == nil {
		a = m.unanchored(m.re.root.prog)
		m.anywhere = a
	}
	s, first := a.startState(from), from
	for i := from; m.spend(4); {
		if len(s.pcs) == 0 {
			if prefix := m.re.prefix; prefix != "" { // no partial match is active, so skip to the next possible start
				next := m.work.Index(m.text[i:], prefix)
				if next < 0 {
					return 0, -1
				}
				if next > 0 {
					i += next
					s = a.startState(i)
				}
			}
			first = i
		}
		r, width := m.runeAt(i)
		if s = a.step(s, r, i); s.matched {
			return first, i
		}
		if width == 0 {
			break
		}
		i += width
	}
	return 0, -1
}

// dissect divides the text that n matched among its children, and records the captures. It returns false if no
// division satisfies the back-references.
func (m *searcher) dissect(n *syntaxNode, begin, end int) bool {
	if n.flags&(hasCaptures|hasBackrefs) == 0 {
		return true
	}
	if !m.spend(32) {
		return false
	}
	switch n.kind {
	case nodeCapture:
		if !m.dissect(n.children[0], begin, end) {
			return false
		}
		m.spans[2*n.group], m.spans[2*n.group+1] = begin, end
		return true
	case nodeAlternation:
		for _, k := range n.children {
			if m.matchesExactly(k, begin, end) {
				if m.dissect(k, begin, end) {
					return true
				}
				m.clearCaptures(k)
			}
		}
		return false
	case nodeConcat:
		left, right := n.children[0], n.children[1]
		a, first := m.automaton(left.prog), left.flags&shortest != 0
		for i := a.matchEnd(begin, begin, end, first); i >= 0; i = a.nextMatchEnd(begin, i, end, first) {
			if m.matchesExactly(right, i, end) {
				if m.dissect(left, begin, i) && m.dissect(right, i, end) {
					return true
				}
				m.clearCaptures(n)
			}
		}
		return false
	case nodeBackref:
		return m.matchBackref(n, begin, end)
	}
	return m.dissectRepeat(n, begin, end)
}

// matchesExactly reports whether n matches all of text[begin:end].
func (m *searcher) matchesExactly(n *syntaxNode, begin, end int) bool {
	return m.automaton(n.prog).matchEnd(begin, end, end, true) >= 0
}

// clearCaptures resets the capture groups inside n.
func (m *searcher) clearCaptures(n *syntaxNode) {
	for i := 2 * n.firstGroup; i < 2*n.endGroup; i++ {
		m.spans[i] = -1
	}
}

// matchBackref reports whether text[begin:end] consists of an allowed number of copies of the referenced group's
// capture.
func (m *searcher) matchBackref(n *syntaxNode, begin, end int) bool {
	from, to := m.spans[2*n.group], m.spans[2*n.group+1]
	if from < 0 {
		return false
	}
	group, text := m.text[from:to], m.text[begin:end]
	if group == "" || text == "" {
		return text == "" && (group == "" || n.minRepeat == 0)
	}
	count := 0
	for ; len(text) >= len(group) && m.spend(int64(len(group))); count++ {
		if next := text[:len(group)]; next != group && !(m.re.fold && strings.EqualFold(next, group)) {
			return false
		}
		text = text[len(group):]
	}
	return text == "" && count >= n.minRepeat && (n.maxRepeat < 0 || count <= n.maxRepeat)
}

// dissectRepeat divides text[begin:end] among the iterations of a repetition, with backtracking.
func (m *searcher) dissectRepeat(n *syntaxNode, begin, end int) bool {
	x, minCount := n.children[0], max(n.minRepeat, 1)
	a, first := m.automaton(x.prog), x.flags&shortest != 0
	if first && n.minRepeat == 0 && begin == end {
		return true
	}
	if m.reserve(8*(end-begin+minCount)) != nil {
		return false
	}
	ends := []int{begin} // boundaries of the iterations so far
	known := 0           // number of iterations that were dissected successfully
	next, shortened := a.matchEnd(begin, begin, end, first), false
	for m.err == nil {
		k, at := len(ends), ends[len(ends)-1]
		needed := k < minCount && minCount-k >= end-at // an empty iteration is needed to reach the minimum count
		switch {
		case next < 0 && k == 1: // zero iterations are tried last
			m.clearCaptures(x)
			return n.minRepeat == 0 && begin == end
		case next < 0: // backtrack: the previous iteration must end elsewhere
			ends, known = ends[:k-1], min(known, k-2)
			next, shortened = a.nextMatchEnd(ends[k-2], at, end, first), true
			continue
		case next == at && !needed && (shortened || next < end), next < end && n.maxRepeat > 0 && k >= n.maxRepeat, next == end && k < minCount:
			next, shortened = a.nextMatchEnd(at, next, end, first), true
			continue
		}
		if ends = append(ends, next); next < end {
			next, shortened = a.matchEnd(next, next, end, first), false
			continue
		}
		for known < k {
			if m.clearCaptures(x); !m.dissect(x, ends[known], ends[known+1]) {
				break
			}
			known++
		}
		if known == k {
			return true
		}
		at, next = ends[known], ends[known+1]
		ends = ends[:known+1]
		next, shortened = a.nextMatchEnd(at, next, end, first), true
	}
	return false
}
