package rule

import (
	"fmt"
	"strings"
)

// Set says which rules are enabled, and how estimates are distorted. The zero value enables all rules and distorts
// nothing. Sets are comparable.
type Set struct {
	disabled [(count + 63) / 64]uint64
	seed     uint32
}

// Enabled reports whether a rule may fire.
func (s Set) Enabled(r Rule) bool { return s.disabled[r/64]&(1<<(r%64)) == 0 }

// Apply is like Enabled, and records that the rule has fired if it is enabled. Call it after all other conditions hold.
func (s Set) Apply(r Rule) bool {
	if !s.Enabled(r) {
		return false
	}
	r.Record()
	return true
}

// Without returns s with the given rules disabled too.
func (s Set) Without(rules ...Rule) Set {
	for _, r := range rules {
		s.disabled[r/64] |= 1 << (r % 64)
	}
	return s
}

// ParseDisabled returns the set that disables the rules in a comma-separated list of names. The name "all" stands for
// every rule.
func ParseDisabled(list string) (Set, error) {
	var s Set
	for name := range strings.FieldsFuncSeq(list, func(c rune) bool { return c == ',' || c == ' ' }) {
		switch r, known := byName(name); {
		case known:
			s = s.Without(r)
		case name == "all":
			s = s.Without(All()...)
		default:
			return Set{}, fmt.Errorf("there is no rule %q", name)
		}
	}
	return s, nil
}
