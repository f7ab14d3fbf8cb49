package textsearch

import (
	"slices"
	"strings"
)

// Language names a built-in configuration and its dictionary. The OIDs are stored in values of regconfig and
// regdictionary and in expressions, so they must never change.
type Language struct {
	Name                     string
	ConfigOID, DictionaryOID uint32
}

// Simple is the name of the configuration and of the dictionary that only convert words to lower case.
const Simple = "simple"

var languages = [...]Language{
	{Simple, 3748, 3765}, {"arabic", 13152, 13151}, {"danish", 13160, 13159}, {"dutch", 13162, 13161},
	{"english", 13164, 13163}, {"finnish", 13166, 13165}, {"french", 13168, 13167}, {"german", 13170, 13169},
	{"hungarian", 13176, 13175}, {"irish", 13180, 13179}, {"italian", 13182, 13181}, {"norwegian", 13188, 13187},
	{"portuguese", 13190, 13189}, {"romanian", 13192, 13191}, {"russian", 13194, 13193}, {"spanish", 13198, 13197},
	{"swedish", 13200, 13199}, {"tamil", 13202, 13201}, {"turkish", 13204, 13203},
}

// Languages returns all built-in languages. The caller must not modify the result.
func Languages() []Language { return languages[:] }

// DictionaryName returns the name of the language's dictionary.
func (l Language) DictionaryName() string {
	if l.Name == Simple {
		return Simple
	}
	return l.Name + "_stem"
}

// LacksStemmer reports whether name is a configuration or dictionary of PostgreSQL for which ssmr has no stemmer.
func LacksStemmer(name string) bool {
	return slices.Contains([]string{"armenian", "basque", "catalan", "greek", "hindi", "indonesian", "lithuanian",
		"nepali", "serbian", "yiddish"}, strings.TrimSuffix(name, "_stem"))
}
