package formatfn

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// numberFields lists the template patterns that to_char and to_number accept for numbers.
const numberFields = "EEEE FM MI PL PR RN SG SP TH . , 0 9 B C D G L S V"

// signPlace is the position of the sign for the S pattern.
type signPlace uint8

const (
	noSign signPlace = iota
	signBefore
	signAfter
)

// numberTemplate is a parsed number template. It corresponds to PostgreSQL's NUMDesc.
type numberTemplate struct {
	items              []numberItem
	pre, post, multi   int // number of digits before the decimal point, after it, and after V
	zeroStart, zeroEnd int // positions of the first and the last 0
	lsign              signPlace
	preSign            int // number of digits before S

	fill, decimal, zero, bracket, minus, plus, roman, scientific, multiply bool
}

type numberItem struct {
	field   string // "" for a literal
	written string
}

func badNumberTemplate(format string, args ...any) error {
	return pgerror.New(pgerror.SyntaxError, format, args...)
}

func parseNumberTemplate(s string) (*numberTemplate, error) {
	t := &numberTemplate{}
	for s != "" {
		field := ""
		for f := range strings.SplitSeq(numberFields, " ") {
			if strings.HasPrefix(s, f) || strings.HasPrefix(s, strings.ToLower(f)) {
				field = f
				break
			}
		}
		if field != "" {
			t.items = append(t.items, numberItem{field, s[:len(field)]})
			s = s[len(field):]
			if err := t.add(field); err != nil {
				return nil, err
			}
			continue
		}
		var literal string
		literal, s = templateLiteral(s)
		t.items = append(t.items, numberItem{"", literal})
	}
	if t.zeroStart > 0 {
		t.zeroStart--
	}
	return t, nil
}

// templateLiteral reads a literal from a template: a single character or a double-quoted string. Inside double
// quotes a backslash escapes any character. Outside them it escapes only a double quote.
func templateLiteral(s string) (literal, rest string) {
	if s[0] != '"' {
		if strings.HasPrefix(s, `\"`) {
			s = s[1:]
		}
		literal = sqlfn.CutRunes(s, 1)
		return literal, s[len(literal):]
	}
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == '"':
			return b.String(), s[i+1:]
		case s[i] == '\\' && i+1 < len(s):
			i++
		}
		b.WriteByte(s[i])
	}
	return b.String(), ""
}

// add updates the template for one pattern, and rejects invalid combinations.
func (t *numberTemplate) add(field string) error {
	switch {
	case t.scientific && field == "EEEE":
		return badNumberTemplate("cannot use \"EEEE\" twice")
	case t.scientific:
		return badNumberTemplate("\"EEEE\" must be the last pattern used")
	}
	switch field {
	case "9", "0":
		return t.digit(field)
	case ".", "D":
		if t.decimal {
			return badNumberTemplate("multiple decimal points")
		}
		if t.multiply {
			return badNumberTemplate("cannot use \"V\" and decimal point together")
		}
		t.decimal = true
	case "FM":
		t.fill = true
	case "S":
		if t.lsign != noSign {
			return badNumberTemplate("cannot use \"S\" twice")
		}
		if t.plus || t.minus || t.bracket {
			return badNumberTemplate("cannot use \"S\" and \"PL\"/\"MI\"/\"SG\"/\"PR\" together")
		}
		t.lsign, t.preSign = signBefore, t.pre
		if t.decimal {
			t.lsign = signAfter
		}
	case "MI", "PL", "SG":
		if t.lsign != noSign {
			return badNumberTemplate("cannot use \"S\" and \"%s\" together", field)
		}
		t.minus = t.minus || field != "PL"
		t.plus = t.plus || field != "MI"
	case "PR":
		if t.lsign != noSign || t.plus || t.minus {
			return badNumberTemplate("cannot use \"PR\" and \"S\"/\"PL\"/\"MI\"/\"SG\" together")
		}
		t.bracket = true
	case "RN":
		t.roman = true
	case "V":
		if t.decimal {
			return badNumberTemplate("cannot use \"V\" and decimal point together")
		}
		t.multiply = true
	case "EEEE":
		if t.fill || t.lsign != noSign || t.bracket || t.minus || t.plus || t.roman || t.multiply {
			return badNumberTemplate("\"EEEE\" is incompatible with other formats")
		}
		t.scientific = true
	}
	return nil
}

func (t *numberTemplate) digit(field string) error {
	if t.bracket {
		return badNumberTemplate("\"%s\" must be ahead of \"PR\"", field)
	}
	switch {
	case field == "9" && t.multiply:
		t.multi++
	case field == "9" && t.decimal, field == "0" && t.decimal:
		t.post++
	default:
		if field == "0" && !t.zero {
			t.zero, t.zeroStart = true, t.pre+1
		}
		t.pre++
	}
	if field == "0" {
		t.zeroEnd = t.pre + t.post
	}
	return nil
}
