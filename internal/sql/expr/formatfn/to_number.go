package formatfn

import (
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// toNumber implements to_number(text, template). It reads digits at the template's digit positions and skips all
// other characters.
func toNumber(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	t, _, err := numberTemplateOf(env, c, a[1].Text())
	switch {
	case err != nil:
		return datum.Datum{}, err
	case a[1].Text() == "":
		return datum.Datum{}, nil
	case t.scientific:
		return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "\"EEEE\" not supported for input")
	case t.roman:
		return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "\"RN\" not supported for input")
	}
	r := &numberReader{t: t, rest: a[0].Text(), sign: ' '}
	digits := r.read()
	typ := datum.NumericOf(max(t.pre+t.multi+r.post, 1), r.post)
	v, err := datum.ParseText(digits, typ, nil)
	if err != nil || !t.multiply {
		return v, err
	}
	n := mathfn.ScaledOf(v.Numeric())
	return mathfn.Quotient(n, mathfn.ScaledInt{Coef: mathfn.Pow10(t.multi)}, n.Scale+max(t.multi, mathfn.MinSigDigits)).Datum()
}

// numberReader parses a number according to a template.
type numberReader struct {
	t    *numberTemplate
	rest string // unread part of the input
	sign byte   // a space until a sign has been read

	digits    strings.Builder
	pre, post int // number of digits read before and after the decimal point
	point     bool
}

// read returns the sign and the digits.
func (r *numberReader) read() string {
	for _, it := range r.t.items {
		if r.rest == "" {
			break
		}
		switch it.field {
		case "9", "0", ".", "D":
			r.place(it.field)
			r.skip(1)
		case ",", "G":
			r.rest = strings.TrimPrefix(r.rest, ",")
		case "MI", "PL", "SG":
			if r.rest[0] == '-' && it.field != "PL" || r.rest[0] == '+' && it.field != "MI" {
				r.sign = r.rest[0]
				r.skip(1)
			} else {
				r.skipWords(1)
			}
		case "L":
			r.skipWords(1)
		case "TH":
			if r.sign != '-' && !r.t.decimal {
				r.skipWords(2)
			}
		case "":
			r.skip(utf8.RuneCountInString(it.written))
		}
	}
	return string(r.sign) + strings.TrimSuffix(r.digits.String(), ".")
}

// skip skips the next n characters.
func (r *numberReader) skip(n int) { r.rest = r.rest[len(sqlfn.CutRunes(r.rest, n)):] }

// skipWords skips up to n characters that cannot be part of a number.
func (r *numberReader) skipWords(n int) {
	for ; n > 0 && r.rest != "" && !strings.ContainsRune("0123456789.,+-", rune(r.rest[0])); n-- {
		r.skip(1)
	}
}

// place reads the input for one digit or decimal point position of the template, including an optional sign before
// or after it. The last character that it examines stays in r.rest, and the caller skips it.
func (r *numberReader) place(field string) {
	r.rest = strings.TrimPrefix(r.rest, " ")
	if r.sign == ' ' && field != "." && field != "D" && r.pre+r.post == 0 {
		r.leadingSign()
	}
	if r.rest == "" {
		return
	}
	taken := false
	switch c := r.rest[0]; {
	case c >= '0' && c <= '9':
		if r.point && r.post == r.t.post {
			return
		}
		r.digits.WriteByte(c)
		taken = true
		if r.point {
			r.post++
		} else {
			r.pre++
		}
	case c == '.' && r.t.decimal && !r.point:
		r.digits.WriteByte(c)
		taken, r.point = true, true
	}
	if r.sign != ' ' || r.pre+r.post == 0 {
		return
	}
	switch {
	case r.t.lsign != noSign && taken:
		if len(r.rest) > 1 && isSign(r.rest[1]) {
			r.sign, r.rest = r.rest[1], r.rest[1:]
		}
	case r.t.lsign == noSign && !taken && (r.t.plus || r.t.minus) && isSign(r.rest[0]):
		r.sign = r.rest[0]
	}
}

func isSign(c byte) bool { return c == '-' || c == '+' }

func (r *numberReader) leadingSign() {
	switch {
	case r.rest == "":
	case isSign(r.rest[0]):
		r.sign, r.rest = r.rest[0], r.rest[1:]
	case r.t.bracket && r.rest[0] == '<':
		r.sign, r.rest = '-', r.rest[1:]
	}
}
