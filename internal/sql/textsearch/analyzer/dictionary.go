package analyzer

import (
	"strings"
	"sync"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"

	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

// Dictionary reduces words to lexemes.
type Dictionary struct {
	textsearch.Language
	stem      func(*snowballstem.Env) bool // nil for the simple dictionary
	stopWords map[string]bool
}

// dictionaries returns the dictionaries by the name of their language.
var dictionaries = sync.OnceValue(func() map[string]*Dictionary {
	stemmers := map[string]func(*snowballstem.Env) bool{
		"arabic":     arabic.Stem,
		"danish":     danish.Stem,
		"dutch":      dutch.Stem,
		"english":    english.Stem,
		"finnish":    finnish.Stem,
		"french":     french.Stem,
		"german":     german.Stem,
		"hungarian":  hungarian.Stem,
		"irish":      irish.Stem,
		"italian":    italian.Stem,
		"norwegian":  norwegian.Stem,
		"portuguese": portuguese.Stem,
		"romanian":   romanian.Stem,
		"russian":    russian.Stem,
		"spanish":    spanish.Stem,
		"swedish":    swedish.Stem,
		"tamil":      tamil.Stem,
		"turkish":    turkish.Stem,
	}
	all := map[string]*Dictionary{}
	for _, l := range textsearch.Languages() {
		all[l.Name] = &Dictionary{Language: l, stem: stemmers[l.Name], stopWords: stopWordsOf(l.Name)}
	}
	return all
})

// DictionaryByOID returns a dictionary, or nil if none has the OID.
func DictionaryByOID(oid uint32) *Dictionary {
	for _, l := range textsearch.Languages() {
		if l.DictionaryOID == oid {
			return dictionaries()[l.Name]
		}
	}
	return nil
}

// HasStopWords reports whether the dictionary drops any words.
func (d *Dictionary) HasStopWords() bool { return len(d.stopWords) > 0 }

// maxStemmedBytes is the length above which a word is only converted to lower case.
const maxStemmedBytes = 1000

// Lexize returns the lexeme of a word, or "" for a stop word.
func (d *Dictionary) Lexize(b textsearch.Budget, word string) (string, error) {
	if err := b.Spend(int64(64 + 4*len(word))); err != nil {
		return "", err
	}
	lower := strings.ToLower(word)
	switch {
	case d.stem == nil || len(word) > maxStemmedBytes || word == "":
		return lower, nil
	case d.stopWords[lower]:
		return "", nil
	}
	env := snowballstem.NewEnv(lower)
	d.stem(env)
	return env.Current(), b.Spend(int64(512 + 64*len(word)))
}
