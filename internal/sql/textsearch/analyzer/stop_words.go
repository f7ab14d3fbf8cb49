package analyzer

import (
	"embed"
	"strings"
)

// stopWordFiles has the stop words of each language that has any, separated by white space. They equal PostgreSQL's, except for
// the Turkish ones. Stored vectors and indexes depend on them, so they must not change. THIRD_PARTY_NOTICES has their sources.
//
//go:embed stopwords
var stopWordFiles embed.FS

// stopWordsOf returns the stop words of a language.
func stopWordsOf(language string) map[string]bool {
	list, _ := stopWordFiles.ReadFile("stopwords/" + language) // some languages have none
	words := map[string]bool{}
	for word := range strings.FieldsSeq(string(list)) {
		words[word] = true
	}
	return words
}
