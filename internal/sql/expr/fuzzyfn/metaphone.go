package fuzzyfn

import (
	"sync"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// zeroLengthCharacterString is an SQLSTATE.
const zeroLengthCharacterString = "2200F"

// metaphone implements metaphone(text, length).
func metaphone(env *sqlfn.Env, text, length datum.Datum) (datum.Datum, error) {
	word, limit := text.Text(), int(length.Int())
	switch {
	case word == "":
		return text, nil
	case len(word) > maxLength:
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "argument exceeds the maximum length of %d bytes", maxLength)
	case limit > maxLength:
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "output exceeds the maximum length of %d bytes", maxLength)
	case limit <= 0:
		return datum.Datum{}, pgerror.New(zeroLengthCharacterString, "output cannot be empty string")
	}
	for word != "" && !isLetter(upper(word[0])) {
		word = word[1:]
	}
	var code []byte
	for at := 0; at < len(word) && len(code) < limit; {
		if c := upper(word[at]); at > 0 && c != 'C' && c == upper(word[at-1]) {
			at++
			continue
		}
		sound, next := metaphoneRules().apply(word, 0, at)
		code, at = append(code, sound...), next
	}
	return datum.NewText(string(code[:min(len(code), limit)])), env.Spend(ruleWork * int64(len(word)))
}

// metaphoneRules describes the variant of Metaphone (Lawrence Philips, Computer Language 7(12), 1990) that PostgreSQL has.
var metaphoneRules = sync.OnceValue(func() *ruleSet {
	const vowel = "A|E|I|O|U"
	return newRuleSet([]rule{
		{"^", "AE|E", "", "E", 0},
		{"^", "A", "", "A", 0},
		{"^", "I", "", "I", 0},
		{"^", "O", "", "O", 0},
		{"^", "U", "", "U", 0},
		{"^", "GN|KN|PN", "", "N", 0},
		{"^", "WH", "", "H", 0},
		{"^", "WR", "", "R", 0},
		{"^", "X", "", "S", 0},
		{"!M", "B", "", "B", 0},
		{"", "CI", "A", "X", 0},
		{"S", "C", "E|I|Y", "", 0},
		{"", "C", "E|I|Y", "S", 0},
		{"", "CH", "R", "K", 0},
		{"S", "CH", "", "K", 0},
		{"", "CH", "", "X", 0},
		{"", "C|Q", "", "K", 0},
		{"", "DG", "E|I|Y", "J", 0},
		{"", "D", "", "T", 0},
		{"", "F|V", "", "F", 0},
		{"B..|D..|H..|H...", "G", "H", "", 0},
		{"", "GH", "", "F", 0},
		{"", "G", "NED", "", 0},
		{"", "G", "Nl", "K", 0},
		{"", "G", "N", "", 0},
		{"", "G", "E|I|Y", "J", 0},
		{"", "G", "", "K", 0},
		{"!C|G|P|S|T", "H", vowel, "H", 0},
		{"", "J", "", "J", 0},
		{"!C", "K", "", "K", 0},
		{"", "L", "", "L", 0},
		{"", "M", "", "M", 0},
		{"", "N", "", "N", 0},
		{"", "P", "H", "F", 0},
		{"", "P", "", "P", 0},
		{"", "R", "", "R", 0},
		{"", "S|T", "IO|IA", "X", 0},
		{"", "SH", "", "X", 0},
		{"", "SCH", "W", "X", 0},
		{"", "S|Z", "", "S", 0},
		{"", "TH", "", "0", 0},
		{"", "T", "", "T", 0},
		{"", "W", vowel, "W", 0},
		{"", "X", "", "KS", 0},
		{"", "Y", vowel, "Y", 0},
	})
})
