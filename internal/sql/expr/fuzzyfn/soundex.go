package fuzzyfn

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// soundexDigits has the digit of each letter from A to Z.
const soundexDigits = "01230120022455012623010202"

// soundexCode returns zero bytes if s has no letter. The caller must check for cancellation afterwards.
func soundexCode(env *sqlfn.Env, s string) (code [4]byte) {
	length, previous := 0, byte(0)
	for piece := range env.Pieces(s, 1) {
		for i := range len(piece) {
			c := upper(piece[i])
			if !isLetter(c) {
				previous = c
				continue
			}
			digit := soundexDigits[c-'A']
			if length == 0 {
				code, length = [4]byte{c, '0', '0', '0'}, 1
			} else if digit != previous && digit != '0' {
				code[length] = digit
				length++
			}
			if previous = digit; length == len(code) {
				return code
			}
		}
	}
	return code
}

func soundex(env *sqlfn.Env, s datum.Datum) (datum.Datum, error) {
	var text string
	if code := soundexCode(env, s.Text()); code[0] != 0 {
		text = string(code[:])
	}
	return datum.NewText(text), env.Spend(sqlfn.CallWork)
}

// difference counts the positions at which two Soundex codes agree.
func difference(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	same, other := int64(0), soundexCode(env, b.Text())
	for i, c := range soundexCode(env, a.Text()) {
		if c == other[i] {
			same++
		}
	}
	return datum.NewInt(same), env.Spend(sqlfn.CallWork)
}

func upper(c byte) byte {
	if 'a' <= c && c <= 'z' {
		return c - 'a' + 'A'
	}
	return c
}

func isLetter(c byte) bool { return 'A' <= c && c <= 'Z' }
