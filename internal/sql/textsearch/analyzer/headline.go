package analyzer

import (
	"cmp"
	"iter"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

// headlineToken is a token of the document from which a headline is taken.
type headlineToken struct {
	Token
	lexeme   string // empty unless a term of the query matches it
	position int
	shown    bool
}

// headlineTokenBytes is the memory of a headlineToken in a growing slice.
const headlineTokenBytes = 3 * 56

// headline selects the tokens to show. Its loops end early if the budget fails.
type headline struct {
	HeadlineOptions
	budget  textsearch.Budget
	matcher textsearch.Matcher
	query   *textsearch.Node
	tokens  []headlineToken
	hits    []int // the indexes of the tokens that the query mentions
	// wordsBefore[i] is the number of words in tokens[:i].
	wordsBefore []int
}

// span is a range of tokens that includes both ends.
type span struct{ first, last int }

// Headline implements ts_headline. It passes the result to write in pieces. query may be nil.
func (c *Config) Headline(b textsearch.Budget, text string, query *textsearch.Node, o HeadlineOptions, write func(string)) error {
	h := headline{HeadlineOptions: o, budget: b, matcher: textsearch.Matcher{Budget: b}, query: query, wordsBefore: []int{0}}
	terms, memory := query.Terms(), textsearch.Allocations{Budget: b}
	err := c.analyze(b, text, func(t Token, lexeme string, position int) error {
		if lexeme != "" && slices.ContainsFunc(terms, func(n *textsearch.Node) bool { return n.Term.Matches(lexeme) }) {
			h.hits = append(h.hits, len(h.tokens))
		} else {
			lexeme = ""
		}
		words := h.wordsBefore[len(h.tokens)]
		if t.Type != Blank && t.Type != Tag && !t.Type.compound() {
			words++
		}
		h.tokens = append(h.tokens, headlineToken{Token: t, lexeme: lexeme, position: min(position, textsearch.MaxPosition)})
		h.wordsBefore = append(h.wordsBefore, words)
		return cmp.Or(b.Spend(8*int64(len(terms))), memory.Add(headlineTokenBytes+len(lexeme)))
	})
	switch {
	case err != nil || len(h.tokens) == 0:
		return err
	case o.MaxFragments != 0:
		err = h.showFragments(&memory)
	case o.HighlightAll:
		h.show(span{0, len(h.tokens) - 1})
	default:
		h.showBestExcerpt()
	}
	if err == nil {
		h.write(write)
	}
	return cmp.Or(err, h.matcher.Err())
}

// step charges one iteration of a loop, and reports whether the loop may continue.
func (h *headline) step() bool { return h.budget.Spend(16) == nil }

func (h *headline) words(s span) int { return h.wordsBefore[s.last+1] - h.wordsBefore[s.first] }

// hitsIn returns the part of h.hits that lies in s.
func (h *headline) hitsIn(s span) []int {
	from, _ := slices.BinarySearch(h.hits, s.first)
	to, _ := slices.BinarySearch(h.hits, s.last+1)
	return h.hits[from:max(from, to)]
}

// goodEdge reports whether an excerpt may start or end with a token: a hit, or a word that is not short or a number.
func (h *headline) goodEdge(i int) bool {
	t := &h.tokens[i]
	return t.lexeme != "" || t.Type.indexed() && !t.Type.compound() && !t.Type.number() && len(t.Text) > h.ShortWord
}

func (h *headline) show(s span) {
	for i := s.first; i <= s.last; i++ {
		h.tokens[i].shown = true
	}
}

// showStart shows the first MinWords words, for a document that does not match.
func (h *headline) showStart() {
	end, _ := slices.BinarySearch(h.wordsBefore, h.MinWords)
	h.show(span{0, min(end, len(h.tokens)) - 1})
}

// hitRun is the textsearch.Document of consecutive hits. It ignores weights.
type hitRun struct {
	*headline
	run []int
}

func (r hitRun) Contains(n *textsearch.Node) bool {
	return slices.ContainsFunc(r.run, func(i int) bool { return !r.step() || n.Term.Matches(r.tokens[i].lexeme) })
}

func (r hitRun) Words(n *textsearch.Node) (words []int, known bool) {
	for _, i := range r.run {
		if r.step() && n.Term.Matches(r.tokens[i].lexeme) {
			words = append(words, r.tokens[i].position)
		}
	}
	return slices.Compact(words), true
}

// covers yields, for each hit, the shortest span from that hit that satisfies the query. It ignores spans that are
// far longer than a headline.
func (h *headline) covers() iter.Seq[span] {
	return func(yield func(span) bool) {
		limit := min(max(10*h.MaxWords, 100), 1<<30) * max(h.MaxFragments, 1)
		for i, first := range h.hits {
			if h.matcher.Err() != nil {
				return
			}
			for j := i; j < len(h.hits) && h.hits[j]-first < limit && h.step(); j++ {
				if h.matcher.Match(h.query, hitRun{h, h.hits[i : j+1]}) {
					if !yield(span{first, h.hits[j]}) {
						return
					}
					break
				}
			}
		}
	}
}

// truncate shortens a span that has MaxWords words or more, so that it ends with word number MaxWords.
func (h *headline) truncate(s span) span {
	end, _ := slices.BinarySearch(h.wordsBefore, h.wordsBefore[s.first]+h.MaxWords)
	return span{s.first, max(s.first, min(s.last, end-1))}
}

// excerpt fits a cover to between MinWords and MaxWords words, and tries to give it good edges.
func (h *headline) excerpt(cover span) span {
	s := h.truncate(cover)
	if h.words(s) >= h.MaxWords {
		// The token after the cut decides whether the cut is good.
		for i, words := min(s.last+1, cover.last), h.words(s); words > h.MinWords && !h.goodEdge(i) && h.step(); i-- {
			words, s.last = words-h.words(span{i, i}), i-1
		}
		return s
	}
	complete := func(edge int) bool {
		return h.words(s) >= h.MaxWords || h.words(s) >= h.MinWords && h.goodEdge(edge) || !h.step()
	}
	for s.last < len(h.tokens)-1 && !complete(s.last) {
		s.last++
	}
	if h.words(s) < h.MinWords {
		for s.first > 0 && !complete(s.first) {
			s.first--
		}
	}
	return s
}

// showBestExcerpt prefers an excerpt that contains its whole cover, then one with more hits, then one that ends well.
func (h *headline) showBestExcerpt() {
	best, bestScore := span{}, -1
	for cover := range h.covers() {
		s := h.excerpt(cover)
		score := 2 * len(h.hitsIn(s))
		if s.last >= cover.last {
			score += 2 * (len(h.hits) + 1)
		}
		if h.goodEdge(s.last) {
			score++
		}
		if score > bestScore {
			best, bestScore = s, score
		}
	}
	if bestScore < 0 {
		h.showStart()
		return
	}
	h.show(best)
}

// fragment is a part of a cover that starts and ends with a hit.
type fragment struct {
	span
	hits, words int
}

// showFragments shows up to MaxFragments fragments that do not overlap. It prefers more hits, then fewer words.
func (h *headline) showFragments(memory *textsearch.Allocations) error {
	var candidates []fragment
	for cover := range h.covers() {
		for hits := h.hitsIn(cover); len(hits) > 0; {
			s := h.truncate(span{hits[0], cover.last})
			count := len(h.hitsIn(s))
			if s.last+1 < cover.last { // the token after the cut still belongs to the fragment if it is a hit
				s.last = hits[len(h.hitsIn(span{s.first, s.last + 1}))-1]
			} else {
				s.last = cover.last
			}
			candidates = append(candidates, fragment{s, count, min(h.words(s), h.MaxWords)})
			if err := memory.Add(3 * 32); err != nil {
				return err
			}
			hits = hits[len(h.hitsIn(s)):]
		}
	}
	if len(candidates) == 0 || h.MaxFragments < 0 {
		h.showStart()
	}
	for left := h.MaxFragments; left > 0 && len(candidates) > 0; left-- {
		if err := h.budget.Spend(32 * int64(len(candidates))); err != nil {
			return err
		}
		best := slices.MinFunc(candidates, func(x, y fragment) int { return cmp.Or(y.hits-x.hits, x.words-y.words) })
		s := h.widen(best.span)
		h.show(s)
		candidates = slices.DeleteFunc(candidates, func(f fragment) bool { return f.first <= s.last && f.last >= s.first })
	}
	return nil
}

// widen adds context to both sides of a fragment, up to MaxWords words and without entering another fragment.
func (h *headline) widen(core span) span {
	s := core
	for limit := (h.MaxWords + h.words(core)) / 2; s.first > 0 && h.words(s) < limit && !h.tokens[s.first-1].shown && h.step(); {
		s.first--
	}
	for s.first < core.first && !h.goodEdge(s.first) {
		s.first++
	}
	for s.last < len(h.tokens)-1 && h.words(s) < h.MaxWords && !h.tokens[s.last+1].shown && h.step() {
		s.last++
	}
	for s.last > core.last && !h.goodEdge(s.last) {
		s.last--
	}
	return s
}

func (h *headline) write(write func(string)) {
	started := false
	for i := 0; i < len(h.tokens) && h.step(); i++ {
		t := &h.tokens[i]
		if !t.shown {
			continue
		}
		if started && !h.tokens[i-1].shown {
			write(h.FragmentDelimiter)
		}
		switch started = true; {
		case t.Type.compound():
		case t.Type == Tag && !h.HighlightAll:
			write(" ")
		case t.lexeme != "":
			write(h.StartSel)
			write(t.Text)
			write(h.StopSel)
		default:
			write(t.Text)
		}
	}
}
