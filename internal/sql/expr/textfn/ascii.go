package textfn

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// ASCIIOffset is the difference between the OID of an element of ASCIIFunctions and the OID of its original.
const ASCIIOffset = 100_000

// ASCIIFunctions returns the variants of the text functions for the collation "C", in which only ASCII characters are
// letters and digits. A variant has the name and the signature of its original, and cannot be called by name.
func ASCIIFunctions() (list []sqlfn.Def) {
	for _, f := range textFunctions() {
		if f.Impl = asciiVariant(&f); f.Impl != nil {
			f.ID, f.Flags = f.ID+ASCIIOffset, f.Flags+"o"
			list = append(list, f)
		}
	}
	return list
}

// asciiVariant returns the implementation of f's variant, or nil if f does not classify characters.
func asciiVariant(f *sqlfn.Def) any {
	general, _ := f.Impl.(sqlfn.GeneralFn)
	switch {
	case f.Name == "lower":
		return asciiLower
	case f.Name == "upper":
		return asciiUpper
	case f.Name == "initcap":
		return asciiInitcap
	case strings.HasSuffix(f.Name, "iclike"):
		return asciiILike(false)
	case strings.HasSuffix(f.Name, "icnlike"):
		return asciiILike(true)
	case general != nil && (strings.Contains(f.Name, "regex") || f.Name == "substring" && strings.HasPrefix(f.Args, "text,text")):
		return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
			return general(env, asciiCall{c}, a)
		}
	}
	return nil
}

// asciiCall marks a call whose pattern regexFor must compile for the C locale.
type asciiCall struct{ sqlfn.Call }

func asciiLower(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return env.MapText(a.Text(), caseWork, func(s string) string { return asciiOnly(s, lowerByte) })
}

func asciiUpper(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return env.MapText(a.Text(), caseWork, func(s string) string { return asciiOnly(s, upperByte) })
}

func asciiInitcap(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	inWord := false
	return env.MapText(a.Text(), caseWork, func(s string) string {
		b := []byte(s)
		for i, c := range b {
			if b[i] = upperByte(c); inWord {
				b[i] = lowerByte(c)
			}
			inWord = lowerByte(c) != upperByte(c) || '0' <= c && c <= '9'
		}
		return string(b)
	})
}

func asciiILike(not bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		s, err := padded(env, c, a[0])
		if err != nil {
			return datum.Datum{}, err
		}
		text, err := asciiLower(env, datum.NewText(s))
		if err != nil {
			return datum.Datum{}, err
		}
		pattern, err := asciiLower(env, a[1])
		if err != nil {
			return datum.Datum{}, err
		}
		return Like(env, text.Text(), pattern.Text(), not)
	}
}
