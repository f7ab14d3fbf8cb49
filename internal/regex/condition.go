package regex

// holds reports whether an assertion is true at offset at, which lies between the characters before and after.
func (m *search) holds(c *condition, before, after rune, at int) bool {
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
		return m.behind(c.around, at) != c.not
	}
	return m.automaton(c.around.prog).end(at, at, len(m.text), true) >= 0 != c.not
}

// lookbehindCursor records how far the input has been scanned for a lookbehind assertion.
type cursor struct {
	automaton *automaton
	state     *state
	at        int
}

// lookbehind reports whether a match of n ends at offset at.
func (m *search) behind(n *node, at int) bool {
	c := m.cursors[n]
	if c == nil || c.at > at {
		a := m.unanchored(n.prog)
		if c = (&cursor{automaton: a, state: a.begin(0)}); m.cursors == nil {
			m.cursors = map[*node]*cursor{}
		}
		m.cursors[n] = c
	}
	for c.at < at && m.spend(4) {
		r, width := m.at(c.at)
		c.state = c.automaton.step(c.state, r, c.at)
		c.at += width
	}
	r, _ := m.at(at)
	return c.automaton.step(c.state, r, at).matched
}
