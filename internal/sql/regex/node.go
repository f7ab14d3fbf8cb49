package regex

import (
	"regexp/syntax"
	"slices"
	"strings"
)

// syntaxNode is a subexpression of a pattern. Its text field is an equivalent pattern in the syntax of
// regexp/syntax. That syntax has no back-references, so if the node contains any, text matches a superset of the
// strings that the node matches.
type syntaxNode struct {
	kind     nodeKind
	children []*syntaxNode
	text     string
	// assertions lists, in order, the assertions that the empty groups in text stand for.
	assertions           []assertion
	flags                nodeFlags
	leadingPreference    nodeFlags // greediness that this node imposes on a branch that starts with it
	parenthesized        bool      // was in parentheses, so it is not merged with its neighbors
	minRepeat, maxRepeat int       // repetition bounds; maxRepeat is -1 if unbounded
	group                int
	// The capture groups inside this node have the numbers [firstGroup, endGroup).
	firstGroup, endGroup int
	prog                 *compiledProgram // set only if a search needs it
}

type nodeKind uint8

const (
	nodePlain nodeKind = iota // a leaf whose inner structure does not matter for captures
	nodeConcat
	nodeAlternation
	nodeRepeat
	nodeCapture
	nodeBackref
)

// assertion is a zero-width constraint: a word boundary, a lookahead or a lookbehind.
type assertion struct {
	word       byte // letter of the word boundary escape: m, M, y or Y
	lookaround *syntaxNode
	behind     bool
	negated    bool
}

// nodeFlags records a node's greediness and whether it contains captures or back-references.
type nodeFlags uint8

const (
	longest  nodeFlags = 1 << iota // greedy: prefers the longest match
	shortest                       // non-greedy: prefers the shortest match
	mixed                          // contains both greedy and non-greedy parts
	hasCaptures
	hasBackrefs
)

const preference = longest | shortest

// propagated returns the flags that a node passes up to its parent.
func (f nodeFlags) propagated() nodeFlags {
	if f&preference == preference {
		f |= mixed
	}
	return f &^ preference
}

// with combines f with the flags of the node that follows. The result has f's greediness if f specifies one, and
// otherwise that of the following node.
func (f nodeFlags) with(next nodeFlags) nodeFlags {
	prefer := f & preference
	if prefer == 0 {
		prefer = next & preference
	}
	return (f | next).propagated() | prefer
}

// simple reports whether a node can be matched as a unit, without dividing the match among its parts.
func (f nodeFlags) simple() bool { return f&(mixed|hasCaptures|hasBackrefs) == 0 }

// maxText limits the total length of the text of all nodes in a pattern.
const maxText = 1 << 20

func (p *parser) node(n *syntaxNode) (*syntaxNode, error) {
	if p.size += len(n.text); p.size > maxText {
		return nil, invalid("regular expression is too complex")
	}
	for _, k := range n.children {
		if k.firstGroup < k.endGroup {
			if n.firstGroup == n.endGroup {
				n.firstGroup = k.firstGroup
			}
			n.endGroup = k.endGroup
		}
	}
	if n.kind == nodeCapture {
		n.firstGroup, n.endGroup = n.group, max(n.endGroup, n.group+1)
	}
	return n, nil
}

func (p *parser) plain(text string) (*syntaxNode, error) { return p.node(&syntaxNode{text: text}) }

// join merges adjacent nodes into one plain node.
func (p *parser) join(list []*syntaxNode, f nodeFlags) (*syntaxNode, error) {
	n := &syntaxNode{flags: f}
	var text strings.Builder
	for _, k := range list {
		text.WriteString(k.text)
		n.assertions = append(n.assertions, k.assertions...)
	}
	n.text = text.String()
	return p.node(n)
}

// pair concatenates two nodes. The first matches according to its greediness, and the second matches the rest.
func (p *parser) pair(first, second *syntaxNode, f nodeFlags) (*syntaxNode, error) {
	return p.node(&syntaxNode{kind: nodeConcat, children: []*syntaxNode{first, second}, text: first.text + second.text,
		assertions: append(slices.Clip(first.assertions), second.assertions...), flags: f})
}

// concatenation builds a branch. It merges adjacent simple atoms that have the same greediness.
func (p *parser) concatenation(list []*syntaxNode) (*syntaxNode, error) {
	run, f := 0, nodeFlags(0)
	for run < len(list) && list[run].kind == nodePlain && !list[run].parenthesized && (f | list[run].flags).propagated().simple() {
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
		if run > 0 && n.kind == nodePlain && rest.kind == nodePlain && (n.flags | rest.flags).propagated().simple() {
			n, err = p.join([]*syntaxNode{n, rest}, n.flags|rest.flags)
		} else {
			n, err = p.pair(n, rest, n.leadingPreference.with(n.flags).with(rest.flags))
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

func (p *parser) alternation(list []*syntaxNode) (*syntaxNode, error) {
	if len(list) == 1 {
		return list[0], nil
	}
	n := &syntaxNode{kind: nodeAlternation, children: list, flags: longest}
	texts := make([]string, len(list))
	for i, k := range list {
		texts[i] = k.text
		n.assertions = append(n.assertions, k.assertions...)
		n.flags |= (n.flags | k.flags).propagated()
	}
	if n.text = "(?:" + strings.Join(texts, "|") + ")"; n.flags.simple() {
		n.kind, n.children = nodePlain, nil
	}
	return p.node(n)
}

// repetition builds a node that repeats n from minCount to maxCount times. maxCount is -1 if unbounded.
func (p *parser) repetition(n *syntaxNode, minCount, maxCount int, prefer nodeFlags) (*syntaxNode, error) {
	if maxCount == 0 {
		return nil, nil
	}
	f := prefer.with(n.flags)
	if n.kind == nodeBackref && !n.parenthesized {
		again := *n
		again.text, again.flags, again.minRepeat, again.maxRepeat = repeat(n.text, minCount, maxCount), f, minCount, maxCount
		return p.node(&again)
	}
	switch own := n.flags & (preference | mixed); {
	case minCount == 1 && maxCount == 1 && (prefer == 0 || own == 0 || own == prefer):
		once := *n
		if n.flags&(hasCaptures|hasBackrefs) == 0 {
			once.flags |= prefer
		} else {
			once.leadingPreference = prefer
		}
		return &once, nil
	case n.flags&(hasCaptures|hasBackrefs) == 0:
		return p.node(&syntaxNode{text: repeat(n.text, minCount, maxCount), assertions: n.assertions, flags: f, parenthesized: n.parenthesized})
	case minCount > 0 && n.flags&hasBackrefs == 0: // only the last iteration's captures are reported
		if maxCount > 0 {
			maxCount--
		}
		before := &syntaxNode{text: repeat(n.text, minCount-1, maxCount), flags: f & preference}
		if before.text != "" {
			before.assertions = n.assertions
		}
		if before, err := p.node(before); err != nil {
			return before, err
		}
		return p.pair(before, n, f)
	}
	return p.node(&syntaxNode{kind: nodeRepeat, children: []*syntaxNode{n}, text: repeat(n.text, minCount, maxCount), assertions: n.assertions,
		flags: f, minRepeat: minCount, maxRepeat: maxCount})
}

// reference builds the node for a back-reference. The node's text is the referenced group's pattern with its
// assertions removed, because the assertions need not be true at the position of the back-reference.
func (p *parser) reference(group int) (*syntaxNode, error) {
	if group > len(p.groups) || p.groups[group-1] == nil || p.lookaroundDepth > 0 {
		return nil, invalid("invalid backreference number")
	}
	parsed, err := syntax.Parse(p.mode()+p.groups[group-1].text+")", syntax.Perl)
	if err != nil {
		return nil, invalid("regular expression is too complex")
	}
	stripAssertions(parsed)
	return p.node(&syntaxNode{kind: nodeBackref, text: "(?:" + parsed.String() + ")", flags: hasBackrefs, group: group, minRepeat: 1, maxRepeat: 1})
}

// stripAssertions removes the anchors and assertion placeholders from re.
func stripAssertions(re *syntax.Regexp) {
	switch re.Op {
	case syntax.OpBeginLine, syntax.OpEndLine, syntax.OpBeginText, syntax.OpEndText, syntax.OpCapture:
		*re = syntax.Regexp{Op: syntax.OpEmptyMatch}
	}
	for _, sub := range re.Sub {
		stripAssertions(sub)
	}
}
