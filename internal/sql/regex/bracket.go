package regex

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// bracket translates a bracket expression.
func (p *parser) bracket() (*syntaxNode, error) {
	for begins, word := range map[string]byte{"[[:<:]]": 'm', "[[:>:]]": 'M'} {
		if rest, ok := strings.CutPrefix(p.src, begins); ok {
			p.src = rest
			return p.constraint("()", assertion{word: word})
		}
	}
	p.src = p.src[1:]
	var b strings.Builder
	b.WriteByte('[')
	if strings.HasPrefix(p.src, "^") {
		b.WriteByte('^')
		p.src = p.src[1:]
		if p.newlineDot {
			b.WriteString(`\n`)
		}
	}
	for first := true; ; first = false {
		if p.src == "" {
			return nil, invalid("brackets [] not balanced")
		}
		if p.src[0] == ']' && !first {
			p.src = p.src[1:]
			break
		}
		if err := p.bracketItem(&b); err != nil {
			return nil, err
		}
	}
	b.WriteByte(']')
	return p.plain(b.String())
}

// bracketItem translates a character, a range or a class within brackets.
func (p *parser) bracketItem(b *strings.Builder) error {
	if rest, ok := strings.CutPrefix(p.src, "[:"); ok {
		name, rest, ok := strings.Cut(rest, ":]")
		class := p.posixClass(name)
		if !ok || class == "" {
			return invalid("invalid character class")
		}
		b.WriteString(class)
		p.src = rest
		return nil
	}
	if len(p.src) > 1 && p.src[0] == '\\' && strings.IndexByte("dsw", p.src[1]) >= 0 {
		b.WriteString(p.classOf(p.src[1]))
		p.src = p.src[2:]
		return nil
	}
	low, err := p.bracketChar()
	if err != nil {
		return err
	}
	high := low
	if len(p.src) > 1 && p.src[0] == '-' && p.src[1] != ']' {
		p.src = p.src[1:]
		if high, err = p.bracketChar(); err != nil {
			return err
		}
		if high < low {
			return invalid("invalid character range")
		}
	}
	fmt.Fprintf(b, `\x{%x}`, low)
	if high != low {
		fmt.Fprintf(b, `-\x{%x}`, high)
	}
	if p.ascii && p.fold {
		for _, a := range [...]rune{'A', 'a'} {
			if from, to := max(low, a), min(high, a+'z'-'a'); from <= to {
				fmt.Fprintf(b, "%c-%c", from^caseBit, to^caseBit)
			}
		}
	}
	return nil
}

func (p *parser) bracketChar() (rune, error) {
	for _, kind := range []string{".", "="} {
		rest, ok := strings.CutPrefix(p.src, "["+kind)
		if !ok {
			continue
		}
		name, rest, ok := strings.Cut(rest, kind+"]")
		r, n := utf8.DecodeRuneInString(name)
		if !ok || n != len(name) || n == 0 {
			return 0, invalid("invalid collating element")
		}
		p.src = rest
		return r, nil
	}
	if p.src[0] == '\\' {
		if len(p.src) < 2 || strings.IndexByte("DSWAZyYmM", p.src[1]) >= 0 {
			return 0, invalid("invalid escape \\ sequence")
		}
		return p.escapedChar()
	}
	r, n := utf8.DecodeRuneInString(p.src)
	p.src = p.src[n:]
	return r, nil
}

// posixClass translates [:name:] to the contents of a Go character class. It returns "" for an unknown name.
func (p *parser) posixClass(name string) string {
	if p.ascii {
		if p.fold && (name == "upper" || name == "lower") {
			name = "alpha"
		}
		switch name {
		case "alpha", "digit", "alnum", "upper", "lower", "word":
			return "[:" + name + ":]"
		}
	}
	switch name {
	case "alpha":
		return `\p{L}`
	case "digit":
		return classDigit
	case "alnum":
		return `\p{L}\p{N}`
	case "upper":
		return `\p{Lu}`
	case "lower":
		return `\p{Ll}`
	case "space":
		return classSpace
	case "word":
		return classWord
	case "blank", "cntrl", "graph", "print", "punct", "xdigit", "ascii":
		return "[:" + name + ":]"
	}
	return ""
}
