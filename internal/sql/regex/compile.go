package regex

import (
	"regexp/syntax"
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// maxPattern limits the length of a pattern, in bytes.
	maxPattern = 4096
	// maxInstructions limits the total size of a pattern's compiled programs.
	maxInstructions = 20_000
)

// Compile compiles a regular expression. flags holds PostgreSQL's option letters, except for g. An invalid pattern
// is a 2201B error, and an unsupported one is a 0A000 error.
func Compile(source, flags string) (*Regexp, error) { return compile(&parser{src: source}, flags) }

// CompileASCII is like Compile for the C locale, in which only ASCII characters are letters and digits. Word boundaries
// and back-references still follow Unicode.
func CompileASCII(source, flags string) (*Regexp, error) {
	return compile(&parser{src: source, ascii: true}, flags)
}

func compile(p *parser, flags string) (*Regexp, error) {
	if len(p.src) > maxPattern {
		return nil, pgerror.NotSupported("a regular expression of more than %d bytes", maxPattern)
	}
	if err := p.options(flags); err != nil {
		return nil, err
	}
	if err := p.prefix(); err != nil {
		return nil, err
	}
	var root *syntaxNode
	var err error
	if p.literal {
		root, err = p.plain(p.quote(p.src))
	} else if root, err = p.alternatives(); err == nil && p.src != "" {
		err = invalid("parentheses () not balanced")
	}
	if err != nil {
		return nil, err
	}
	c := &compiler{mode: p.mode()}
	if err := c.node(root, len(p.groups) > 0); err != nil {
		return nil, err
	}
	re := &Regexp{root: root, Groups: len(p.groups), size: c.size, fold: p.fold}
	re.prefix, _ = root.prog.Prefix()
	return re, nil
}

// mode returns the opening of a Go regexp group that sets the parser's options, such as "(?is:".
func (p *parser) mode() string {
	on, off := "", ""
	if p.fold && !p.ascii {
		on += "i"
	}
	if p.newlineAnchor {
		on += "m"
	}
	if p.newlineDot {
		off = "-s"
	} else {
		on += "s"
	}
	return "(?" + on + off + ":"
}

// compiler compiles syntax tree nodes to programs.
type compiler struct {
	mode string
	size int // total number of instructions so far
}

// node compiles n. It also compiles n's children if the search will divide n's match among them (see
// searcher.dissect). That is the case if n contains back-references, or if dissected is true and n contains capture
// groups.
func (c *compiler) node(n *syntaxNode, dissected bool) error {
	if n.prog == nil {
		var err error
		if n.prog, err = c.program(n); err != nil {
			return err
		}
	}
	if !dissected && n.flags&hasBackrefs == 0 || n.flags&(hasCaptures|hasBackrefs) == 0 {
		return nil
	}
	for _, k := range n.children {
		if err := c.node(k, true); err != nil {
			return err
		}
	}
	return nil
}

// compiledProgram is the compiled form of a node, which an automaton executes.
type compiledProgram struct {
	*syntax.Prog
	assertions    []assertion
	hasLookaround bool // true if any assertion is a lookahead or lookbehind
}

func (c *compiler) program(n *syntaxNode) (*compiledProgram, error) {
	tooComplex := invalid("regular expression is too complex")
	parsed, err := syntax.Parse(c.mode+n.text+")", syntax.Perl)
	if err != nil || c.size+instructions(parsed) > maxInstructions {
		return nil, tooComplex
	}
	compiled, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return nil, tooComplex
	}
	c.size += len(compiled.Inst)
	p := &compiledProgram{Prog: compiled, assertions: n.assertions}
	for i := range n.assertions {
		if around := n.assertions[i].lookaround; around != nil {
			p.hasLookaround = true
			if err := c.node(around, false); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

// instructions estimates the number of instructions for re, with its repetitions expanded.
func instructions(re *syntax.Regexp) int {
	n := 2 + len(re.Rune)/64
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return min(n, 2*maxInstructions)
}

// repeat returns the Go syntax for a bounded or unbounded repetition of text.
func repeat(text string, minCount, maxCount int) string {
	if maxCount == 0 {
		return ""
	}
	text = "(?:" + text + "){" + strconv.Itoa(minCount) + ","
	if maxCount > 0 {
		text += strconv.Itoa(maxCount)
	}
	return text + "}"
}

func invalid(why string) error {
	return pgerror.New(pgerror.InvalidRegularExpression, "invalid regular expression: %s", why)
}
