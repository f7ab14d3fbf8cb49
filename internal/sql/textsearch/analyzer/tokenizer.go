package analyzer

import (
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

// tokenizer recognizes tokens by trying their patterns in order of preference. A method for a pattern takes the
// offset at which to start, and returns the offset of the end, or 0 if the pattern does not match.
//
// Some texts make it read ahead repeatedly, so it charges every character that it examines. After the budget has
// failed, the text appears to end.
type tokenizer struct {
	budget textsearch.Budget
	text   string
	steps  int
	failed bool
	hidden bool // inside a script or style element, whose content is blank
	emails int  // the number of @ signs that the current look-ahead has passed
}

// Tokens yields the tokens of a text. It ends early if the budget fails, so check the budget afterwards.
func Tokens(b textsearch.Budget, text string) iter.Seq[Token] {
	return func(yield func(Token) bool) {
		t := tokenizer{budget: b, text: text}
		emit := func(kind TokenType, start, end int) bool {
			return b.Spend(64) == nil && yield(Token{kind, text[start:end]})
		}
		for at := 0; at < len(text); {
			kind, end := t.token(at)
			switch {
			case t.failed || !emit(kind, at, end):
				return
			case kind == URL:
				path := at + strings.IndexByte(text[at:], '/')
				if !emit(Host, at, path) || !emit(URLPath, path, end) {
					return
				}
			case kind.compound():
				if end = t.parts(at, emit); end == 0 {
					return
				}
			}
			at = end
		}
	}
}

// byteAt returns the byte at an offset, or 0 at the end.
func (t *tokenizer) byteAt(i int) byte {
	if t.steps++; t.steps%256 == 0 {
		t.failed = t.budget.Spend(4*256) != nil
	}
	if i >= len(t.text) || t.failed {
		return 0
	}
	return t.text[i]
}

// runeAt returns the character at an offset and its length, or 0 at the end.
func (t *tokenizer) runeAt(i int) (rune, int) {
	if c := t.byteAt(i); c < utf8.RuneSelf {
		return rune(c), 1
	}
	return utf8.DecodeRuneInString(t.text[i:])
}

func (t *tokenizer) is(i int, class func(rune) bool) bool {
	r, _ := t.runeAt(i)
	return class(r)
}

func (t *tokenizer) oneOf(i int, set string) bool { return strings.IndexByte(set, t.byteAt(i)) >= 0 }

// skip returns the end of the run of characters of a class, which may be empty.
func (t *tokenizer) skip(i int, class func(rune) bool) int {
	for {
		r, n := t.runeAt(i)
		if r == 0 || !class(r) {
			return i
		}
		i += n
	}
}

func digit(r rune) bool       { return r >= '0' && r <= '9' }
func asciiLetter(r rune) bool { return r|0x20 >= 'a' && r|0x20 <= 'z' }
func asciiAlnum(r rune) bool  { return asciiLetter(r) || digit(r) }
func alnum(r rune) bool       { return letter(r) || digit(r) }
func wordChar(r rune) bool    { return letter(r) || mark(r) }
func numWordChar(r rune) bool { return alnum(r) || mark(r) }

func letter(r rune) bool {
	if r < utf8.RuneSelf {
		return asciiLetter(r)
	}
	return unicode.In(r, unicode.L, unicode.Nl, unicode.Nd, unicode.Other_Alphabetic)
}

// mark reports whether r continues a word but does not start one, as a combining accent does.
func mark(r rune) bool { return r >= 0x300 && unicode.IsMark(r) }

// token returns the token that starts at an offset.
func (t *tokenizer) token(at int) (kind TokenType, end int) {
	r, n := t.runeAt(at)
	switch {
	case r == '<':
		kind, end = Tag, t.tag(at)
	case t.hidden:
	case letter(r):
		return t.word(at)
	case digit(r):
		return t.unsigned(at)
	case r == '-' || r == '+':
		if t.is(at+1, digit) {
			if kind, end = t.number(t.skip(at+1, digit), SignedInt); kind == Version { // a version has no sign
				return Blank, at + 1
			}
		}
	case r == '&':
		kind, end = Entity, t.entity(at)
	case r == '/' || r == '~' || r == '.':
		kind, end = File, t.file(at, true)
	}
	if end > 0 {
		return kind, end
	}
	return Blank, t.skip(at+n, func(r rune) bool {
		return r != '<' && (t.hidden || !alnum(r) && !strings.ContainsRune("-+&/", r))
	})
}

// word returns a token that starts with a letter.
func (t *tokenizer) word(at int) (TokenType, int) {
	if i := t.skip(at, asciiLetter); i > at {
		if kind, end := t.address(i); end > 0 {
			return kind, end
		}
		if t.byteAt(i) == ':' && strings.HasPrefix(t.text[i:], "://") {
			return Protocol, i + 3
		}
	}
	kind, end := t.plainWord(at)
	if kind != Word {
		if host := t.emailHost(end); host > 0 {
			return Email, host
		}
		if t.oneOf(end, "./") {
			if file := t.file(end, false); file > 0 {
				return File, file
			}
		}
	}
	first := end
	for t.byteAt(end) == '-' && t.startsPart(end+1) {
		var part TokenType
		part, end = t.plainWord(end + 1)
		kind = max(kind, part)
	}
	if end > first {
		kind = [...]TokenType{ASCIIWord: ASCIIHyphenated, Word: Hyphenated, NumWord: NumHyphenated}[kind]
	}
	return kind, end
}

// plainWord returns a run of letters and digits as an ASCIIWord, a Word or a NumWord.
func (t *tokenizer) plainWord(at int) (kind TokenType, end int) {
	kind, end = ASCIIWord, t.skip(at, asciiLetter)
	if i := t.skip(end, wordChar); i > end {
		kind, end = Word, i
	}
	if i := t.skip(end, numWordChar); i > end {
		kind, end = NumWord, i
	}
	return kind, end
}

// startsPart reports whether a part of a hyphenated word starts at an offset. A number alone is not a part.
func (t *tokenizer) startsPart(at int) bool {
	if i := t.skip(at, digit); i > at {
		return t.is(i, wordChar)
	}
	return t.is(at, letter)
}

// parts emits the parts of a hyphenated word and the hyphens after them. It returns the end of the last token, or 0
// if emit returns false.
func (t *tokenizer) parts(at int, emit func(kind TokenType, start, end int) bool) int {
	for t.startsPart(at) {
		kind, end := t.plainWord(at)
		if !emit([...]TokenType{ASCIIWord: ASCIIPart, Word: Part, NumWord: NumPart}[kind], at, end) {
			return 0
		}
		if t.byteAt(end) != '-' || !t.is(end+1, numWordChar) {
			return end
		}
		if at = end + 1; !emit(Blank, end, at) {
			return 0
		}
	}
	return at
}

// unsigned returns a token that starts with a digit.
func (t *tokenizer) unsigned(at int) (TokenType, int) {
	i := t.skip(at, digit)
	if end := t.exponent(i); end > 0 {
		return Scientific, end
	}
	if kind, end := t.address(i); end > 0 {
		return kind, end
	}
	if t.is(i, wordChar) {
		return t.word(at)
	}
	if t.byteAt(i) == '/' {
		if end := t.file(i, false); end > 0 {
			return File, end
		}
	}
	return t.number(i, UnsignedInt)
}

// number continues a number after the digits of its integer part.
func (t *tokenizer) number(i int, kind TokenType) (TokenType, int) {
	for t.byteAt(i) == '.' && t.is(i+1, digit) {
		if i = t.skip(i+1, digit); kind == Decimal || kind == Version {
			kind = Version
		} else {
			kind = Decimal
		}
	}
	if end := t.exponent(i); end > 0 && kind != Version {
		return Scientific, end
	}
	return kind, i
}

func (t *tokenizer) exponent(i int) int {
	if !t.oneOf(i, "eE") {
		return 0
	}
	if i++; t.oneOf(i, "+-") {
		i++
	}
	if !t.is(i, digit) {
		return 0
	}
	return t.skip(i, digit)
}

// address continues a Host, URL or Email from within its first label. A host is the longest sequence of labels that
// ends with a dot and at least two letters.
func (t *tokenizer) address(i int) (kind TokenType, end int) {
	for i = t.skip(i, asciiAlnum); t.oneOf(i, ".-_") && t.is(i+1, asciiAlnum); {
		start, letters := i, t.skip(i+1, asciiLetter)
		if i = t.skip(letters, asciiAlnum); t.text[start] == '.' && i == letters && i-start > 2 {
			end = i
		}
	}
	if host := t.emailHost(i); host > 0 {
		return Email, host
	}
	if end == 0 {
		return 0, 0
	}
	if t.byteAt(end) == ':' && t.is(end+1, digit) {
		end = t.skip(end+1, digit)
	}
	if t.emails == 0 && t.byteAt(end) == '/' && t.is(end+1, urlChar) {
		return URL, t.skip(end+1, urlChar)
	}
	return Host, end
}

func urlChar(r rune) bool { return r > ' ' && r < 0x7f && !strings.ContainsRune("\"<>\\^`{|}", r) }

// maxEmailLookAhead limits the recursion for a text like a@b@c@d.
const maxEmailLookAhead = 16

// emailHost matches an @ sign and a host.
func (t *tokenizer) emailHost(i int) int {
	if t.byteAt(i) != '@' || !t.is(i+1, asciiAlnum) || t.emails == maxEmailLookAhead {
		return 0
	}
	if digits := t.skip(i+1, digit); digits > i+1 && t.exponent(digits) > 0 {
		return 0
	}
	t.emails++
	kind, end := t.address(i + 1)
	if t.emails--; kind != Host {
		return 0
	}
	return end
}

func fileStart(r rune) bool { return asciiAlnum(r) || r == '_' }

// file matches the longest path that continues with the /, . or ~ at offset i. first is true if that character
// starts the token.
func (t *tokenizer) file(i int, first bool) (end int) {
	// The states say what precedes offset i.
	const (
		name = iota
		slash
		tilde
		dot
		leadingDot
		twoDots
	)
	state := name
	switch c := t.byteAt(i); {
	case first && c == '~':
		state, i = tilde, i+1
	case first && c == '.':
		state, i = leadingDot, i+1
	}
	for ; ; i++ {
		c := t.byteAt(i)
		if state == twoDots && (c == 0 || c == '/' || t.is(i, textsearch.IsSpace)) {
			end = i
		}
		switch {
		case c == '/' && state != slash:
			state = slash
		case c == '.' && state == slash:
			state = dot
		case c == '.' && (state == dot || state == leadingDot):
			state = twoDots
		case c == '~' && state == slash:
			state = tilde
		case c == '.' && state == name && t.is(i+1, fileStart):
		case fileStart(rune(c)) && state != leadingDot && state != twoDots, c == '-' && state == name:
			state, end = name, i+1
		default:
			return end
		}
	}
}

func nameStart(r rune) bool { return asciiLetter(r) || r == ':' || r == '_' }
func nameChar(r rune) bool  { return alnum(r) || r == ':' || r == '_' || r == '.' || r == '-' }
func hexDigit(r rune) bool  { return digit(r) || r|0x20 >= 'a' && r|0x20 <= 'f' }

// entity matches &name;, &#123; or &#x7b;.
func (t *tokenizer) entity(at int) int {
	start, first, rest := at+1, nameStart, nameChar
	if t.byteAt(start) == '#' {
		if start, first, rest = start+1, digit, digit; t.oneOf(start, "xX") {
			start, first, rest = start+1, hexDigit, hexDigit
		}
	}
	if end := t.skip(start, rest); t.is(start, first) && t.byteAt(end) == ';' {
		return end + 1
	}
	return 0
}

// tag matches an XML tag, comment or declaration.
func (t *tokenizer) tag(at int) int {
	i := at + 1
	switch c := t.byteAt(i); {
	case c == '!' && strings.HasPrefix(t.text[i:], "!--"):
		for i += 3; t.byteAt(i) != 0; i++ {
			if strings.HasPrefix(t.text[i:], "-->") {
				return i + 3
			}
		}
		return 0
	case c == '!' && t.oneOf(i+1, "dD"), c == '?' && t.byteAt(i+1) == 'x':
		return t.attributes(i + 2)
	case c == '/' && t.is(i+1, asciiLetter):
		i++
	case !nameStart(rune(c)):
		return 0
	}
	if i = t.skip(i, nameChar); t.byteAt(i) == '/' && t.byteAt(i+1) == '>' {
		return i + 2
	}
	if t.byteAt(i) != '>' && !t.is(i, textsearch.IsSpace) {
		return 0
	}
	name, closes := strings.CutPrefix(t.text[at+1:i], "/")
	if strings.EqualFold(name, "script") || strings.EqualFold(name, "style") {
		t.hidden = !closes
	}
	return t.attributes(i)
}

// attributes matches the rest of a tag.
func (t *tokenizer) attributes(i int) int {
	for ; ; i++ {
		i = t.skip(i, func(r rune) bool {
			return asciiAlnum(r) || textsearch.IsSpace(r) || strings.ContainsRune("=-_#/:.&?%~", r)
		})
		quote := t.byteAt(i)
		if quote == '>' {
			return i + 1
		}
		if quote != '"' && quote != '\'' {
			return 0
		}
		for i++; t.byteAt(i) != quote; i++ {
			switch t.byteAt(i) {
			case 0:
				return 0
			case '\\':
				i++
			}
		}
	}
}
