package fuzzyfn

import "strings"

// rule replaces letters with their sound if they are in a context. The first rule that matches applies.
//
// A pattern is a list of alternatives that "|" separates. A leading "!" negates a context, and an empty context always
// matches. Letters match in either case. These characters are special:
//
//	^  the start of the word       $  its end           _  a space or the end
//	.  any byte or the end         l  a letter
//	v  a vowel, including Y        c  any other byte
type rule struct {
	before, letters, after string
	sound                  string // "primary/alternate" if there are two pronunciations
	traits                 trait  // the word must have all of them
}

// trait is a set of properties of a whole word.
type trait uint8

// ruleWork is the work of finding the rule for one position.
const ruleWork = 128

// ruleSet holds the rules for each first byte of rule.letters.
type ruleSet [256][]rule

func newRuleSet(rules []rule) *ruleSet {
	var set ruleSet
	for _, r := range rules {
		for letters := range strings.SplitSeq(r.letters, "|") {
			set[letters[0]] = append(set[letters[0]], rule{r.before, letters, r.after, r.sound, r.traits})
		}
	}
	return &set
}

// apply returns the sound at a position of a word, and the next position. A byte without a rule is silent.
func (set *ruleSet) apply(word string, traits trait, at int) (sound string, next int) {
	for _, r := range set[upper(word[at])] {
		next = at + len(r.letters)
		if r.traits&^traits == 0 && matchesAt(word, at, r.letters) && hasContext(word, at, r.before, true) && hasContext(word, next, r.after, false) {
			return r.sound, next
		}
	}
	return "", at + 1
}

// hasContext reports whether a pattern ends at a position if before is true, and otherwise whether it starts there.
func hasContext(word string, at int, pattern string, before bool) bool {
	pattern, negated := strings.CutPrefix(pattern, "!")
	for one := range strings.SplitSeq(pattern, "|") {
		start := at
		if before {
			start -= len(one)
		}
		if matchesAt(word, start, one) {
			return !negated
		}
	}
	return negated
}

func matchesAt(word string, at int, alternative string) bool {
	for i := range len(alternative) {
		if !matchesByte(word, at+i, alternative[i]) {
			return false
		}
	}
	return true
}

func matchesByte(word string, at int, class byte) bool {
	if at < 0 {
		return class == '^'
	}
	if at >= len(word) {
		return class == '$' || class == '_' || class == '.'
	}
	switch c := upper(word[at]); class {
	case '^', '$':
		return false
	case '.':
		return true
	case '_':
		return c == ' '
	case 'l':
		return isLetter(c)
	case 'v', 'c':
		return (strings.IndexByte("AEIOUY", c) >= 0) == (class == 'v')
	default:
		return c == class
	}
}
