package lexer

import (
	"context"
	"slices"
	"strconv"
	"strings"
)

// Normalize returns the statement with its comments removed and its constants replaced by $n, truncated to maxBytes
// bytes. It also returns a nonzero query ID. Two statements have the same ID, on every node, if they differ only in
// constants, comments, white space and the case of words. Tokens after the first maxNormalizeTokens are ignored.
//
// Numbers that are not values are kept, such as the 1 in ORDER BY 1 and the 20 in varchar(20). If the text is long
// and ctx is canceled, the ID is 0.
func Normalize(ctx context.Context, text string, maxBytes int) (normal string, id int64) {
	n := normalizer{lexer: newLexer(ctx, text), next: lastParam(ctx, text) + 1, hash: fnvOffset, out: make([]byte, 0, min(len(text)+16, maxBytes))}
	for range maxNormalizeTokens {
		t := n.read()
		if t.Kind == KindEnd {
			break
		}
		if len(n.out) > 0 && len(n.out) < maxBytes {
			n.space(text[n.last.End:t.Start])
		}
		if t.IsSymbol("-") && n.operandFollows() && isNumber(n.peek()) {
			t = n.read()
		}
		written, value := text[t.Start:t.End], t.Text
		switch {
		case n.constant(&t):
			written = "$" + strconv.Itoa(n.next)
			value = written
			n.next++
		case t.Kind == KindParam:
			value = written
		}
		n.out = append(n.out, written[:min(len(written), max(0, maxBytes-len(n.out)))]...)
		n.hashWord(value)
		n.updateState(t)
	}
	if len(text) >= cancelCheckBytes && ctx.Err() != nil {
		return "", 0
	}
	return strings.ToValidUTF8(string(n.out[:min(len(n.out), maxBytes)]), ""), int64(n.hash | 1)
}

// maxNormalizeTokens is the maximum number of tokens that Normalize reads.
const maxNormalizeTokens = 1 << 14

// normalizer holds the state of Normalize while it scans the tokens of a statement.
type normalizer struct {
	lexer lexer
	out   []byte
	hash  uint64
	next  int // the n of the $n that replaces the next constant

	first, last Token
	depth       int // nesting depth of parentheses and brackets
	// keyListDepth is 0 outside an ORDER BY or GROUP BY list. Inside one, it is 1 plus the value that the depth
	// field had at the start of the list.
	keyListDepth int
	// inTypeModifiers is true inside the modifiers of a type, such as the 20 in varchar(20).
	inTypeModifiers bool
	// setsOptions is true if the statement sets parameters or options, whose values may be bare words.
	setsOptions bool
}

// read returns the next token. It treats a semicolon or a lexer error as the end of the text.
func (n *normalizer) read() Token {
	t, err := n.lexer.next()
	if err != nil || t.IsSymbol(";") {
		return Token{}
	}
	return t
}

func (n *normalizer) peek() Token {
	copied := *n
	return copied.read()
}

// space writes the white space between two tokens.
func (n *normalizer) space(gap string) {
	if len(gap) > 64 || strings.ContainsAny(gap, "-/") { // the gap is long or contains a comment
		gap = " "
	}
	n.out = append(n.out, gap...)
}

// The constants of FNV-1a.
const fnvOffset, fnvPrime = 14695981039346656037, 1099511628211

func (n *normalizer) hashWord(word string) {
	for i := range len(word) {
		n.hash = (n.hash ^ uint64(word[i])) * fnvPrime
	}
	n.hash *= fnvPrime // equivalent to hashing a terminating zero byte
}

// operandFollows reports whether an expression can start after the last token.
func (n *normalizer) operandFollows() bool {
	t := &n.last
	return t.Kind == KindOp || t.Kind == KindSymbol && t.Text != ")" && t.Text != "]" ||
		isAnyKeyword(t, "select", "and", "or", "between", "when", "then", "else")
}

func (n *normalizer) constant(t *Token) bool {
	switch t.Kind {
	case KindString, KindNumeric, KindBits, KindHex:
		return true
	case KindInteger:
		return !n.inTypeModifiers && !n.isColumnPosition()
	case KindIdent, KindKeyword:
		if n.setsOptions && (n.last.IsSymbol("=") || n.last.IsWord("to") || n.last.IsSymbol(",") && n.depth == 0) {
			return true
		}
		return isAnyKeyword(t, "true", "false", "null") && n.operandFollows() && !n.first.IsWord("copy")
	}
	return false
}

// isColumnPosition reports whether the integer that was just read is a complete ORDER BY or GROUP BY key, as in
// ORDER BY 1.
func (n *normalizer) isColumnPosition() bool {
	if n.keyListDepth != n.depth+1 || !n.last.IsWord("by") && !n.last.IsSymbol(",") {
		return false
	}
	t := n.peek()
	return t.Kind == KindEnd || t.IsSymbol(",") || t.IsSymbol(")") ||
		isAnyKeyword(&t, "asc", "desc", "nulls", "having", "order", "limit", "offset", "fetch", "for", "union", "intersect", "except")
}

// updateState records how t affects the interpretation of the tokens that follow it.
func (n *normalizer) updateState(t Token) {
	switch {
	case t.IsSymbol("("), t.IsSymbol("["):
		n.depth++
		n.inTypeModifiers = isAnyKeyword(&n.last, "numeric", "decimal", "varchar", "char", "character", "varying", "bit", "time", "timestamp")
	case t.IsSymbol(")"), t.IsSymbol("]"):
		if n.depth--; n.keyListDepth > n.depth+1 {
			n.keyListDepth = 0
		}
		n.inTypeModifiers = false
	case t.IsWord("by") && isAnyKeyword(&n.last, "order", "group"):
		n.keyListDepth = n.depth + 1
	case n.keyListDepth == n.depth+1 && isAnyKeyword(&t, "select", "values", "returning"):
		n.keyListDepth = 0
	case t.IsWord("set") && (n.first.Kind == KindEnd || n.first.IsWord("alter")),
		t.IsWord("policy") && (isAnyKeyword(&n.last, "create", "alter") || isAnyKeyword(&n.first, "create", "alter") && n.last.Text == "placement"):
		n.setsOptions = true
	case t.IsWord("on"): // a row security policy has conditions, not options
		n.setsOptions = n.setsOptions && n.last.IsSymbol("=")
	}
	if n.last = t; n.first.Kind == KindEnd {
		n.first = t
	}
}

// isAnyKeyword reports whether t is one of the given keywords.
func isAnyKeyword(t *Token, words ...string) bool {
	return t.Kind == KindKeyword && slices.Contains(words, t.Text)
}

func isNumber(t Token) bool { return t.Kind == KindInteger || t.Kind == KindNumeric }

// lastParam returns the highest parameter number among the first maxNormalizeTokens tokens of text, or 0 if there
// is no parameter.
func lastParam(ctx context.Context, text string) (last int) {
	if !strings.Contains(text, "$") {
		return 0
	}
	l := newLexer(ctx, text)
	for range maxNormalizeTokens {
		t, err := l.next()
		if err != nil || t.Kind == KindEnd {
			break
		}
		if t.Kind == KindParam {
			number, _ := strconv.Atoi(t.Text)
			last = max(last, number)
		}
	}
	return last
}
