package fuzzyfn

import (
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// The traits by which Double Metaphone guesses the origin of a name. traitsOf defines them.
const (
	slavic trait = 1 << iota
	notSlavic
	germanic
	startsWithSch
	startsWithMc
	startsWithSan
	unlikeDanger
	spanishEnding
)

func traitsOf(env *sqlfn.Env, word string) (traits trait) {
	for _, start := range []struct {
		pattern string
		trait   trait
	}{
		{"VAN_|VON_|SCH", germanic}, {"SCH", startsWithSch}, {"MC", startsWithMc}, {"SAN_", startsWithSan}, {"!DANGER|RANGER|MANGER", unlikeDanger},
	} {
		if hasContext(word, 0, start.pattern, false) {
			traits |= start.trait
		}
	}
	if hasContext(word, len(word), "A|O|AS|OS", true) {
		traits |= spanishEnding
	}
	var previous byte
	for piece := range env.Pieces(word, 1) {
		for i := range len(piece) {
			c := upper(piece[i])
			if c == 'W' || c == 'K' || c == 'Z' && previous == 'C' {
				return traits | slavic
			}
			previous = c
		}
	}
	return traits | notSlavic
}

// doubleMetaphone returns the function that computes the primary or the alternate code.
func doubleMetaphone(alternate bool) sqlfn.MeteredFn1 {
	const length = 4
	return func(env *sqlfn.Env, text datum.Datum) (datum.Datum, error) {
		word, code := text.Text(), make([]byte, 0, 2*length)
		traits := traitsOf(env, word)
		for at := 0; at < len(word) && len(code) < length; {
			if err := env.Spend(ruleWork); err != nil {
				return datum.Datum{}, err
			}
			sounds, next := doubleMetaphoneRules().apply(word, traits, at)
			sound, other, differ := strings.Cut(sounds, "/")
			if differ && alternate {
				sound = other
			}
			code, at = append(code, sound...), next
		}
		return datum.NewText(string(code[:min(len(code), length)])), nil
	}
}

// doubleMetaphoneRules describes Double Metaphone (Lawrence Philips, C/C++ Users Journal 18(6), 2000). PostgreSQL takes the
// bytes C7 and D1 for the letters that they are in Latin-1, whatever the encoding.
var doubleMetaphoneRules = sync.OnceValue(func() *ruleSet {
	return newRuleSet([]rule{
		{"^", "G|K|P", "N", "", 0},
		{"^", "W", "R", "", 0},
		{"^", "P", "S", "", 0},
		{"^", "X", "", "S", 0},
		{"^", "A|E|I|O|U|Y", "", "A", 0},
		{"", "BB|B", "", "P", 0},
		{"", "\xc7", "", "S", 0},
		{"cA", "CH", "!I|E", "K", 0},
		{"BA|MA", "CH", "ER", "K", 0},
		{"^", "CA", "ESAR", "S", 0},
		{"", "CH", "IA", "K", 0},
		{".", "CH", "AE", "K/X", 0},
		{"^", "CH", "ORE", "X", 0},
		{"^", "CH", "ARAC|ARIS|OR|YM|EM", "K", 0},
		{"", "CH", "", "K", germanic},
		{"OR", "CH", "ES|ID", "K", 0},
		{"AR", "CH", "IT", "K", 0},
		{"", "CH", "T|S", "K", 0},
		{"A|O|U|E|^", "CH", "L|R|N|M|B|H|F|V|W|_", "K", 0},
		{"^", "CH", "", "X", 0},
		{"", "CH", "", "K", startsWithMc},
		{"", "CH", "", "X/K", 0},
		{"!WI", "CZ", "", "S/X", 0},
		{"", "CCI", "A", "X", 0},
		{"^M", "C", "CE|CI", "K", 0},
		{"^M", "CC", "", "K", 0},
		{"", "CC", "HU", "K", 0},
		{"^A", "CCI|CCE|CCH", "", "KS", 0},
		{"U", "CCE", "E|S", "KS", 0},
		{"", "CCI|CCE|CCH", "", "X", 0},
		{"", "CI", "O|E|A", "S/X", 0},
		{"", "CI|CE|CY", "", "S", 0},
		{"", "CC|CK|CG|CQ|C C|C Q|C G|C", "", "K", 0},
		{"", "DGI|DGE|DGY", "", "J", 0},
		{"", "DG", "", "TK", 0},
		{"", "DT|DD|D", "", "T", 0},
		{"", "FF|F|VV|V", "", "F", 0},
		{"^", "GH", "I", "J", 0},
		{"c|^", "GH", "", "K", 0},
		{"B.|H.|D.|B..|H..|D..|B...|H...|I", "GH", "", "", 0},
		{"C.U|G.U|L.U|R.U|T.U", "GH", "", "F", 0},
		{"", "GH", "", "K", 0},
		{"^v", "GN", "", "KN/N", notSlavic},
		{"", "GN", "!EY", "N/KN", notSlavic},
		{"", "GN", "", "KN", 0},
		{"", "GL", "I", "KL/L", notSlavic},
		{"^", "GE", "S|P|B|L|Y|I|R", "K/J", 0},
		{"^", "GI", "B|L|N|E", "K/J", 0},
		{"!E|I", "GE", "R", "K/J", unlikeDanger},
		{"!E|I|R|O", "GY", "", "K/J", unlikeDanger},
		{"", "GE|GI|GY|GG", "", "K", germanic},
		{"", "GE", "T", "K", 0},
		{"", "GI", "ER_", "J", 0},
		{"", "GE|GI|GY", "", "J/K", 0},
		{"A|O", "GG", "I", "J/K", 0},
		{"", "GG|G", "", "K", 0},
		{"^|v", "Hv", "", "H", 0},
		{"", "J", "", "H", startsWithSan},
		{"^", "J", "OSE_", "H", 0},
		{"", "J", "OSE", "J/H", 0},
		{"^", "JJ|J", "", "J/A", 0},
		{"v", "J", "A|O", "J/H", notSlavic},
		{"", "J", "$", "J/", 0},
		{"S|K|L", "JJ|J", "", "", 0},
		{"", "JJ", "", "J", 0},
		{"", "J", "!L|T|K|S|N|M|B|Z", "J", 0},
		{"", "KK|K|QQ|Q", "", "K", 0},
		{"I", "LL", "O$|A$", "L/", 0},
		{"A", "LL", "E$", "L/", 0},
		{"A", "LL", "E", "L/", spanishEnding},
		{"", "LL|L", "", "L", 0},
		{"U", "MB", "$|ER", "M", 0},
		{"", "MM|M", "", "M", 0},
		{"", "NN|N|\xd1", "", "N", 0},
		{"", "PH", "", "F", 0},
		{"", "PP|PB|P", "", "P", 0},
		{"MEIE|MAIE", "R", "$", "R", 0},
		{"IE", "R", "$", "/R", notSlavic},
		{"", "RR|R", "", "R", 0},
		{"I|Y", "S", "L", "", 0},
		{"^", "S", "UGAR", "X/S", 0},
		{"^", "S", "M|N|L|W", "S/X", 0},
		{"", "SH", "EIM|OEK|OLM|OLZ", "S", 0},
		{"", "SH", "", "X", 0},
		{"", "SIO|SIA", "", "S", slavic},
		{"", "SIO|SIA|SZ", "", "S/X", 0},
		{"", "SCH", "ER|EN", "X/SK", 0},
		{"", "SCH", "OO|UY|ED|EM", "SK", 0},
		{"^", "SCH", "!v|W", "X/S", 0},
		{"", "SCH", "", "X", 0},
		{"", "SCI|SCE|SCY", "", "S", 0},
		{"", "SC.", "", "SK", 0},
		{"AI|OI", "S", "$", "/S", 0},
		{"", "SS|S", "", "S", 0},
		{"", "TIO", "N", "X", 0},
		{"", "TIA|TCH", "", "X", 0},
		{"", "TH", "OM|AM", "T", 0},
		{"", "TH|TT", "", "T", germanic},
		{"", "TH", "", "0/T", 0},
		{"", "TT", "H", "0/T", 0},
		{"", "TT|TD|T", "", "T", 0},
		{"", "WR", "", "R", 0},
		{"^", "WICZ|WITZ", "", "ATS/FFX", 0},
		{"^", "W", "v", "A/F", 0},
		{"^", "W", "H", "A", 0},
		{"v", "W", "$", "/F", 0},
		{"E|O", "W", "SKI|SKY", "/F", 0},
		{"", "W", "", "/F", startsWithSch},
		{"", "WICZ|WITZ", "", "TS/FX", 0},
		{"AU|OU", "X", "$", "", 0},
		{"", "XC|XX|X", "", "KS", 0},
		{"", "ZH", "", "J", 0},
		{"", "ZZ", "O|I|A", "S/TS", 0},
		{"!^|T", "ZZ|Z", "", "S/TS", slavic},
		{"", "ZZ|Z", "", "S", 0},
	})
})
