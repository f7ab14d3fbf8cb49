package regex

import (
	"strings"
	"unicode/utf8"
)

// search looks for matches in a text. It finds where a match ends by sets of states, and then what each group has
// captured: it divides the match among the parts, where the first ones take what they prefer, if the others can do
// with the rest (Spencer's way, and PostgreSQL's).
type search struct {
	re       *Regexp
	work     Work
	text     string
	spans    []int // of the match and its groups
	automata map[*program]*automaton
	anywhere *automaton // of the whole expression, which may begin anywhere
	cursors  map[*node]*cursor
	err      error
}

// maxIdle is the size of the states that are kept for the next search.
const maxIdle = 256 << 10

func (re *Regexp) search(work Work, text string) *search {
	m, _ := re.idle.Get().(*search)
	if m == nil {
		m = &search{re: re, automata: map[*program]*automaton{}}
	}
	m.work, m.text = work, text
	return m
}

// end keeps what the search has learned of the expression.
func (m *search) end() {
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

func (m *search) spend(units int64) bool {
	if m.err == nil {
		m.err = m.work.Spend(units)
	}
	return m.err == nil
}

func (m *search) reserve(bytes int) error {
	if m.err == nil {
		m.err = m.work.Reserve(int64(bytes))
	}
	return m.err
}

// at is the character at a place, -1 at the end.
func (m *search) at(i int) (r rune, width int) {
	if i == len(m.text) {
		return -1, 0
	}
	if c := m.text[i]; c < utf8.RuneSelf {
		return rune(c), 1
	}
	return utf8.DecodeRuneInString(m.text[i:])
}

// match returns the first match that begins at a place or behind it; nil: none.
func (m *search) match(from int) []int {
	re := m.re
	a, first := m.automaton(re.root.prog), re.root.flags&shortest != 0
	for {
		begin, last := m.ahead(from)
		if last < 0 {
			return nil
		}
		for ; begin <= last && m.err == nil; begin++ {
			if begin > from && begin < len(m.text) && !utf8.RuneStart(m.text[begin]) {
				continue
			}
			for end := a.end(begin, begin, len(m.text), first); end >= 0; end = a.again(begin, end, len(m.text), first) {
				if m.spans = make([]int, 2*(re.Groups+1)); m.divide(begin, end) {
					return m.spans
				}
				if m.err != nil {
					return nil
				}
			}
		}
		// Back-references did not find what they need. As in PostgreSQL, an empty match at the end is not tried then.
		if from = last + 1; m.err != nil || from >= len(m.text) {
			return nil
		}
		for !utf8.RuneStart(m.text[from]) {
			from++
		}
	}
}

// divide finds the groups of a match.
func (m *search) divide(begin, end int) bool {
	m.spans[0], m.spans[1] = begin, end
	for i := 2; i < len(m.spans); i++ {
		m.spans[i] = -1
	}
	return m.dissect(m.re.root, begin, end)
}

// ahead finds out whether there is a match at a place or behind it. It begins at first or behind that; one of them
// ends at last, none before. last is -1 without a match.
func (m *search) ahead(from int) (first, last int) {
	a := m.anywhere
	if a == nil {
		a = m.unanchored(m.re.root.prog)
		m.anywhere = a
	}
	s, first := a.begin(from), from
	for i := from; m.spend(4); {
		if len(s.at) == 0 {
			if prefix := m.re.prefix; prefix != "" { // nothing is under way: go to where a match can begin
				next := m.work.Index(m.text[i:], prefix)
				if next < 0 {
					return 0, -1
				}
				if next > 0 {
					i += next
					s = a.begin(i)
				}
			}
			first = i
		}
		r, width := m.at(i)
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

// dissect divides what a node matches among its parts, and notes what groups have captured. It fails where
// back-references do not allow that.
func (m *search) dissect(n *node, begin, end int) bool {
	if n.flags&(captures|refers) == 0 {
		return true
	}
	if !m.spend(32) {
		return false
	}
	switch n.kind {
	case captured:
		if !m.dissect(n.kids[0], begin, end) {
			return false
		}
		m.spans[2*n.group], m.spans[2*n.group+1] = begin, end
		return true
	case alternative:
		for _, k := range n.kids {
			if m.fits(k, begin, end) {
				if m.dissect(k, begin, end) {
					return true
				}
				m.forget(k)
			}
		}
		return false
	case concatenated:
		left, right := n.kids[0], n.kids[1]
		a, first := m.automaton(left.prog), left.flags&shortest != 0
		for i := a.end(begin, begin, end, first); i >= 0; i = a.again(begin, i, end, first) {
			if m.fits(right, i, end) {
				if m.dissect(left, begin, i) && m.dissect(right, i, end) {
					return true
				}
				m.forget(n)
			}
		}
		return false
	case referred:
		return m.repeats(n, begin, end)
	}
	return m.iterate(n, begin, end)
}

// fits reports whether a node matches a part of the text as a whole.
func (m *search) fits(n *node, begin, end int) bool {
	return m.automaton(n.prog).end(begin, end, end, true) >= 0
}

// forget forgets what the groups of a node have captured.
func (m *search) forget(n *node) {
	for i := 2 * n.low; i < 2*n.high; i++ {
		m.spans[i] = -1
	}
}

// repeats reports whether a back-reference finds what its group has captured, as often as it has to.
func (m *search) repeats(n *node, begin, end int) bool {
	from, to := m.spans[2*n.group], m.spans[2*n.group+1]
	if from < 0 {
		return false
	}
	group, text := m.text[from:to], m.text[begin:end]
	if group == "" || text == "" {
		return text == "" && (group == "" || n.least == 0)
	}
	count := 0
	for ; len(text) >= len(group) && m.spend(int64(len(group))); count++ {
		if next := text[:len(group)]; next != group && !(m.re.fold && strings.EqualFold(next, group)) {
			return false
		}
		text = text[len(group):]
	}
	return text == "" && count >= n.least && (n.most < 0 || count <= n.most)
}

// iterate divides a part of the text among repetitions of a node.
func (m *search) iterate(n *node, begin, end int) bool {
	x, least := n.kids[0], max(n.least, 1)
	a, first := m.automaton(x.prog), x.flags&shortest != 0
	if first && n.least == 0 && begin == end {
		return true
	}
	if m.reserve(8*(end-begin+least)) != nil {
		return false
	}
	ends := []int{begin} // of the repetitions that there are
	known := 0           // how many of them were dissected
	next, shortened := a.end(begin, begin, end, first), false
	for m.err == nil {
		k, at := len(ends), ends[len(ends)-1]
		needed := k < least && least-k >= end-at // an empty one, to have enough of them
		switch {
		case next < 0 && k == 1: // only now an empty text is no repetition at all
			m.forget(x)
			return n.least == 0 && begin == end
		case next < 0: // the repetition before has to end elsewhere
			ends, known = ends[:k-1], min(known, k-2)
			next, shortened = a.again(ends[k-2], at, end, first), true
			continue
		case next == at && !needed && (shortened || next < end), next < end && n.most > 0 && k >= n.most, next == end && k < least:
			next, shortened = a.again(at, next, end, first), true
			continue
		}
		if ends = append(ends, next); next < end {
			next, shortened = a.end(next, next, end, first), false
			continue
		}
		for known < k {
			if m.forget(x); !m.dissect(x, ends[known], ends[known+1]) {
				break
			}
			known++
		}
		if known == k {
			return true
		}
		at, next = ends[known], ends[known+1]
		ends = ends[:known+1]
		next, shortened = a.again(at, next, end, first), true
	}
	return false
}
