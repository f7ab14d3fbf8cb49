package regex

// holds reports whether an assertion is true at the given offset of the input. The runes before and after are the
// characters on either side of that offset.
func (m *searcher) holds(c *assertion, before, after rune, at int) bool {
	begins, ends := before < 0 || !wordRune(before), after < 0 || !wordRune(after)
	switch {
	case c.word == 'm':
		return begins && !ends
	case c.word == 'M':
		return !begins && ends
	case c.word == 'y':
		return begins != ends
	case c.word == 'Y':
		return begins == ends
	case c.behind:
		return m.lookbehind(c.lookaround, at) != c.negated
	}
	return m.automaton(c.lookaround.prog).matchEnd(at, at, len(m.text), true) >= 0 != c.negated
}

// lookbehindCursor records how far the input has been scanned for a lookbehind assertion.
type lookbehindCursor struct {
	automaton *automaton
	state     *dfaState
	at        int
}

// lookbehind reports whether a match of n ends at offset at.
func (m *searcher) lookbehind(n *syntaxNode, at int) bool {
	c := m.cursors[n]
	if c == nil || c.at > at {
		a := m.unanchored(n.prog)
		if c = (&lookbehindCursor{automaton: a, state: a.startState(0)}); m.cursors == nil {
			m.cursors = map[*syntaxNode]*lookbehindCursor{}
		}
		m.cursors[n] = c
	}
	for c.at < at && m.spend(4) {
		r, width := m.runeAt(c.at)
		c.state = c.automaton.step(c.state, r, c.at)
		c.at += width
	}
	r, _ := m.runeAt(at)
	return c.automaton.step(c.state, r, at).matched
}
