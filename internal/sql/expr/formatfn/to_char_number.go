package formatfn

import (
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/timefn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// maxTemplate is the maximum length of a format template in bytes. PostgreSQL also limits the size.
const maxTemplate = 10000

// numberToChar implements to_char for numbers.
func numberToChar(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[1].Text() == "" {
		return sqlfn.CheckedText("")
	}
	t, currency, err := numberTemplateOf(env, c, a[1].Text())
	if err != nil {
		return datum.Datum{}, err
	}
	d, digits := decimalArg(a[0], c.ArgType(0))
	w := &numberWriter{t: t, sign: '+', currency: currency}
	switch {
	case t.roman:
		if digits > 0 {
			d = apd.New(int64(math.RoundToEven(a[0].Float())), 0)
		} else if a[0].Kind() == datum.KindNumeric {
			n, err := mathfn.NumericInt("integer")(env, a[0])
			if err != nil {
				return datum.Datum{}, err
			}
			d = apd.New(n.Int(), 0)
		}
		w.number, w.sign = roman(d), 0
		if !t.fill {
			w.number = strings.Repeat(" ", max(15-len(w.number), 0)) + w.number
		}
		return sqlfn.CheckedText(w.write())
	case t.scientific:
		if k := a[0].Kind(); !mathfn.IsNonFinite(d) && (k == datum.KindFloat || k == datum.KindInt && c.ArgType(0) != datum.Int8) {
			return sqlfn.CheckedText(scientificFloat(mathfn.NumericFloat(d), t.post))
		}
		return sqlfn.CheckedText(scientific(d, t.post))
	}
	if digits > 0 {
		w.floatDigits(a[0].Float(), digits)
	} else {
		w.numericDigits(d)
	}
	s := w.write()
	if w.invalidOrdinal {
		return datum.Datum{}, pgerror.New(pgerror.InvalidTextRepresentation, "\"%s\" is not a number", w.number)
	}
	return sqlfn.CheckedText(s)
}

// float4Digits is the number of decimal digits that a real is guaranteed to preserve.
const float4Digits = 6

// decimalArg converts a number to a decimal. The second result is the maximum number of significant digits for a
// finite float, and 0 for other values.
func decimalArg(v datum.Datum, t datum.Type) (*apd.Decimal, int) {
	switch v.Kind() {
	case datum.KindInt:
		return apd.New(v.Int(), 0), 0
	case datum.KindFloat:
		if math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0) {
			return mathfn.FloatToNumeric(v.Float(), false).Numeric(), 0
		}
		digits := 15
		if t.OID == datum.Float4.OID {
			digits = float4Digits
		}
		var d apd.Decimal
		_, _, _ = d.SetString(strconv.FormatFloat(v.Float(), 'f', -1, 64))
		return &d, digits
	}
	return v.Numeric(), 0
}

func roman(d *apd.Decimal) string {
	if mathfn.IsNonFinite(d) {
		return strings.Repeat("#", 15)
	}
	n := mathfn.ScaledOf(d).Round(0).Coef
	if !n.IsInt64() || n.Int64() < 1 || n.Int64() > 3999 {
		return strings.Repeat("#", 15)
	}
	var b strings.Builder
	k := n.Int64()
	for _, r := range [...]struct {
		n int64
		s string
	}{{1000, "M"}, {900, "CM"}, {500, "D"}, {400, "CD"}, {100, "C"}, {90, "XC"}, {50, "L"}, {40, "XL"}, {10, "X"}, {9, "IX"}, {5, "V"}, {4, "IV"}, {1, "I"}} {
		for ; k >= r.n; k -= r.n {
			b.WriteString(r.s)
		}
	}
	return b.String()
}

// scientificFloat is like the function scientific, but formats a float. It rounds the exact value of f, with ties
// going to the even digit. The parameter post is the number of digits after the decimal point.
func scientificFloat(f float64, post int) string {
	s := strconv.FormatFloat(f, 'e', post, 64)
	if f >= 0 {
		s = " " + s
	}
	return s
}

// scientific formats d as d.ddde+xx, with post digits after the decimal point.
func scientific(d *apd.Decimal, post int) string {
	if mathfn.IsNonFinite(d) {
		return " #." + strings.Repeat("#", post) + "####"
	}
	n := mathfn.ScaledOf(d)
	e := 0
	if n.Coef.Sign() != 0 {
		e = mathfn.DigitsOf(n.Coef) - 1 - n.Scale
	}
	m := mathfn.ScaledInt{Coef: n.Coef, Scale: n.Scale + e}
	if n.Scale+e < 0 {
		m = mathfn.ScaledInt{Coef: new(big.Int).Mul(n.Coef, mathfn.Pow10(-(n.Scale + e)))}
	}
	m = m.Round(post) // 9.99 may round to 10.0, as in PostgreSQL 15
	s := plainText(m)
	if m.Coef.Sign() >= 0 {
		s = " " + s
	}
	sign := "+"
	if e < 0 {
		e, sign = -e, "-"
	}
	return s + "e" + sign + timefn.Pad2(int64(e))
}

func plainText(n mathfn.ScaledInt) string {
	d, err := n.Datum()
	if err != nil {
		return ""
	}
	return sqlfn.ShortText(nil, d, datum.Numeric)
}

// numberWriter formats a number one template position at a time, following PostgreSQL's NUM_processor.
type numberWriter struct {
	t        *numberTemplate
	b        strings.Builder
	sign     byte
	currency byte

	number         string // the digits and the decimal point
	at             int    // current index into number
	last           int    // index of the last significant digit in FM mode, or -1
	spaces         int    // number of padding positions before the number
	count, place   int
	signWrote      bool
	started        bool // true if the previous position received a digit
	bracket        bool
	lsign          signPlace
	invalidOrdinal bool // true if TH was applied to something that is not a number
}

func (w *numberWriter) numericDigits(d *apd.Decimal) {
	t := w.t
	if mathfn.IsNonFinite(d) {
		w.number = "NaN"
		if !mathfn.IsNaN(d) {
			w.number = "Infinity"
			if d.Negative {
				w.sign = '-'
			}
		}
		w.prepare(t.post)
		return
	}
	n := mathfn.ScaledOf(d)
	if t.multiply {
		n.Coef = new(big.Int).Mul(n.Coef, mathfn.Pow10(t.multi))
	}
	if n.Coef.Sign() < 0 {
		w.sign = '-'
		n.Coef = new(big.Int).Neg(n.Coef)
	}
	rounded := n.Round(t.post)
	if rounded.Coef.Sign() == 0 {
		w.sign = '+' // unlike a float, a numeric that rounds to zero loses its sign
	}
	w.number = plainText(rounded)
	w.prepare(t.post)
}

// floatDigits sets w.number from the exact value of f, rounded half to even to at most the given number of digits.
func (w *numberWriter) floatDigits(f float64, digits int) {
	if w.t.multiply {
		if f *= math.Pow10(w.t.multi); digits == float4Digits {
			f = float64(float32(f))
		}
	}
	if math.Signbit(f) {
		w.sign, f = '-', -f
	}
	whole := len(strconv.FormatFloat(f, 'f', 0, 64))
	post := min(w.t.post, max(digits-whole, 0))
	w.number = strconv.FormatFloat(f, 'f', post, 64)
	w.prepare(post)
}

// prepare computes the padding and sign placement after w.number has been set. post is the number of digits after
// the decimal point.
func (w *numberWriter) prepare(post int) {
	t := w.t
	w.last = -1
	whole, _, _ := strings.Cut(w.number, ".")
	pre := t.pre
	if t.multiply {
		pre += t.multi
	}
	switch {
	case len(whole) < pre:
		w.spaces = pre - len(whole)
	case len(whole) > pre:
		w.number = strings.Repeat("#", pre) + "." + strings.Repeat("#", post)
	}
	w.prepareSign(pre, post)
}

func (w *numberWriter) prepareSign(pre, post int) {
	t := w.t
	w.bracket, w.lsign = t.bracket, t.lsign
	if t.plus || t.minus {
		w.signWrote = !t.plus || t.minus
	} else {
		if w.sign != '-' && t.fill {
			w.bracket = false
		}
		w.signWrote = w.sign == '+' && t.fill && t.lsign == noSign
		if w.lsign == signBefore && pre == t.preSign {
			w.lsign = signAfter
		}
	}
	w.count = post + pre - 1
	if t.decimal && t.fill {
		if dot := strings.IndexByte(w.number, '.'); dot >= 0 {
			w.last = dot
			for i := dot + 1; i < len(w.number); i++ {
				if w.number[i] != '0' {
					w.last = i
				}
			}
			if t.zeroEnd > w.spaces {
				w.last = max(w.last, min(len(w.number)-1, t.zeroEnd-w.spaces))
			}
		}
	}
	if !w.signWrote && w.spaces == 0 {
		w.count++
	}
}

func (w *numberWriter) write() string {
	for _, it := range w.t.items {
		switch it.field {
		case "":
			w.b.WriteString(it.written)
		case "RN":
			if it.written == "rn" {
				w.b.WriteString(strings.ToLower(w.number))
			} else {
				w.b.WriteString(w.number)
			}
		case "9", "0", ".", "D":
			if !w.t.roman {
				w.digit(it.field)
			}
		case ",", "G":
			switch {
			case w.started:
				w.b.WriteByte(',')
			case !w.t.fill:
				w.b.WriteByte(' ')
			}
		case "MI":
			w.blankUnless(w.sign == '-', '-')
		case "PL":
			w.blankUnless(w.sign == '+', '+')
		case "SG":
			w.b.WriteByte(w.sign)
		case "L":
			w.b.WriteByte(w.currency)
		case "TH":
			if w.sign != '-' && !w.t.decimal && !w.t.roman && !strings.HasPrefix(w.number, "#") {
				w.invalidOrdinal = w.invalidOrdinal || w.number == "NaN" || w.number == "Infinity" || w.number == "."
				w.b.WriteString(ordinal(w.number, it.written))
			}
		}
	}
	// If the template has a position that the number cannot fill, such as the decimal point in FM9.##, PostgreSQL
	// writes a NUL there and its output ends.
	s, _, _ := strings.Cut(w.b.String(), "\x00")
	return s
}

func (w *numberWriter) blankUnless(cond bool, c byte) {
	switch {
	case cond:
		w.b.WriteByte(c)
	case !w.t.fill:
		w.b.WriteByte(' ')
	}
}

func (w *numberWriter) now() byte {
	if w.at < len(w.number) {
		return w.number[w.at]
	}
	return 0
}

// leadingZero reports whether the current digit is the 0 of a number such as 0.1, which the template 9.9 omits.
func (w *numberWriter) leadingZero() bool {
	return !w.t.zero && w.at == 0 && strings.HasPrefix(w.number, "0") && w.t.post != 0
}

func (w *numberWriter) lastIsPoint() bool { return w.last >= 0 && w.number[w.last] == '.' }

// digit writes one digit position of the template.
func (w *numberWriter) digit(field string) {
	t := w.t
	w.started = false
	if !w.signWrote && (w.place >= w.spaces || t.zero && t.zeroStart == w.place) && (!w.leadingZero() || w.lastIsPoint()) {
		w.leadingSign()
	}
	switch {
	case w.place < w.spaces && (t.zeroStart > w.place || !t.zero):
		if !t.fill {
			w.b.WriteByte(' ')
		}
	case t.zero && w.place < w.spaces && t.zeroStart <= w.place:
		w.b.WriteByte('0')
		w.started = true
	default:
		w.numberPlace(field)
	}
	end := w.count + 1
	if w.spaces == 0 {
		end = w.count
	}
	if t.decimal {
		end++
	}
	if w.last >= 0 && w.last == w.at {
		end = w.place
	}
	if w.place+1 == end {
		switch {
		case w.signWrote && w.bracket:
			w.b.WriteByte(pick[byte](w.sign == '-', '>', ' '))
		case w.lsign == signAfter:
			w.b.WriteByte(w.sign)
		}
	}
	w.place++
}

func (w *numberWriter) leadingSign() {
	switch {
	case w.lsign != noSign:
		if w.lsign == signBefore {
			w.b.WriteByte(w.sign)
			w.signWrote = true
		}
	case w.bracket:
		w.b.WriteByte(pick[byte](w.sign == '+', ' ', '<'))
		w.signWrote = true
	case w.sign == '+':
		if !w.t.fill {
			w.b.WriteByte(' ')
		}
		w.signWrote = true
	default:
		w.b.WriteByte('-')
		w.signWrote = true
	}
}

func (w *numberWriter) numberPlace(field string) {
	c := w.now()
	switch {
	case c == '.':
		if !w.lastIsPoint() || w.t.fill {
			w.b.WriteByte('.')
		}
	case w.last >= 0 && w.at > w.last && field != "0":
	case w.leadingZero():
		switch {
		case !w.t.fill:
			w.b.WriteByte(' ')
		case w.lastIsPoint():
			w.b.WriteByte('0')
		}
	default:
		w.b.WriteByte(c) // c is NUL after the last digit
		w.started = true
	}
	if w.at < len(w.number) {
		w.at++
	}
}
