package lexer

import (
	"context"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// lexer splits text into tokens by the rules of PostgreSQL's scan.l, with standard_conforming_strings on.
type lexer struct {
	src               string
	pos               int // offset of the next byte to read
	continuationBytes int // number of UTF-8 continuation bytes in src[:countedBytes]
	countedBytes      int // length of the prefix of src that charAt has scanned
	// signsEnd is the end offset of the trailing + and - characters that were split off an operator. Each of them
	// is a separate token.
	signsEnd int
	// limit is the offset in src at which the lexer next checks for cancellation. The check is based on bytes
	// because a single token can be megabytes long.
	limit    int
	ctx      context.Context
	steps    int   // number of calls of step
	canceled error // the cause of the cancellation, once it was detected
}

// cancelCheckBytes is the number of bytes that the lexer reads between two checks for cancellation.
const cancelCheckBytes = 4 << 10

func newLexer(ctx context.Context, src string) lexer {
	return lexer{src: src, limit: min(len(src), cancelCheckBytes), ctx: ctx}
}

// checkCanceled returns the cause of the cancellation if the context was canceled, and records it in l.canceled.
func (l *lexer) checkCanceled() error {
	if l.canceled == nil && l.ctx.Err() != nil {
		l.canceled = context.Cause(l.ctx)
	}
	return l.canceled
}

// step calls checkCanceled once in 1024 calls.
func (l *lexer) step() error {
	if l.steps++; l.steps&1023 == 0 {
		return l.checkCanceled()
	}
	return nil
}

// has reports whether the text has a byte at offset. Once cancellation has been detected, the text appears to end,
// and l.next returns an error.
func (l *lexer) has(offset int) bool { return offset < l.limit || l.extendLimit(offset) }

func (l *lexer) extendLimit(offset int) bool {
	if offset >= len(l.src) || l.checkCanceled() != nil {
		return false
	}
	l.limit = min(len(l.src), offset+cancelCheckBytes)
	return true
}

// index is like strings.IndexByte(l.src[offset:], c), but checks for cancellation.
func (l *lexer) index(offset int, c byte) int {
	for at := offset; l.has(at); at = l.limit {
		if i := strings.IndexByte(l.src[at:l.limit], c); i >= 0 {
			return at + i - offset
		}
	}
	return -1
}

// lineEnd returns the offset of the next line break, or the end of the text if there is none.
func (l *lexer) lineEnd(offset int) int {
	for l.has(offset) && l.src[offset] != '\n' && l.src[offset] != '\r' {
		offset++
	}
	return offset
}

// charAt converts a byte offset to a 1-based character position. The offset must not be less than in any earlier
// call.
func (l *lexer) charAt(offset int) int {
	for l.countedBytes < offset {
		end := min(offset, l.countedBytes+cancelCheckBytes)
		for _, c := range []byte(l.src[l.countedBytes:end]) {
			if c&0xC0 == 0x80 {
				l.continuationBytes++
			}
		}
		if l.countedBytes = end; end < offset && l.checkCanceled() != nil {
			break
		}
	}
	return offset - l.continuationBytes + 1
}

// charPosition converts a byte offset to a 1-based character position. It counts from the start of src, so it is
// meant for error paths.
func charPosition(src string, offset int) int {
	if offset > len(src) {
		offset = len(src)
	}
	return utf8.RuneCountInString(src[:offset]) + 1
}

// errorAt returns a syntax error at byte offset start that quotes src[start:end]. If the lexer was canceled, it
// returns the cancellation error instead.
func (l *lexer) errorAt(message string, start, end int) error {
	if l.canceled != nil {
		return l.canceled
	}
	return pgerror.New(pgerror.SyntaxError, "%s at or near \"%s\"", message, l.src[start:end]).
		At(charPosition(l.src, start))
}

func (l *lexer) at(offset int) byte {
	if offset < l.limit {
		return l.src[offset]
	}
	return l.atSlow(offset)
}

// atSlow is the rarely taken path of at. It is separate so that at can be inlined.
//
//go:noinline
func (l *lexer) atSlow(offset int) byte {
	if l.extendLimit(offset) {
		return l.src[offset]
	}
	return 0
}

// checkText rejects text that is longer than MaxText, is not valid UTF-8, or contains a zero byte.
func checkText(ctx context.Context, src string) error {
	if len(src) > MaxText {
		return errTooLong("bytes", MaxText)
	}
	for src != "" {
		n := min(len(src), 16*cancelCheckBytes)
		for end := n + utf8.UTFMax; n < min(len(src), end) && !utf8.RuneStart(src[n]); {
			n++
		}
		if !utf8.ValidString(src[:n]) || strings.IndexByte(src[:n], 0) >= 0 {
			return invalidBytes([]byte(src[:n]))
		}
		if src = src[n:]; src != "" && ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

func isSpace(c byte) bool {
	return c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == '\f'
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isIdentStart(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || c == '_' || c >= 0x80
}

func isIdent(c byte) bool { return isIdentStart(c) || isDigit(c) || c == '$' }

// IsOperatorChar reports whether c can be part of an operator.
func IsOperatorChar(c byte) bool { return strings.IndexByte("~!@#^&|`?+-*/%<>=", c) >= 0 }

// skipSpace skips white space and comments.
func (l *lexer) skipSpace() error {
	for l.has(l.pos) {
		c := l.src[l.pos]
		switch {
		case isSpace(c):
			l.pos++
		case c == '-' && l.at(l.pos+1) == '-':
			l.pos = l.lineEnd(l.pos)
		case c == '/' && l.at(l.pos+1) == '*':
			if err := l.skipComment(); err != nil {
				return err
			}
		default:
			return nil
		}
	}
	return nil
}

// skipComment skips a block comment, including any comments nested in it.
func (l *lexer) skipComment() error {
	start := l.pos
	depth := 0
	for l.has(l.pos) {
		switch {
		case l.src[l.pos] == '/' && l.at(l.pos+1) == '*':
			depth++
			l.pos += 2
		case l.src[l.pos] == '*' && l.at(l.pos+1) == '/':
			depth--
			l.pos += 2
			if depth == 0 {
				return nil
			}
		default:
			l.pos++
		}
	}
	return l.errorAt("unterminated /* comment", start, len(l.src))
}

// next returns the next token. At the end of the text, it returns a token of kind KindEnd.
func (l *lexer) next() (Token, error) {
	err := l.skipSpace()
	t := Token{Start: int32(l.pos), Char: int32(l.charAt(l.pos)), Match: -1}
	if err == nil && l.has(l.pos) {
		err = l.scan(&t)
	}
	if t.End = int32(l.pos); l.canceled != nil {
		return Token{}, l.canceled
	}
	return t, err
}

func (l *lexer) scan(t *Token) error {
	c := l.src[l.pos]
	next := l.at(l.pos + 1)
	switch {
	case c == '\'':
		return l.plainString(t)
	case c == '"':
		return l.quotedIdent(t)
	case (c == 'e' || c == 'E') && next == '\'':
		return l.escapeString(t)
	case (c == 'b' || c == 'B' || c == 'x' || c == 'X') && next == '\'':
		return l.bitString(t)
	case (c == 'n' || c == 'N') && next == '\'':
		l.pos++
		t.Kind, t.Text, t.class = KindKeyword, "nchar", keywords["nchar"].class
		return nil
	case (c == 'u' || c == 'U') && next == '&' && l.at(l.pos+2) == '\'':
		return l.unicodeString(t)
	case (c == 'u' || c == 'U') && next == '&' && l.at(l.pos+2) == '"':
		return l.unicodeIdent(t)
	case isIdentStart(c):
		l.ident(t)
		return nil
	case isDigit(c), c == '.' && isDigit(next):
		return l.number(t)
	case c == '$':
		return l.dollar(t)
	case IsOperatorChar(c):
		l.operator(t)
		return nil
	}
	return l.punctuation(t)
}

// ident reads a name or a keyword.
func (l *lexer) ident(t *Token) {
	start := l.pos
	lower := true
	for l.has(l.pos) && isIdent(l.src[l.pos]) {
		if c := l.src[l.pos]; 'A' <= c && c <= 'Z' {
			lower = false
		}
		l.pos++
	}
	raw := l.src[start:l.pos]
	var buf [20]byte
	if len(raw) <= len(buf) {
		for i := 0; i < len(raw); i++ {
			buf[i] = lowerByte(raw[i])
		}
		if k, ok := keywords[string(buf[:len(raw)])]; ok {
			t.Kind, t.Text, t.class = KindKeyword, k.word, k.class
			return
		}
	}
	if t.Kind, t.Text = KindIdent, truncateIdent(raw); !lower {
		t.Text = FoldASCII(t.Text)
	}
}

func lowerByte(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// FoldASCII converts ASCII letters to lower case and leaves other letters unchanged, as PostgreSQL does for
// identifiers in UTF-8.
func FoldASCII(s string) string {
	b := []byte(s)
	for i, c := range b {
		b[i] = lowerByte(c)
	}
	return string(b)
}

// truncateIdent truncates an identifier to at most maxIdent bytes, at a character boundary, as PostgreSQL does.
func truncateIdent(s string) string {
	if len(s) <= maxIdent {
		return s
	}
	n := maxIdent
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// number reads an integer or a decimal number.
func (l *lexer) number(t *Token) error {
	start := l.pos
	t.Kind = KindInteger
	for isDigit(l.at(l.pos)) {
		l.pos++
	}
	if l.at(l.pos) == '.' && l.at(l.pos+1) != '.' {
		t.Kind = KindNumeric
		l.pos++
		for isDigit(l.at(l.pos)) {
			l.pos++
		}
	}
	if c := l.at(l.pos); c == 'e' || c == 'E' {
		digits := l.pos + 1
		if s := l.at(digits); s == '+' || s == '-' {
			digits++
		}
		if isDigit(l.at(digits)) {
			t.Kind = KindNumeric
			for l.pos = digits; isDigit(l.at(l.pos)); {
				l.pos++
			}
		}
	}
	if isIdentStart(l.at(l.pos)) {
		end := l.pos
		for isIdent(l.at(end)) {
			end++
		}
		return l.errorAt("trailing junk after numeric literal", start, end)
	}
	t.Text = l.src[start:l.pos]
	return nil
}

// dollar reads $n or $tag$...$tag$.
func (l *lexer) dollar(t *Token) error {
	start := l.pos
	end := start + 1
	if isDigit(l.at(end)) {
		for isDigit(l.at(end)) {
			end++
		}
		if isIdentStart(l.at(end)) {
			for isIdent(l.at(end)) {
				end++
			}
			return l.errorAt("trailing junk after parameter", start, end)
		}
		l.pos = end
		t.Kind, t.Text = KindParam, l.src[start+1:end]
		return nil
	}
	if isIdentStart(l.at(end)) {
		for isIdent(l.at(end)) && l.at(end) != '$' {
			end++
		}
	}
	if l.at(end) != '$' {
		return l.errorAt("syntax error", start, start+1)
	}
	tag := l.src[start : end+1]
	for i := end + 1; l.has(i); i += cancelCheckBytes + len(tag) {
		if n := strings.Index(l.src[i:min(len(l.src), i+cancelCheckBytes+2*len(tag))], tag); n >= 0 {
			t.Kind, t.Text = KindString, l.src[end+1:i+n]
			l.pos = i + n + len(tag)
			return nil
		}
	}
	return l.errorAt("unterminated dollar-quoted string", start, len(l.src))
}

// operator reads the longest possible operator, by PostgreSQL's rules. The start of a comment ends the operator. A
// multi-character operator can end in + or - only if it contains a character that no standard SQL operator uses.
func (l *lexer) operator(t *Token) {
	start := l.pos
	if start < l.signsEnd {
		l.pos++
		t.Kind, t.Text = KindSymbol, l.src[start:l.pos]
		return
	}
	end := start
	special := false
	for l.has(end) && IsOperatorChar(l.src[end]) {
		c := l.src[end]
		if end > start && (c == '-' && l.at(end+1) == '-' || c == '/' && l.at(end+1) == '*') {
			break
		}
		if strings.IndexByte("~!@#^&|`?%", c) >= 0 {
			special = true
		}
		end++
	}
	l.signsEnd = end
	for !special && end > start+1 && (l.src[end-1] == '+' || l.src[end-1] == '-') {
		end--
	}
	l.pos = end
	t.Text = l.src[start:end]
	t.Kind = KindOp
	switch t.Text {
	case "+", "-", "*", "/", "%", "^", "<", ">", "=", "<=", ">=", "<>", "=>":
		t.Kind = KindSymbol
	case "!=":
		t.Kind, t.Text = KindSymbol, "<>"
	}
}

// punctuation reads a punctuation token. Any other character is a syntax error.
func (l *lexer) punctuation(t *Token) error {
	n := 1
	switch c, next := l.src[l.pos], l.at(l.pos+1); {
	case c == ':' && (next == ':' || next == '='), c == '.' && next == '.':
		n = 2
	case strings.IndexByte("()[],;:.", c) >= 0:
	default:
		_, size := utf8.DecodeRuneInString(l.src[l.pos:])
		return l.errorAt("syntax error", l.pos, l.pos+size)
	}
	t.Kind, t.Text = KindSymbol, l.src[l.pos:l.pos+n]
	l.pos += n
	return nil
}
