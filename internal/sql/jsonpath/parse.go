package jsonpath

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/regex"
)

// maxDepth limits the nesting of a path.
const maxDepth = 500

// Parsing and printing a path cannot be canceled, so its size is limited. The limits apply to its bytes, its
// tokens, and the total digits of its numbers with exponents expanded.
const maxLength, maxTokens, maxDigits = 256 << 10, 16 << 10, 32 << 10

// maxRegexes limits the total cost of a path's regular expressions. Each one costs its length in bytes, plus its
// number of instructions, plus regexCost.
const maxRegexes, regexCost = 32 << 10, 32

type parser struct {
	lexer
	depth      int
	filters    int // number of enclosing filters; @ is valid only inside one
	subscripts int // number of enclosing subscripts; last is valid only inside one
	regexes    int // total cost so far; see maxRegexes
}

// Parse parses a jsonpath expression. Invalid input is a 42601 or 22P02 error.
func Parse(text string) (*Path, error) {
	if len(text) > maxLength {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "jsonpath cannot be longer than %d bytes", maxLength)
	}
	if !utf8.ValidString(text) || strings.IndexByte(text, 0) >= 0 {
		return nil, pgerror.New("22021", "invalid byte sequence for encoding \"UTF8\"")
	}
	p := &parser{lexer: lexer{src: text}}
	if err := p.next(); err != nil {
		return nil, err
	}
	if p.tok.kind == 0 {
		return nil, pgerror.New(pgerror.InvalidTextRepresentation, "invalid input syntax for type jsonpath: \"%s\"", text)
	}
	path := &Path{Strict: p.isWord("strict")}
	if path.Strict || p.isWord("lax") {
		if err := p.next(); err != nil {
			return nil, err
		}
	}
	root, err := p.or()
	if err == nil && p.tok.kind != 0 {
		err = p.syntaxError("syntax error")
	}
	path.Root = root
	return path, err
}

func (p *parser) isWord(word string) bool {
	return p.tok.kind == 'w' && strings.EqualFold(p.tok.text, word)
}

func (p *parser) is(op string) bool { return p.tok.kind == 'o' && p.tok.text == op }

// expect consumes the operator op, or returns a syntax error if it does not come next.
func (p *parser) expect(op string) error {
	if !p.is(op) {
		return p.syntaxError("syntax error")
	}
	return p.next()
}

func (p *parser) expectWord(word string) error {
	if !p.isWord(word) {
		return p.syntaxError("syntax error")
	}
	return p.next()
}

// isPredicate reports whether n is a predicate, as opposed to a value expression. The grammar does not allow one in
// place of the other.
func isPredicate(n *Node) bool {
	switch n.Kind {
	case Or, And, Not, Exists, IsUnknown, StartsWith, LikeRegex, Equal, NotEqual, Less, Greater, LessEqual, GreaterEqual:
		return n.Next == nil
	}
	return false
}

func (p *parser) checkOperands(a, b *Node, predicates bool) error {
	for _, n := range []*Node{a, b} {
		if n != nil && isPredicate(n) != predicates {
			return p.syntaxError("syntax error")
		}
	}
	return nil
}

func (p *parser) or() (*Node, error) {
	return p.chain(map[string]NodeKind{"||": Or}, true, func() (*Node, error) {
		return p.chain(map[string]NodeKind{"&&": And}, true, p.comparison)
	})
}

// chain parses a left-associative sequence of operands and operators of equal precedence.
func (p *parser) chain(ops map[string]NodeKind, predicates bool, operand func() (*Node, error)) (*Node, error) {
	left, err := operand()
	for err == nil && p.tok.kind == 'o' {
		kind, ok := ops[p.tok.text]
		if !ok {
			break
		}
		if err = p.next(); err != nil {
			break
		}
		var right *Node
		if right, err = operand(); err == nil {
			err = p.checkOperands(left, right, predicates)
			left = &Node{Kind: kind, Args: []*Node{left, right}}
		}
	}
	return left, err
}

var comparisons = map[string]NodeKind{"==": Equal, "=": Equal, "!=": NotEqual, "<>": NotEqual, "<": Less, ">": Greater, "<=": LessEqual, ">=": GreaterEqual}

func (p *parser) comparison() (*Node, error) {
	if p.is("!") {
		if err := p.next(); err != nil {
			return nil, err
		}
		if !p.is("(") && !p.isWord("exists") {
			return nil, p.syntaxError("syntax error")
		}
		n, err := p.primary()
		if err == nil && !isPredicate(n) {
			err = p.syntaxError("syntax error")
		}
		return &Node{Kind: Not, Args: []*Node{n}}, err
	}
	left, err := p.sum()
	if err != nil {
		return nil, err
	}
	n := &Node{Args: []*Node{left}}
	switch {
	case p.tok.kind == 'o' && comparisons[p.tok.text] != 0:
		n.Kind = comparisons[p.tok.text]
		if err = p.next(); err == nil {
			var right *Node
			right, err = p.sum()
			n.Args = append(n.Args, right)
		}
	case p.isWord("starts"):
		n.Kind = StartsWith
		if err = p.next(); err == nil {
			err = p.expectWord("with")
		}
		if err == nil && p.tok.kind != 's' && p.tok.kind != 'v' {
			err = p.syntaxError("syntax error")
		}
		if err == nil {
			n.Args = append(n.Args, &Node{Kind: map[byte]NodeKind{'s': String, 'v': Variable}[p.tok.kind], Text: p.tok.text})
			err = p.next()
		}
	case p.isWord("like_regex"):
		n.Kind = LikeRegex
		err = p.pattern(n)
	default:
		return left, nil
	}
	if err == nil {
		err = p.checkOperands(n.Args[0], n.Args[len(n.Args)-1], false)
	}
	return n, err
}

// pattern parses the regular expression and optional flags after like_regex.
func (p *parser) pattern(n *Node) error {
	if err := p.next(); err != nil {
		return err
	}
	if p.tok.kind != 's' {
		return p.syntaxError("syntax error")
	}
	n.Text = p.tok.text
	if err := p.next(); err != nil {
		return err
	}
	if p.isWord("flag") {
		if err := p.next(); err != nil {
			return err
		}
		if p.tok.kind != 's' {
			return p.syntaxError("syntax error")
		}
		for _, c := range p.tok.text {
			if !strings.ContainsRune("ismxq", c) {
				return pgerror.New(pgerror.SyntaxError, "invalid input syntax for type jsonpath").
					WithDetail("Unrecognized flag character \"%c\" in LIKE_REGEX predicate.", c)
			}
		}
		for _, c := range "ismxq" { // normalize the order and drop duplicates
			if strings.ContainsRune(p.tok.text, c) {
				n.Flags += string(c)
			}
		}
		if err := p.next(); err != nil {
			return err
		}
	}
	flags, err := RegexFlags(n.Flags)
	if err != nil {
		return err
	}
	re, err := regex.Compile(n.Text, flags)
	if err != nil {
		return err
	}
	if p.regexes += regexCost + len(n.Text) + re.Size(); p.regexes > maxRegexes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "regular expressions in a jsonpath are too complex")
	}
	return nil
}

// RegexFlags translates XQuery regular expression flags to the option letters of package regex.
func RegexFlags(flags string) (string, error) {
	if strings.Contains(flags, "x") && !strings.Contains(flags, "q") {
		return "", pgerror.NotSupported("XQuery \"x\" flag (expanded regular expressions)")
	}
	out := "p" // without s a dot does not match a newline
	if strings.Contains(flags, "s") {
		out = "s"
	}
	if strings.Contains(flags, "m") {
		out = map[string]string{"p": "n", "s": "w"}[out]
	}
	for _, c := range "iq" {
		if strings.ContainsRune(flags, c) {
			out += string(c)
		}
	}
	return out, nil
}

func (p *parser) sum() (*Node, error) {
	return p.chain(map[string]NodeKind{"+": Add, "-": Subtract}, false, func() (*Node, error) {
		return p.chain(map[string]NodeKind{"*": Multiply, "/": Divide, "%": Modulo}, false, p.signed)
	})
}

func (p *parser) signed() (*Node, error) {
	if !p.is("+") && !p.is("-") {
		return p.primary()
	}
	kind := map[string]NodeKind{"+": Plus, "-": Minus}[p.tok.text]
	if p.depth++; p.depth > maxDepth {
		return nil, pgerror.New("54001", "jsonpath is too complex")
	}
	defer func() { p.depth-- }()
	if err := p.next(); err != nil {
		return nil, err
	}
	n, err := p.signed()
	if err != nil {
		return nil, err
	}
	if n.Kind == Number && n.Next == nil { // fold the sign into the literal
		if kind == Minus {
			n.Text = strings.TrimPrefix("-"+n.Text, "--")
		}
		return n, nil
	}
	return &Node{Kind: kind, Args: []*Node{n}}, p.checkOperands(n, nil, false)
}

// primary parses a primary expression and its accessors.
func (p *parser) primary() (*Node, error) {
	if p.depth++; p.depth > maxDepth {
		return nil, pgerror.New("54001", "jsonpath is too complex")
	}
	defer func() { p.depth-- }()
	n := &Node{Text: p.tok.text}
	switch {
	case p.tok.kind == 's':
		n.Kind = String
	case p.tok.kind == 'v':
		n.Kind = Variable
	case p.tok.kind == 'n':
		n.Kind = Number
	case p.is("$"):
		n.Kind = Root
	case p.is("@"):
		if n.Kind = Current; p.filters == 0 {
			return nil, pgerror.New(pgerror.SyntaxError, "@ is not allowed in root expressions")
		}
	case p.isWord("last"):
		if n.Kind = Last; p.subscripts == 0 {
			return nil, pgerror.New(pgerror.SyntaxError, "LAST is allowed only in array subscripts")
		}
	case p.tok.kind == 'w' && (p.tok.text == "null" || p.tok.text == "true" || p.tok.text == "false"):
		n.Kind = map[string]NodeKind{"null": Null, "true": True, "false": False}[p.tok.text]
	case p.isWord("exists"):
		return p.exists()
	case p.is("("):
		return p.parentheses()
	default:
		return nil, p.syntaxError("syntax error")
	}
	if n.Kind != String && n.Kind != Variable && n.Kind != Number {
		n.Text = ""
	}
	if err := p.next(); err != nil {
		return nil, err
	}
	return n, p.accessors(n)
}

func (p *parser) exists() (*Node, error) {
	if err := p.next(); err != nil {
		return nil, err
	}
	if err := p.expect("("); err != nil {
		return nil, err
	}
	n, err := p.sum()
	if err == nil {
		err = p.checkOperands(n, nil, false)
	}
	if err == nil {
		err = p.expect(")")
	}
	return &Node{Kind: Exists, Args: []*Node{n}}, err
}

func (p *parser) parentheses() (*Node, error) {
	if err := p.next(); err != nil {
		return nil, err
	}
	n, err := p.or()
	if err == nil {
		err = p.expect(")")
	}
	if err != nil {
		return nil, err
	}
	if p.isWord("is") && isPredicate(n) {
		if err := p.next(); err != nil {
			return nil, err
		}
		return &Node{Kind: IsUnknown, Args: []*Node{n}}, p.expectWord("unknown")
	}
	end := n
	for end.Next != nil {
		end = end.Next
	}
	return n, p.accessors(end)
}

// accessors parses the accessors and filters that follow n, and links them through Next.
func (p *parser) accessors(n *Node) error {
	for {
		var next *Node
		var err error
		switch {
		case p.is("."):
			next, err = p.member()
		case p.is("["):
			next, err = p.subscript()
		case p.is("?"):
			next, err = p.filter()
		default:
			return nil
		}
		if err != nil {
			return err
		}
		n.Next, n = next, next
	}
}

func (p *parser) filter() (*Node, error) {
	if err := p.next(); err != nil {
		return nil, err
	}
	if err := p.expect("("); err != nil {
		return nil, err
	}
	p.filters++
	defer func() { p.filters-- }()
	n, err := p.or()
	if err == nil {
		err = p.checkOperands(n, nil, true)
	}
	if err == nil {
		err = p.expect(")")
	}
	return &Node{Kind: Filter, Args: []*Node{n}}, err
}

// methods lists the supported item methods, separated by spaces.
const methods = " type size abs floor ceiling double datetime keyvalue "

func (p *parser) member() (*Node, error) {
	if err := p.next(); err != nil {
		return nil, err
	}
	name := p.tok.text
	switch {
	case p.is("*"):
		return &Node{Kind: Members}, p.next()
	case p.is("**"):
		return p.descend()
	case p.tok.kind == 's':
		return &Node{Kind: Member, Text: name}, p.next()
	case p.tok.kind != 'w':
		return nil, p.syntaxError("syntax error")
	}
	if err := p.next(); err != nil {
		return nil, err
	}
	method := strings.ToLower(name)
	if !p.is("(") || !strings.Contains(methods, " "+method+" ") {
		return &Node{Kind: Member, Text: name}, nil
	}
	if err := p.next(); err != nil {
		return nil, err
	}
	n := &Node{Kind: Method, Text: method}
	if method == "datetime" && p.tok.kind == 's' {
		n.Args = []*Node{{Kind: String, Text: p.tok.text}}
		if err := p.next(); err != nil {
			return nil, err
		}
	}
	return n, p.expect(")")
}

// descend parses the .** accessor and its optional range of levels.
func (p *parser) descend() (*Node, error) {
	n := &Node{Kind: Descend, Last: Unbounded}
	if err := p.next(); err != nil || !p.is("{") {
		return n, err
	}
	level := func(to *int) error {
		if err := p.next(); err != nil {
			return err
		}
		if *to = Unbounded; !p.isWord("last") {
			v, err := strconv.ParseUint(p.tok.text, 10, 31)
			if p.tok.kind != 'n' || err != nil {
				return p.syntaxError("syntax error")
			}
			*to = int(v)
		}
		return p.next()
	}
	if err := level(&n.First); err != nil {
		return nil, err
	}
	if n.Last = n.First; p.isWord("to") {
		if err := level(&n.Last); err != nil {
			return nil, err
		}
	}
	return n, p.expect("}")
}

func (p *parser) subscript() (*Node, error) {
	if err := p.next(); err != nil {
		return nil, err
	}
	if p.is("*") {
		if err := p.next(); err != nil {
			return nil, err
		}
		return &Node{Kind: Elements}, p.expect("]")
	}
	p.subscripts++
	defer func() { p.subscripts-- }()
	n := &Node{Kind: Subscripts}
	for {
		from, err := p.sum()
		var to *Node
		if err == nil && p.isWord("to") {
			if err = p.next(); err == nil {
				to, err = p.sum()
			}
		}
		if err == nil {
			err = p.checkOperands(from, to, false)
		}
		if err != nil {
			return nil, err
		}
		if n.Args = append(n.Args, from, to); !p.is(",") {
			return n, p.expect("]")
		}
		if err := p.next(); err != nil {
			return nil, err
		}
	}
}
