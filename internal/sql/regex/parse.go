package regex

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// parser parses a PostgreSQL regular expression.
type parser struct {
	src             string
	open            int           // number of open parentheses
	groups          []*syntaxNode // capture groups opened so far; nil until the group is closed
	lookaroundDepth int           // number of open lookarounds, inside which parentheses do not capture
	size            int           // total length of the text of all nodes

	fold, newlineDot, newlineAnchor, expanded, literal bool
	// ascii restricts classes and case folding to ASCII. The parser then spells out both cases of each letter.
	ascii bool
}

// maxRepeat is the largest count that PostgreSQL allows in a bound {m,n}.
const maxRepeat = 255

// options applies the option letters of a flags argument or of a leading (?...).
func (p *parser) options(flags string) error {
	for _, r := range flags {
		switch r {
		case 'i':
			p.fold = true
		case 'c':
			p.fold = false
		case 'n', 'm':
			p.newlineDot, p.newlineAnchor = true, true
		case 'p':
			p.newlineDot, p.newlineAnchor = true, false
		case 'w':
			p.newlineDot, p.newlineAnchor = false, true
		case 's':
			p.newlineDot, p.newlineAnchor = false, false
		case 'x':
			p.expanded = true
		case 't':
			p.expanded = false
		case 'q':
			p.literal = true
		case 'b', 'e':
			return pgerror.NotSupported("the option %s in a regular expression", strconv.Quote(string(r)))
		default:
			return pgerror.New(pgerror.InvalidParameterValue, "invalid regular expression option: \"%c\"", r)
		}
	}
	return nil
}

// prefix parses a leading director (***: or ***=) and embedded options.
func (p *parser) prefix() error {
	if p.literal {
		return nil
	}
	if rest, ok := strings.CutPrefix(p.src, "***="); ok {
		p.src, p.literal = rest, true
		return nil
	}
	p.src = strings.TrimPrefix(p.src, "***:")
	if strings.HasPrefix(p.src, "***") {
		return invalid("quantifier operand invalid")
	}
	if len(p.src) > 2 && strings.HasPrefix(p.src, "(?") && p.src[2] >= 'a' && p.src[2] <= 'z' {
		end := strings.IndexByte(p.src, ')')
		if end < 0 {
			return invalid("parentheses () not balanced")
		}
		letters := p.src[2:end]
		p.src = p.src[end+1:]
		if strings.Trim(letters, "bceimnpqstwx") != "" {
			return invalid("invalid embedded option")
		}
		return p.options(letters)
	}
	return nil
}

// alternatives parses branches separated by |.
func (p *parser) alternatives() (*syntaxNode, error) {
	var list []*syntaxNode
	for {
		n, err := p.branch()
		if err != nil {
			return nil, err
		}
		list = append(list, n)
		rest, more := strings.CutPrefix(p.src, "|")
		if !more {
			return p.alternation(list)
		}
		p.src = rest
	}
}

// branch parses quantified atoms up to a | or a closing parenthesis.
func (p *parser) branch() (*syntaxNode, error) {
	var list []*syntaxNode
	for {
		p.skip()
		if p.src == "" || p.src[0] == '|' {
			return p.concatenation(list)
		}
		if p.src[0] == ')' {
			if p.open == 0 {
				return nil, invalid("parentheses () not balanced")
			}
			return p.concatenation(list)
		}
		n, err := p.atom()
		if err == nil && n != nil {
			n, err = p.quantified(n)
		}
		if err != nil {
			return nil, err
		}
		if n != nil {
			list = append(list, n)
		}
	}
}

// skip skips (?#...) comments. In expanded syntax it also skips whitespace and # comments.
func (p *parser) skip() {
	for {
		switch {
		case strings.HasPrefix(p.src, "(?#") && strings.Contains(p.src, ")"):
			_, p.src, _ = strings.Cut(p.src, ")")
		case p.expanded && p.src != "" && strings.IndexByte(" \t\n\r\v\f", p.src[0]) >= 0:
			p.src = p.src[1:]
		case p.expanded && strings.HasPrefix(p.src, "#"):
			_, p.src, _ = strings.Cut(p.src, "\n")
		default:
			return
		}
	}
}

// atom parses an atom or a constraint.
func (p *parser) atom() (*syntaxNode, error) {
	switch c := p.src[0]; c {
	case '*', '+', '?':
		return nil, invalid("quantifier operand invalid")
	case '{':
		if len(p.src) > 1 && p.src[1] >= '0' && p.src[1] <= '9' {
			return nil, invalid("quantifier operand invalid")
		}
	case '(':
		return p.group()
	case '^', '$':
		p.src = p.src[1:]
		return p.constraint(string(c))
	case '.':
		p.src = p.src[1:]
		return p.plain(".")
	case '[':
		return p.bracket()
	case '\\':
		return p.escape()
	}
	_, n := utf8.DecodeRuneInString(p.src)
	text := p.quote(p.src[:n])
	p.src = p.src[n:]
	return p.plain(text)
}

// constraint builds a zero-width node from an anchor in Go syntax or from an assertion. It fails if a quantifier
// comes next in the pattern.
func (p *parser) constraint(text string, conditions ...assertion) (*syntaxNode, error) {
	if p.skip(); p.atQuantifier() {
		return nil, invalid("quantifier operand invalid")
	}
	return p.node(&syntaxNode{text: text, assertions: conditions})
}

// atQuantifier reports whether a quantifier comes next.
func (p *parser) atQuantifier() bool {
	return p.src != "" && (strings.IndexByte("*+?", p.src[0]) >= 0 || len(p.src) > 1 && p.src[0] == '{' && p.src[1] >= '0' && p.src[1] <= '9')
}

// quantified parses the optional quantifier after the atom n.
func (p *parser) quantified(n *syntaxNode) (*syntaxNode, error) {
	if p.skip(); !p.atQuantifier() {
		return n, nil
	}
	minCount, maxCount, prefer := 0, -1, longest
	switch p.src[0] {
	case '+':
		minCount = 1
	case '?':
		maxCount = 1
	case '{':
		text, rest, closed := strings.Cut(p.src[1:], "}")
		if !closed {
			return nil, invalid("braces {} not balanced")
		}
		low, high, ranged := strings.Cut(text, ",")
		var err error
		if minCount, err = strconv.Atoi(low); err != nil || minCount > maxRepeat {
			return nil, invalid("invalid repetition count(s)")
		}
		switch {
		case !ranged:
			maxCount, prefer = minCount, 0 // {m} inherits the atom's greediness
		case high != "":
			if maxCount, err = strconv.Atoi(high); err != nil || maxCount > maxRepeat || maxCount < minCount {
				return nil, invalid("invalid repetition count(s)")
			}
		}
		p.src = "}" + rest
	}
	p.src = p.src[1:]
	if rest, lazy := strings.CutPrefix(p.src, "?"); lazy {
		if p.src = rest; prefer != 0 {
			prefer = shortest
		}
	}
	if p.skip(); p.atQuantifier() {
		return nil, invalid("quantifier operand invalid")
	}
	return p.repetition(n, minCount, maxCount, prefer)
}

// group parses a parenthesized subexpression or a lookaround.
func (p *parser) group() (*syntaxNode, error) {
	for _, c := range []struct {
		begins string
		behind bool
		not    bool
	}{{"(?=", false, false}, {"(?!", false, true}, {"(?<=", true, false}, {"(?<!", true, true}} {
		rest, ok := strings.CutPrefix(p.src, c.begins)
		if !ok {
			continue
		}
		p.src = rest
		p.lookaroundDepth++
		n, err := p.enclosed()
		p.lookaroundDepth--
		if err != nil {
			return nil, err
		}
		return p.constraint("()", assertion{lookaround: n, behind: c.behind, negated: c.not})
	}
	if rest, ok := strings.CutPrefix(p.src, "(?:"); ok || p.lookaroundDepth > 0 && !strings.HasPrefix(p.src, "(?") {
		if p.src = p.src[1:]; ok {
			p.src = rest
		}
		n, err := p.enclosed()
		if err != nil {
			return nil, err
		}
		n.parenthesized = true
		return n, nil
	}
	if strings.HasPrefix(p.src, "(?#") {
		return nil, invalid("parentheses () not balanced") // unterminated comment
	}
	if strings.HasPrefix(p.src, "(?") {
		return nil, invalid("quantifier operand invalid")
	}
	p.src = p.src[1:]
	at := len(p.groups)
	p.groups = append(p.groups, nil)
	n, err := p.enclosed()
	if err != nil {
		return nil, err
	}
	p.groups[at] = n
	return p.node(&syntaxNode{kind: nodeCapture, children: []*syntaxNode{n}, text: n.text, assertions: n.assertions, flags: n.flags | hasCaptures, group: at + 1})
}

func (p *parser) enclosed() (*syntaxNode, error) {
	p.open++
	if p.open > maxDepth {
		return nil, invalid("regular expression is too complex")
	}
	n, err := p.alternatives()
	if err != nil {
		return nil, err
	}
	if p.src == "" {
		return nil, invalid("parentheses () not balanced")
	}
	p.open--
	p.src = p.src[1:]
	return n, nil
}

// maxDepth limits the nesting of parentheses.
const maxDepth = 200
