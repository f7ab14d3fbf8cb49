package ltree

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// word matches labels. It is a part of both types of queries.
type word struct {
	text    string
	byParts bool // %: the parts between underscores match separately, in any order
	anyCase bool // @
	prefix  bool // *
}

func (s *scanner) word() (w word, err error) {
	w.text, err = s.label()
	for err == nil {
		switch {
		case s.accept('%'):
			w.byParts = true
		case s.accept('@'):
			w.anyCase = true
		case s.accept('*'):
			w.prefix = true
		default:
			return w, nil
		}
	}
	return w, err
}

// isPlain reports whether w matches only the label that is equal to its text.
func (w word) isPlain() bool { return w == word{text: w.text} }

func (w word) write(out *strings.Builder) {
	out.WriteString(w.text)
	for i, set := range [...]bool{w.byParts, w.anyCase, w.prefix} {
		if set {
			out.WriteByte("%@*"[i])
		}
	}
}

// matches is matchesLabel with a charge.
func (w word) matches(label string, b datum.Budget) (bool, error) {
	work := len(label) + len(w.text) + labelWork
	if w.byParts {
		work *= strings.Count(w.text, "_") + 1
	}
	if err := b.Spend(int64(work)); err != nil {
		return false, err
	}
	return w.matchesLabel(label), nil
}

func (w word) matchesLabel(label string) bool {
	text := w.text
	if w.anyCase {
		text, label = strings.ToLower(text), strings.ToLower(label)
	}
	if !w.byParts {
		return w.matchesPart(text, label)
	}
next:
	for wanted := range strings.SplitSeq(text, "_") {
		for part := range strings.SplitSeq(label, "_") {
			if wanted == "" || w.matchesPart(wanted, part) {
				continue next
			}
		}
		return false
	}
	return true
}

func (w word) matchesPart(wanted, part string) bool {
	return part == wanted || w.prefix && strings.HasPrefix(part, wanted)
}

// item is a part of an lquery between dots. It matches from low to high consecutive labels.
type item struct {
	words     []word // the alternatives; nil for *, which matches any label
	negated   bool
	low, high int
	counted   bool // a quantifier in braces was given
}

// pattern is a parsed lquery.
type pattern []item

func parsePattern(text string) (p pattern, err error) {
	if n := strings.Count(text, ".") + 1; n > maxLevels {
		return nil, errLevels("lquery items", n)
	}
	s := scanner{typeName: "lquery", text: text}
	for more := true; more; more = s.accept('.') {
		it, err := s.item()
		if err != nil {
			return nil, err
		}
		p = append(p, it)
	}
	if !s.atEnd() {
		return nil, s.syntaxError()
	}
	return p, nil
}

func (s *scanner) item() (it item, err error) {
	if s.accept('*') {
		it.high = maxLevels
		return it, s.quantifier(&it)
	}
	it.low, it.high = 1, 1
	if it.negated = s.accept('!'); it.negated && !s.atLabel() {
		return it, s.syntaxErrorHere().WithDetail("Empty labels are not allowed.")
	}
	for more := true; more; more = s.accept('|') {
		w, err := s.word()
		if err != nil {
			return it, err
		}
		it.words = append(it.words, w)
	}
	return it, s.quantifier(&it)
}

// quantifier reads {n}, {n,}, {,m}, {n,m} or {,}, if one follows.
func (s *scanner) quantifier(it *item) error {
	if it.counted = s.accept('{'); !it.counted {
		return nil
	}
	low, hasLow, err := s.limit("Low", 0)
	switch it.low, it.high = low, low; {
	case err != nil:
		return err
	case s.accept(','):
		high, hasHigh, err := s.limit("High", low)
		if err != nil {
			return err
		}
		if it.high = high; !hasHigh {
			it.high = maxLevels
		}
	case !hasLow:
		return s.syntaxError()
	}
	if !s.accept('}') {
		return s.syntaxError()
	}
	return nil
}

// limit reads a number between low and maxLevels, if one follows.
func (s *scanner) limit(which string, low int) (n int, found bool, err error) {
	rest := s.text[s.at:]
	digits := rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789"))]
	if digits == "" {
		return 0, false, nil
	}
	switch n, _ = strconv.Atoi(digits); { // Atoi returns the largest int after an overflow
	case n > maxLevels:
		err = pgerror.New(pgerror.ProgramLimitExceeded, "lquery syntax error").
			WithDetail("%s limit (%d) exceeds the maximum allowed (%d), at character %d.", which, n, maxLevels, s.position())
	case n < low:
		err = pgerror.New(pgerror.SyntaxError, "lquery syntax error").
			WithDetail("Low limit (%d) is greater than high limit (%d), at character %d.", low, n, s.position())
	}
	s.at += len(digits)
	return n, true, err
}

func normalizePattern(text string, _ datum.Budget) (string, error) {
	p, err := parsePattern(text)
	var out strings.Builder
	for i, it := range p {
		if i > 0 {
			out.WriteByte('.')
		}
		it.write(&out)
	}
	return out.String(), err
}

func (it item) write(out *strings.Builder) {
	if it.negated {
		out.WriteByte('!')
	}
	for i, w := range it.words {
		if i > 0 {
			out.WriteByte('|')
		}
		w.write(out)
	}
	if it.words == nil {
		out.WriteByte('*')
	}
	if !it.counted || it.words == nil && it.low == 0 && it.high == maxLevels {
		return
	}
	out.WriteByte('{')
	if it.low > 0 || it.low == it.high {
		out.WriteString(strconv.Itoa(it.low))
	}
	if it.low != it.high {
		out.WriteByte(',')
		if it.high < maxLevels {
			out.WriteString(strconv.Itoa(it.high))
		}
	}
	out.WriteByte('}')
}

func (it item) matches(label string, b datum.Budget) (bool, error) {
	for _, w := range it.words {
		if found, err := w.matches(label, b); found || err != nil {
			return !it.negated, err
		}
	}
	return it.words == nil || it.negated, nil
}

// matches reports whether the pattern matches a whole path. It does not backtrack, so its work is at most the product of
// the two sizes.
func (p pattern) matches(target path, b datum.Budget) (bool, error) {
	const bytesPerLevel = 32
	levels := target.levels()
	if err := b.ReserveValue(int64(levels) * bytesPerLevel); err != nil {
		return false, err
	}
	labels := slices.AppendSeq(make([]string, 0, levels), target.labels())
	// reached[j] is true if the items so far can match exactly the first j labels. before[j] counts the true elements before j.
	reached, before := make([]bool, len(labels)+1), make([]int, len(labels)+2)
	reached[0] = true
	for _, it := range p {
		for j, r := range reached {
			if before[j+1] = before[j]; r {
				before[j+1]++
			}
		}
		runStart := 0 // the item matches all labels from runStart up to j
		for j := range reached {
			if j > 0 {
				found, err := it.matches(labels[j-1], b)
				if err != nil {
					return false, err
				}
				if !found {
					runStart = j
				}
			}
			from, to := max(runStart, j-it.high), j-it.low
			reached[j] = from <= to && before[to+1] > before[from]
		}
		if err := b.Spend(int64(len(reached)) * labelWork); err != nil || !slices.Contains(reached, true) {
			return false, err
		}
	}
	return reached[len(labels)], nil
}

// fixedPrefix returns the longest path that is an ancestor of every match.
func (p pattern) fixedPrefix() path {
	var out strings.Builder
	for _, it := range p {
		if len(it.words) != 1 || it.negated || it.counted || !it.words[0].isPlain() {
			break
		}
		out.WriteString(it.words[0].text + labelEnd)
	}
	return path(out.String())
}
