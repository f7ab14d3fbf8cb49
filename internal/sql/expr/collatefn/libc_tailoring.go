package collatefn

import (
	"cmp"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// The library cannot change its alphabet, so a locale's own letter gets a spelling that has the wanted weights. The letter after n is
// spelled as n and a character of private use, which has a higher weight than any letter.

const firstMarker = '\U0010ff00'

// beforeLatin is the prefix that moves a script between the digits and the Latin letters.
const beforeLatin = "9" + string(firstMarker)

// risingAccents has combining marks in the order of their weights.
var risingAccents = []string{"", "\u0301", "\u0300", "\u0306", "\u0302", "\u030c"}

// highestAccent is a combining mark that follows all usual accents.
const highestAccent = "\u20e1"

var tailoringStep = regexp.MustCompile(`([<~])([^<~]+)`)

// tailor returns the elements of the locale's own letters and digraphs, in each case.
func (rules *libcRules) tailor() map[string]element {
	elements := make(map[string]element)
	for change := range strings.FieldsSeq(rules.letters) {
		base, _ := utf8.DecodeRuneInString(change)
		var marker string
		var letters, variants int
		for _, step := range tailoringStep.FindAllStringSubmatch(change, -1) {
			variants++
			if step[1] == "<" {
				letters++
				marker, variants = string(firstMarker+rune(letters)), 0
			}
			accent := risingAccents[variants]
			if own := strings.TrimLeftFunc(norm.NFD.String(step[2]), unicode.IsLetter); marker == "" {
				accent = cmp.Or(own, highestAccent)
			}
			rules.addLetter(elements, []rune(step[2]), base, marker, accent)
		}
	}
	if rules.dottedI {
		rules.addLetter(elements, []rune("i"), 'i', "", "")
	}
	for _, symbol := range rules.firstSymbols {
		e := element{position: symbolPosition(ownSymbolClass, symbol), primaryOnly: true}
		if unicode.IsSpace(symbol) {
			e.spelling = " "
		}
		elements[string(symbol)] = e
	}
	return elements
}

// addLetter adds a small letter or digraph and its capital forms. They are spelled as base in the same case, a marker and an accent.
func (rules *libcRules) addLetter(elements map[string]element, letter []rune, base rune, marker, accent string) {
	e := element{position: string(rune(noWeight)), backward: unicode.IsDigit(letter[0])}
	wasOnlyMoved := len(letter) == 1 && letter[0] < utf8.RuneSelf && marker != ""
	if wasOnlyMoved {
		e.position = string(rune(letterWeight))
	} else if rules.positionsCount {
		e.position = symbolPosition(ownLetterClass, letter[0])
	}
	var prefix string
	if rules.cyrillicFirst && unicode.Is(unicode.Cyrillic, base) {
		prefix = beforeLatin
	}
	capital := unicode.ToUpper
	if rules.dottedI {
		capital = unicode.TurkishCase.ToUpper
	}
	forms := func(r, spelled rune) [][2]rune {
		return [][2]rune{{capital(r), unicode.ToUpper(spelled)}, {r, spelled}}
	}
	for _, first := range forms(letter[0], base) {
		e.spelling = prefix + string(first[1]) + marker + accent
		if marker != "" { // a further letter carries the case of a digraph's second character
			e.spelling += "a"
		}
		if len(letter) == 1 {
			elements[string(first[0])] = e
			continue
		}
		for _, second := range forms(letter[1], 'a') {
			e.spelling = strings.TrimRight(e.spelling, "aA") + string(second[1])
			elements[string(first[0])+string(second[0])] = e
		}
	}
}
