package textfn

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// unistr replaces the escapes \XXXX, \+XXXXXX, \uXXXX and \UXXXXXXXX with the characters that they denote.
func unistr(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	s := a.Text()
	w := sqlfn.TextBuilder{Env: env}
	for s != "" && w.Err == nil {
		i := env.Find(s, `\`)
		if i < 0 {
			w.Write(s)
			break
		}
		w.Write(s[:i])
		w.Spend(sqlfn.FindWork)
		rest := s[i+1:]
		if strings.HasPrefix(rest, `\`) {
			w.Byte('\\')
			s = rest[1:]
			continue
		}
		skip, width := 0, 4
		if rest != "" {
			switch rest[0] {
			case '+':
				skip, width = 1, 6
			case 'u':
				skip = 1
			case 'U':
				skip, width = 1, 8
			}
		}
		if len(rest) < skip+width {
			return datum.Datum{}, badUnicode()
		}
		n, err := strconv.ParseUint(rest[skip:skip+width], 16, 32)
		if err != nil {
			return datum.Datum{}, badUnicode()
		}
		if n == 0 || !utf8.ValidRune(rune(n)) || n > unicode.MaxRune {
			return datum.Datum{}, pgerror.New(pgerror.SyntaxError, "invalid Unicode code point: %04X", n)
		}
		w.Write(string(rune(n)))
		s = rest[skip+width:]
	}
	return w.Text()
}

func badUnicode() error {
	return pgerror.New(pgerror.SyntaxError, "invalid Unicode escape").
		WithHint("Unicode escapes must be \\XXXX, \\+XXXXXX, \\uXXXX, or \\UXXXXXXXX.")
}
