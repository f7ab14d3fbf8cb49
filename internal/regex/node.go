package regex

import (
	"regexp/syntax"
	"slices"
	"strings"
)

// syntaxNode is a subexpression of a pattern. Its text is an equivalent pattern in the syntax of regexp/syntax. If
// the node has back-references, text matches a superset.
type node struct {
	kind kind
	kids []*node
	text string
	// assertions lists, in order, the assertions that the empty groups in text stand for.
	conditions  []condition
	flags       flags
	leads       flags // greediness that this node imposes on a branch that starts with it
	apart       bool  // was in parentheses, so it is not merged with its neighbors
	least, most int   // repetition bounds; maxRepeat is -1 if unbounded
	group       int
	// The capture groups inside this node have the numbers [firstGroup, endGroup).
	low, high int
	prog      *program // set only if a search needs it
}

type kind uint8

const (
	plain kind = iota // a leaf whose inner structure does not matter for captures
	concatenated
	alternative
	repeated
	captured
	referred
)

// assertion is a zero-width constraint: a word boundary, a lookahead or a lookbehind.
type condition struct {
	word   byte // letter of the word boundary escape: m, M, y or Y
	around *node
	behind bool
	not    bool
}

// nodeFlags records a node's greediness and whether it contains captures or back-references.
type flags uint8

const (
	longest  flags = 1 << iota // greedy: prefers the longest match
	shortest                   // non-greedy: prefers the shortest match
	mixed                      // contains both greedy and non-greedy parts
	captures
	refers
)

const preference = longest | shortest

// propagated returns the flags that a node passes up to its parent.
func (f flags) within() flags {
	if f&preference == preference {
		f |= mixed
	}
	return f &^ preference
}

// with combines the flags of two adjacent nodes. The first node that has a greediness determines that of the
// result.
func (f flags) with(next flags) flags {
	prefer := f & preference
	if prefer == 0 {
		prefer = next & preference
	}
	return (f | next).within() | prefer
}

// simple reports whether a node can be matched as a unit, without dividing the match among its parts.
func (f flags) simple() bool { return f&(mixed|captures|refers) == 0 }

// maxText limits the total length of the text of all nodes in a pattern.
const maxText = 1 << 20

func (p *parser) node(n *node) (*node, error) {
	if p.size += len(n.text); p.size > maxText {
		return nil, invalid("regular expression is too complex")
	}
	for _, k := range n.kids {
		if k.low < k.high {
			if n.low == n.high {
				n.low = k.low
			}
			n.high = k.high
		}
	}
	if n.kind == captured {
		n.low, n.high = n.group, max(n.high, n.group+1)
	}
	return n, nil
}

func (p *parser) plain(text string) (*node, error) { return p.node(&node{text: text}) }

// join merges adjacent nodes into one plain node.
func (p *parser) join(list []*node, f flags) (*node, error) {
	n := &node{flags: f}
	var text strings.Builder
	for _, k := range list {
		text.WriteString(k.text)
		n.conditions = append(n.conditions, k.conditions...)
	}
	n.text = text.String()
	return p.node(n)
}

// pair concatenates two nodes. The first matches according to its greediness, and the second matches the rest.
func (p *parser) pair(first, second *node, f flags) (*node, error) {
	return p.node(&node{kind: concatenated, kids: []*node{first, second}, text: first.text + second.text,
		conditions: append(slices.Clip(first.conditions), second.conditions...), flags: f})
}

// concatenation builds a branch. It merges adjacent simple atoms that have the same greediness.
func (p *parser) concatenation(list []*node) (*node, error) {
	run, f := 0, flags(0)
	for run < len(list) && list[run].kind == plain && !list[run].apart && (f | list[run].flags).within().simple() {
		f |= list[run].flags
		run++
	}
	begins, err := p.join(list[:run], f)
	if err != nil || run == len(list) {
		return begins, err
	}
	n := list[run]
	if run+1 < len(list) {
		rest, err := p.concatenation(list[run+1:])
		if err != nil {
			return nil, err
		}
		if run > 0 && n.kind == plain && rest.kind == plain && (n.flags | rest.flags).within().simple() {
			n, err = p.join([]*node{n, rest}, n.flags|rest.flags)
		} else {
			n, err = p.pair(n, rest, n.leads.with(n.flags).with(rest.flags))
		}
		if err != nil {
			return nil, err
		}
	}
	if run == 0 {
		return n, nil
	}
	return p.pair(begins, n, f.with(n.flags))
}

func (p *parser) alternation(list []*node) (*node, error) {
	if len(list) == 1 {
		return list[0], nil
	}
	n := &node{kind: alternative, kids: list, flags: longest}
	texts := make([]string, len(list))
	for i, k := range list {
		texts[i] = k.text
		n.conditions = append(n.conditions, k.conditions...)
		n.flags |= (n.flags | k.flags).within()
	}
	if n.text = "(?:" + strings.Join(texts, "|") + ")"; n.flags.simple() {
		n.kind, n.kids = plain, nil
	}
	return p.node(n)
}

// repetition builds a node that repeats n from least to most times. most is -1 if unbounded.
func (p *parser) repetition(n *node, least, most int, prefer flags) (*node, error) {
	if most == 0 {
		return nil, nil
	}
	f := prefer.with(n.flags)
	if n.kind == referred && !n.apart {
		again := *n
		again.text, again.flags, again.least, again.most = repeat(n.text, least, most), f, least, most
		return p.node(&again)
	}
	switch own := n.flags & (preference | mixed); {
	case least == 1 && most == 1 && (prefer == 0 || own == 0 || own == prefer):
		once := *n
		if n.flags&(captures|refers) == 0 {
			once.flags |= prefer
		} else {
			once.leads = prefer
		}
		return &once, nil
	case n.flags&(captures|refers) == 0:
		return p.node(&node{text: repeat(n.text, least, most), conditions: n.conditions, flags: f, apart: n.apart})
	case least > 0 && n.flags&refers == 0: // only the last iteration's captures are reported
		if most > 0 {
			most--
		}
		before := &node{text: repeat(n.text, least-1, most), flags: f & preference}
		if before.text != "" {
			before.conditions = n.conditions
		}
		if before, err := p.node(before); err != nil {
			return before, err
		}
		return p.pair(before, n, f)
	}
	return p.node(&node{kind: repeated, kids: []*node{n}, text: repeat(n.text, least, most), conditions: n.conditions,
		flags: f, least: least, most: most})
}

// reference builds a back-reference. Its text is the referenced group's pattern without assertions, because they
// need not hold at the reference.
func (p *parser) reference(group int) (*node, error) {
	if group > len(p.groups) || p.groups[group-1] == nil || p.inside > 0 {
		return nil, invalid("invalid backreference number")
	}
	parsed, err := syntax.Parse(p.mode()+p.groups[group-1].text+")", syntax.Perl)
	if err != nil {
		return nil, invalid("regular expression is too complex")
	}
	unconditional(parsed)
	return p.node(&node{kind: referred, text: "(?:" + parsed.String() + ")", flags: refers, group: group, least: 1, most: 1})
}

// stripAssertions removes the anchors and assertion placeholders from re.
func unconditional(re *syntax.Regexp) {
	switch re.Op {
	case syntax.OpBeginLine, syntax.OpEndLine, syntax.OpBeginText, syntax.OpEndText, syntax.OpCapture:
		*re = syntax.Regexp{Op: syntax.OpEmptyMatch}
	}
	for _, sub := range re.Sub {
		unconditional(sub)
	}
}
