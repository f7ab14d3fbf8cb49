package regex

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The character classes for \d, \s and \w, in Go syntax.
const (
	classDigit = `\p{Nd}`
	classSpace = `\s\v`
	classWord  = `\p{L}\p{N}_`
)

func (p *parser) classOf(c byte) string {
	switch c {
	case 'd':
		return p.posixClass("digit")
	case 's':
		return p.posixClass("space")
	}
	return p.posixClass("word")
}

// quote returns a pattern in Go syntax that matches the text s.
func (p *parser) quote(s string) string {
	if !p.ascii || !p.fold {
		return regexp.QuoteMeta(s)
	}
	var b strings.Builder
	for _, r := range s {
		if lower := r | caseBit; 'a' <= lower && lower <= 'z' {
			b.WriteString("[" + string(r) + string(r^caseBit) + "]")
		} else {
			b.WriteString(regexp.QuoteMeta(string(r)))
		}
	}
	return b.String()
}

// caseBit distinguishes the two cases of an ASCII letter.
const caseBit = 'a' - 'A'

// escape parses a backslash escape.
func (p *parser) escape() (*syntaxNode, error) {
	if len(p.src) < 2 {
		return nil, invalid("invalid escape \\ sequence")
	}
	c := p.src[1]
	switch c {
	case 'd', 's', 'w':
		p.src = p.src[2:]
		return p.plain("[" + p.classOf(c) + "]")
	case 'D', 'S', 'W':
		p.src = p.src[2:]
		return p.plain("[^" + p.classOf(c+32) + "]")
	case 'A', 'Z':
		p.src = p.src[2:]
		return p.constraint(map[byte]string{'A': `\A`, 'Z': `\z`}[c])
	case 'm', 'M', 'y', 'Y':
		p.src = p.src[2:]
		return p.constraint("()", assertion{word: c})
	}
	if c >= '1' && c <= '9' {
		digits := 1
		for digits+1 < len(p.src) && p.src[digits+1] >= '0' && p.src[digits+1] <= '9' {
			digits++
		}
		if group, err := strconv.Atoi(p.src[1 : digits+1]); digits == 1 || err == nil && group <= len(p.groups) {
			p.src = p.src[digits+1:]
			return p.reference(group)
		}
	}
	r, err := p.escapedChar()
	if err != nil {
		return nil, err
	}
	return p.plain(p.quote(string(r)))
}

// escapedChar parses an escape that denotes a single character.
func (p *parser) escapedChar() (rune, error) {
	c := p.src[1]
	if i := strings.IndexByte("abBefnrtv", c); i >= 0 {
		p.src = p.src[2:]
		return rune("\a\b\\\x1b\f\n\r\t\v"[i]), nil
	}
	switch {
	case c == 'c' && len(p.src) > 2:
		r := rune(p.src[2] & 31)
		p.src = p.src[3:]
		return r, nil
	case c == 'u':
		return p.number(2, 4, 4, 16)
	case c == 'U':
		return p.number(2, 8, 8, 16)
	case c == 'x':
		return p.number(2, 1, 8, 16)
	case c >= '0' && c <= '7':
		return p.number(1, 1, 3, 8)
	case c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z':
		return 0, invalid("invalid escape \\ sequence")
	}
	r, n := utf8.DecodeRuneInString(p.src[1:])
	p.src = p.src[1+n:]
	return r, nil
}

// number parses the digits of a numeric escape, which begin at p.src[at], and returns the character with that code
// point. It reads at least minDigits and at most maxDigits digits.
func (p *parser) number(at, minDigits, maxDigits, base int) (rune, error) {
	s, n := p.src[at:], 0
	for n < maxDigits && n < len(s) && strings.IndexByte("0123456789abcdefABCDEF"[:min(22, base+6*(base/16))], s[n]) >= 0 {
		n++
	}
	v, err := strconv.ParseUint(s[:n], base, 32)
	if n < minDigits || err != nil || v > utf8.MaxRune {
		return 0, invalid("invalid escape \\ sequence")
	}
	p.src = s[n:]
	return rune(v), nil
}
