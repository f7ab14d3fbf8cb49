package regex

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
	"unicode"
	"unicode/utf8"
)

// automaton is a lazily built DFA for a program. Each state is a set of program instructions. A state is created
// when it is first reached, and caches its transitions. Most characters therefore cost one lookup, however large
// the pattern is. The set of states depends only on the pattern and the input.
type automaton struct {
	search   *searcher
	prog     *compiledProgram
	anywhere bool // a match may start at any position
	states   map[string]*dfaState
	key      []byte // scratch buffer for a key of states
	size     int    // memory used by the cached states, in bytes

	seen    []uint32 // for each instruction, the last round that visited it
	round   uint32
	visited int64    // number of instructions visited in the current step
	list    []uint32 // character-consuming instructions reached in the current step
}

type dfaState struct {
	matched bool     // a match ends just before the last consumed character
	pcs     []uint32 // instructions from which matching continues
	before  rune     // representative of the previous character's class, for assertions
	ascii   [utf8.RuneSelf]*dfaState
	others  map[rune]*dfaState
}

const (
	// maxStateCacheBytes limits the memory of an automaton's cached states. Beyond it, the cache is cleared and
	// states are rebuilt on demand.
	maxStateCacheBytes = 4 << 20
	// stateBytes is the approximate size of a state, excluding its instruction list.
	stateBytes = 8*utf8.RuneSelf + 256
)

// automaton returns the anchored automaton for p, creating it if necessary.
func (m *searcher) automaton(p *compiledProgram) *automaton {
	a := m.automata[p]
	if a == nil {
		a = m.newAutomaton(p)
		m.automata[p] = a
	}
	return a
}

func (m *searcher) unanchored(p *compiledProgram) *automaton {
	a := m.newAutomaton(p)
	a.anywhere = true
	return a
}

func (m *searcher) newAutomaton(p *compiledProgram) *automaton {
	_ = m.reserve(min(maxStateCacheBytes, len(m.text)*stateBytes))
	return &automaton{search: m, prog: p, states: map[string]*dfaState{}, seen: make([]uint32, len(p.Inst))}
}

// startState returns the initial state for matching at offset at.
func (a *automaton) startState(at int) *dfaState {
	before := rune(-1)
	if at > 0 {
		before, _ = utf8.DecodeLastRuneInString(a.search.text[:at])
	}
	if a.anywhere {
		return a.state(nil, before, false)
	}
	return a.state([]uint32{uint32(a.prog.Start)}, before, false)
}

// matchEnd returns the end of a match that starts at offset begin and ends between minEnd and maxEnd, or -1 if there
// is none. If the parameter first is true, it prefers the shortest match, and otherwise the longest.
func (a *automaton) matchEnd(begin, minEnd, maxEnd int, first bool) int {
	found := -1
	s := a.startState(begin)
	for i := begin; a.search.spend(4); {
		r, width := a.search.runeAt(i)
		if s = a.step(s, r, i); s.matched && i >= minEnd && i <= maxEnd {
			if found = i; first {
				break
			}
		}
		if i >= maxEnd || len(s.pcs) == 0 {
			break
		}
		i += width
	}
	return found
}

// nextMatchEnd returns the next match end to try after the caller has rejected one, or -1 if there is none. The
// parameter last is the rejected end offset. If the parameter first is true, the result is the end of the next
// longer match. Otherwise it is the end of the next shorter match.
func (a *automaton) nextMatchEnd(begin, last, maxEnd int, first bool) int {
	switch {
	case first && last < maxEnd:
		return a.matchEnd(begin, last+1, maxEnd, true)
	case !first && last > begin:
		return a.matchEnd(begin, begin, last-1, false)
	}
	return -1
}

// step returns the state after consuming r at offset at. r is -1 at the end of the input.
func (a *automaton) step(from *dfaState, r rune, at int) *dfaState {
	if r >= 0 && r < utf8.RuneSelf {
		if next := from.ascii[r]; next != nil {
			return next
		}
	} else if next := from.others[r]; next != nil {
		return next
	}
	a.round++
	a.visited, a.list = 0, a.list[:0]
	matched := a.anywhere && a.follow(uint32(a.prog.Start), from.before, r, at)
	for _, pc := range from.pcs {
		matched = a.follow(pc, from.before, r, at) || matched
	}
	a.search.spend(stateBytes + 16*a.visited)
	a.round++
	next := a.list[:0]
	for _, pc := range a.list {
		if i := &a.prog.Inst[pc]; r >= 0 && i.MatchRune(r) && a.firstVisit(i.Out) {
			next = append(next, i.Out)
		}
	}
	slices.Sort(next)
	to := a.state(next, r, matched)
	if a.prog.hasLookaround {
		return to // not cached: with lookaround, the transition depends on the position
	}
	if r >= 0 && r < utf8.RuneSelf {
		from.ascii[r] = to
		return to
	}
	if from.others == nil {
		from.others = map[rune]*dfaState{}
	}
	from.others[r] = to
	a.size += 64
	return to
}

// firstVisit marks an instruction as visited, and reports whether this is its first visit in the current round.
func (a *automaton) firstVisit(pc uint32) bool {
	a.visited++
	seen := a.seen[pc] == a.round
	a.seen[pc] = a.round
	return !seen
}

// follow follows the empty transitions from pc and adds the character-consuming instructions that it reaches to
// a.list. It reports whether a match ends at the given offset of the input. The runes before and after are the
// characters on either side of that offset.
func (a *automaton) follow(pc uint32, before, after rune, at int) (match bool) {
	for a.firstVisit(pc) {
		i := &a.prog.Inst[pc]
		switch i.Op {
		case syntax.InstMatch:
			return true
		case syntax.InstFail:
			return match
		case syntax.InstAlt, syntax.InstAltMatch:
			match = a.follow(i.Out, before, after, at) || match
			pc = i.Arg
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(i.Arg)&^syntax.EmptyOpContext(before, after) != 0 {
				return match
			}
			pc = i.Out
		case syntax.InstCapture: // an empty capture group is a placeholder for an assertion
			if i.Arg >= 2 && i.Arg%2 == 0 && !a.search.holds(&a.prog.assertions[i.Arg/2-1], before, after, at) {
				return match
			}
			pc = i.Out
		case syntax.InstNop:
			pc = i.Out
		default:
			a.list = append(a.list, pc)
			return match
		}
	}
	return match
}

func wordRune(r rune) bool { return r == '_' || unicode.IsLetter(r) || unicode.IsNumber(r) }

// state returns the cached state for a set of instructions and the preceding character, creating it if necessary.
func (a *automaton) state(at []uint32, before rune, matched bool) *dfaState {
	switch {
	case before < 0 || before == '\n':
	case wordRune(before):
		before = 'a'
	default:
		before = ' '
	}
	if a.size > maxStateCacheBytes {
		clear(a.states)
		a.size = 0
	}
	a.key = append(a.key[:0], 0)
	if matched {
		a.key[0] = 1
	}
	a.key = binary.LittleEndian.AppendUint32(a.key, uint32(before))
	for _, pc := range at {
		a.key = binary.LittleEndian.AppendUint32(a.key, pc)
	}
	s := a.states[string(a.key)]
	if s == nil {
		s = &dfaState{pcs: slices.Clone(at), before: before, matched: matched}
		a.states[string(a.key)] = s
		a.size += stateBytes + 2*len(a.key)
	}
	return s
}
