package analyzer

import (
	"strings"

	"github.com/blevesearch/bleve/v2/analysis/lang/da"
	"github.com/blevesearch/bleve/v2/analysis/lang/de"
	"github.com/blevesearch/bleve/v2/analysis/lang/fi"
	"github.com/blevesearch/bleve/v2/analysis/lang/it"
	"github.com/blevesearch/bleve/v2/analysis/lang/nl"
	"github.com/blevesearch/bleve/v2/analysis/lang/no"
	"github.com/blevesearch/bleve/v2/analysis/lang/pt"
	"github.com/blevesearch/bleve/v2/analysis/lang/tr"
	"github.com/kljensen/snowball/english"
	"github.com/kljensen/snowball/french"
	"github.com/kljensen/snowball/hungarian"
	"github.com/kljensen/snowball/russian"
	"github.com/kljensen/snowball/spanish"
	"github.com/kljensen/snowball/swedish"
)

// stopWordTests returns a function that recognizes stop words, for each language that has them. Each list comes from
// the module whose list equals PostgreSQL's. Neither module has PostgreSQL's Turkish list.
func stopWordTests() map[string]func(word string) bool {
	return map[string]func(string) bool{
		"danish":     inList(da.DanishStopWords),
		"dutch":      inList(nl.DutchStopWords),
		"english":    english.IsStopWord,
		"finnish":    inList(fi.FinnishStopWords),
		"french":     french.IsStopWord,
		"german":     inList(de.GermanStopWords),
		"hungarian":  hungarian.IsStopWord,
		"italian":    inList(it.ItalianStopWords),
		"norwegian":  inList(no.NorwegianStopWords),
		"portuguese": inList(pt.PortugueseStopWords),
		"russian":    russian.IsStopWord,
		"spanish":    spanish.IsStopWord,
		"swedish":    swedish.IsStopWord,
		"turkish":    inList(tr.TurkishStopWords),
	}
}

// inList returns a membership test for a list of words, in which | and # start comments.
func inList(list []byte) func(word string) bool {
	words := map[string]bool{}
	for line := range strings.Lines(string(list)) {
		if comment := strings.IndexAny(line, "|#"); comment >= 0 {
			line = line[:comment]
		}
		for word := range strings.FieldsSeq(line) {
			words[word] = true
		}
	}
	return func(word string) bool { return words[word] }
}
