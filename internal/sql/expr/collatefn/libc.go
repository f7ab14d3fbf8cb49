package collatefn

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"
	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/unicode/rangetable"
)

// The locales of glibc follow ISO 14651, which orders letters, accents and case as the Unicode Collation Algorithm does. The
// library's root locale therefore supplies these three levels. Spaces, punctuation and symbols are absent from them. They count only
// on a fourth level, where they precede all letters.

// libcUnicode is the version of Unicode whose characters glibc's table has.
const libcUnicode = "9.0.0"

// ignored has no weight, but keeps its neighbours from forming a contraction.
const ignored = "\x01"

// The bytes of the fourth level.
const (
	symbolWeight = 1 // followed by the symbol's class and the symbol
	letterWeight = 2 // the byte that appendPacked compresses
	noWeight     = 3 // only shifts the positions of the following weights
)

// The classes of symbols, in their order. Within a class, the code points decide.
const (
	ownLetterClass = iota + 1 // see libcRules.positionsCount
	ownSymbolClass
	invisibleClass
	visibleClass
)

// element is a character, or a digraph of the locale.
type element struct {
	// spelling has the element's weights on the first three levels, in the root locale. It is empty for a symbol.
	spelling string
	// position holds its weight on the fourth level.
	position string
	// backward means that the accents of consecutive such elements are compared from right to left.
	backward bool
	// primaryOnly means that glibc gives the element no weights on the levels of accents and case.
	primaryOnly bool
}

// libcCollator computes the weights of a glibc locale.
type libcCollator struct {
	rules libcRules
	root  *collate.Collator
	known *unicode.RangeTable
	// firstCurrency and firstLetter are the lowest primary weights after those of the symbols, and after those of the digits.
	firstCurrency, firstLetter []byte

	// tailored has the locale's own letters and digraphs. alphabets has the elements of the lowest code points.
	tailored  map[string]element
	alphabets [0x600]element

	buffer   collate.Buffer
	elements []element
	text     []byte
}

func newLibcCollator(rules libcRules) *libcCollator {
	c := &libcCollator{rules: rules, root: collate.New(language.Und), known: rangetable.Assigned(libcUnicode), tailored: rules.tailor()}
	c.firstCurrency = slices.Clone(c.primaries("¤"))
	c.firstLetter = slices.Clone(c.primaries("a"))
	return c
}

// primaries returns the primary weights of a string. They are valid until the next use of c.buffer.
func (c *libcCollator) primaries(s string) []byte {
	c.buffer.Reset()
	weights, _, _ := levels(c.root.KeyFromString(&c.buffer, s))
	return weights
}

// levels splits a key of the library. Two zero bytes separate the levels. A primary weight has three bytes if its first bit is set,
// and otherwise two. A tertiary weight is one byte that is not zero.
func levels(key []byte) (primary, secondary, tertiary []byte) {
	end := 0
	for key[end] != 0 || key[end+1] != 0 {
		end += 2 + int(key[end]>>7)
	}
	last := bytes.LastIndexByte(key, 0)
	return key[:end], key[end+2 : last-1], key[last+1:]
}

// isKnown reports whether glibc's table has a character. It lacks the syllables of Korean and the less common ideographs.
func (c *libcCollator) isKnown(r rune) bool {
	isSyllable := r >= '\uac00' && r <= '\ud7a3'
	return isCommonIdeograph(r) || !isSyllable && unicode.Is(c.known, r) && !unicode.In(r, unicode.Unified_Ideograph, unicode.Co)
}

func isCommonIdeograph(r rune) bool { return r >= '\u4e00' && r <= '\u9fa5' }

// isSymbol reports whether a character with the given primary weights counts only on the fourth level. Currency signs, and symbols
// that stand for letters, do not.
func (c *libcCollator) isSymbol(r rune, primaries []byte) bool {
	repeatsLetter := unicode.Is(unicode.Extender, r) && unicode.IsLetter(r) && len(primaries) > 0
	if repeatsLetter || unicode.In(r, unicode.M, unicode.Sc) {
		return false
	}
	isNewerThanLibrary := len(primaries) > 0 && primaries[0]>>7 != 0 && !unicode.In(r, unicode.L, unicode.N, unicode.Radical)
	return isNewerThanLibrary || bytes.Compare(primaries, c.firstCurrency) < 0
}

func isLetterOrDigit(r rune) bool { return unicode.In(r, unicode.L, unicode.Nd) }

func isPunctuation(r rune) bool { return strings.ContainsRune("().,/\u2044°", r) }

func symbolPosition(class byte, r rune) string {
	return string([]byte{symbolWeight, class}) + string(r)
}

// describe returns the element of a character.
func (c *libcCollator) describe(r rune) element {
	if e, ok := c.tailored[string(r)]; ok {
		return e
	}
	if isCommonIdeograph(r) {
		return element{spelling: string(r), position: string(rune(noWeight)), primaryOnly: true}
	}
	e := element{spelling: string(r), position: string(rune(letterWeight))}
	if parts := norm.NFKD.String(e.spelling); strings.ContainsFunc(parts, isLetterOrDigit) && strings.ContainsFunc(parts, isPunctuation) { // as in ½
		e.spelling = strings.Join(strings.FieldsFunc(parts, isPunctuation), "")
	}
	primaries := c.primaries(e.spelling)
	e.backward = bytes.Compare(primaries, c.firstLetter) < 0 || c.rules.backwardAccents && unicode.Is(unicode.Latin, r)
	switch {
	case c.isSymbol(r, primaries) && unicode.In(r, unicode.Cc, unicode.Cf) && !unicode.IsSpace(r):
		return element{position: symbolPosition(invisibleClass, r), backward: true}
	case c.isSymbol(r, primaries):
		return element{position: symbolPosition(visibleClass, r), backward: true}
	case c.rules.cyrillicFirst && unicode.Is(unicode.Cyrillic, r):
		e.spelling = beforeLatin + e.spelling
	}
	// The library's version of Unicode has Cyrillic letters that have since become letters with an accent. Only й has stayed.
	if parts := []rune(norm.NFD.String(string(r))); len(parts) == 2 && unicode.Is(unicode.Cyrillic, r) && unicode.ToLower(r) != 'й' {
		e.spelling = strings.TrimSuffix(e.spelling, string(r)) + string(parts[0]) + ignored + string(parts[1])
	}
	return e
}

// next returns the first element of s, and its length.
func (c *libcCollator) next(s string) (element, int) {
	r, size := utf8.DecodeRuneInString(s)
	if len(c.tailored) > 0 && size < len(s) {
		_, more := utf8.DecodeRuneInString(s[size:])
		if e, ok := c.tailored[s[:size+more]]; ok {
			return e, size + more
		}
	}
	if int(r) < len(c.alphabets) && c.alphabets[r].position != "" {
		return c.alphabets[r], size
	}
	if size == 1 && r == utf8.RuneError || !c.isKnown(r) { // strcoll reads each byte of such a character as a NUL
		return element{position: symbolPosition(invisibleClass, 0), backward: true}, 1
	}
	e := c.describe(r)
	if int(r) < len(c.alphabets) {
		c.alphabets[r] = e
	}
	return e, size
}

// weights implements weigher.
func (c *libcCollator) weights(s string) []byte {
	c.elements = c.elements[:0]
	for s != "" {
		e, size := c.next(s)
		c.elements, s = append(c.elements, e), s[size:]
	}
	c.buffer.Reset()
	primary, secondary, tertiary := c.levelsOf(c.elements)
	if reordered := accentOrder(c.elements); reordered != nil {
		_, secondary, _ = c.levelsOf(reordered)
	}
	if c.rules.upperFirst {
		putUpperFirst(tertiary)
	}
	key := append(append(c.text[:0], primary...), 0, 0)
	key = append(append(key, secondary...), 0, 0)
	key = append(append(key, tertiary...), 0)
	end := len(key)
	for _, e := range c.elements {
		if key = append(key, e.position...); e.position[0] != noWeight {
			end = len(key)
		}
	}
	c.text = key
	return key[:end]
}

// levelsOf returns the weights of the elements' spellings. They are valid until c.buffer is reset.
func (c *libcCollator) levelsOf(elements []element) (primary, secondary, tertiary []byte) {
	c.text = c.text[:0]
	for _, e := range elements {
		c.text = append(c.text, cmp.Or(e.spelling, ignored)...)
	}
	return levels(c.root.Key(&c.buffer, c.text))
}

// accentOrder returns the elements in the order in which strcoll compares their accents, or nil if that is their own order. It
// reverses each run of backward elements.
//
// It also repeats two flaws of strcoll, because they decide the order of strings such as "1-a" and "1a" in PostgreSQL. Unless a run
// ends the string, its last element but one is skipped. And if elements without an accent level precede the run, all but its last
// element are read from too early a position.
func accentOrder(elements []element) (reordered []element) {
	copied, shift := 0, 0
	for start := 0; start < len(elements); start++ {
		end, hasWeight := start, false
		for ; end < len(elements) && elements[end].backward; end++ {
			hasWeight = hasWeight || elements[end].spelling != ""
		}
		if end-start >= 2 && hasWeight {
			reordered = append(append(reordered, elements[copied:start]...), elements[end-1])
			for i := end - 2; i >= start; i-- {
				if isSkipped := i == end-2 && end < len(elements); !isSkipped && !elements[i-shift].primaryOnly {
					reordered = append(reordered, elements[i-shift])
				}
			}
			copied = end
		}
		if shift++; end > start || !elements[start].primaryOnly {
			shift = 0
		}
		start = end
	}
	if reordered == nil {
		return nil
	}
	return append(reordered, elements[copied:]...)
}

// putUpperFirst gives capital letters the lowest tertiary weight.
func putUpperFirst(tertiary []byte) {
	const capital = 8
	for i, weight := range tertiary {
		if weight == capital {
			tertiary[i] = 1
		}
	}
}
