package textfn

import (
	"math"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// textFormat implements format(). It supports %s, %I, %L and %%, with an optional position (n$), - flag and width.
func textFormat(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, nil
	}
	f := &formatter{TextBuilder: sqlfn.TextBuilder{Env: env}, call: c, args: a, src: a[0].Text()}
	for len(f.src) > 0 && f.Err == nil {
		i := env.Find(f.src, "%")
		if i < 0 {
			f.TextBuilder.Write(f.src)
			break
		}
		f.TextBuilder.Write(f.src[:i])
		f.src = f.src[i+1:]
		if err := f.convert(); err != nil {
			return datum.Datum{}, err
		}
		f.Spend(sqlfn.FindWork)
	}
	return f.Text()
}

type formatter struct {
	sqlfn.TextBuilder
	call sqlfn.Call
	args []datum.Datum
	src  string
	next int // index of the most recently used argument
}

func formatEnd() error {
	return pgerror.New(pgerror.InvalidParameterValue, "unterminated format() type specifier").
		WithHint("For a single \"%%\" use \"%%%%\".")
}

// number reads a decimal number. ok is false if there are no digits.
func (f *formatter) number() (n int, ok bool, err error) {
	for len(f.src) > 0 && f.src[0] >= '0' && f.src[0] <= '9' {
		n, ok, f.src = n*10+int(f.src[0]-'0'), true, f.src[1:]
		if n > math.MaxInt32 {
			return 0, false, pgerror.New(pgerror.NumericValueOutOfRange, "number is out of range")
		}
	}
	return n, ok, nil
}

// formatSpecifier is a parsed specifier of format(): %[position$][-][width]verb.
type formatSpecifier struct {
	verb     byte
	left     bool
	position int // position of the argument; 0 means the next one
	width    int
	// indirect is true if the width comes from an argument. widthAt is the position of that argument.
	indirect bool
	widthAt  int
}

// specifier parses the specifier after a %.
func (f *formatter) specifier() (c formatSpecifier, err error) {
	n, ok, err := f.number()
	switch {
	case err != nil:
		return c, err
	case ok && strings.HasPrefix(f.src, "$"):
		if c.position, err = f.argumentNumber(n); err != nil {
			return c, err
		}
	case ok:
		c.width = n
	}
	if !ok || c.position > 0 {
		for strings.HasPrefix(f.src, "-") {
			c.left, f.src = true, f.src[1:]
		}
		c.indirect = strings.HasPrefix(f.src, "*")
		f.src = strings.TrimPrefix(f.src, "*")
		n, ok, err := f.number()
		switch {
		case err != nil:
			return c, err
		case !c.indirect:
			c.width = n
		case ok && f.src != "" && f.src[0] != '$':
			return c, pgerror.New(pgerror.InvalidParameterValue, "width argument position must be ended by \"$\"")
		case ok && f.src != "":
			if c.widthAt, err = f.argumentNumber(n); err != nil {
				return c, err
			}
		}
	}
	if f.src == "" {
		return c, formatEnd()
	}
	if c.verb = f.src[0]; c.verb != 's' && c.verb != 'I' && c.verb != 'L' {
		r, _ := utf8.DecodeRuneInString(f.src)
		return c, pgerror.New(pgerror.InvalidParameterValue, "unrecognized format() type specifier \"%c\"", r).
			WithHint("For a single \"%%\" use \"%%%%\".")
	}
	f.src = f.src[1:]
	return c, nil
}

// argumentNumber consumes the $ after the argument position n, and validates n.
func (f *formatter) argumentNumber(n int) (int, error) {
	f.src = f.src[1:]
	if n == 0 {
		return 0, pgerror.New(pgerror.InvalidParameterValue, "format specifies argument 0, but arguments are numbered from 1")
	}
	return n, nil
}

// convert parses the specifier after a % and writes its output.
func (f *formatter) convert() error {
	if strings.HasPrefix(f.src, "%") {
		f.Byte('%')
		f.src = f.src[1:]
		return nil
	}
	c, err := f.specifier()
	if err != nil {
		return err
	}
	if c.indirect {
		if c.width, err = f.indirectWidth(c.widthAt); err != nil {
			return err
		}
	}
	if c.width < 0 {
		c.left, c.width = true, -c.width
	}
	i, err := f.argument(c.position)
	if err != nil {
		return err
	}
	return f.argumentAs(c.verb, i, c.width, c.left)
}

// indirectWidth returns the width given by the argument at position. NULL means no minimum width.
func (f *formatter) indirectWidth(position int) (int, error) {
	i, err := f.argument(position)
	if err != nil || f.args[i].IsNull() {
		return 0, err
	}
	v := f.args[i]
	if v.Kind() != datum.KindInt {
		s, err := f.Env.TextOf(v, f.call.ArgType(i))
		if err != nil {
			return 0, err
		}
		if v, err = f.Env.Parse(s, datum.Int4); err != nil {
			return 0, err
		}
	}
	return int(v.Int()), nil
}

// argument returns the index of the argument at position. Position 0 means the argument after the one used last.
func (f *formatter) argument(position int) (int, error) {
	if position == 0 {
		position = f.next + 1
	}
	f.next = position
	if position >= len(f.args) {
		return 0, pgerror.New(pgerror.InvalidParameterValue, "too few arguments for format()")
	}
	return position, nil
}

// argumentAs writes argument i as verb specifies, padded with spaces to width.
func (f *formatter) argumentAs(verb byte, i, width int, left bool) error {
	v, t := f.args[i], f.call.ArgType(i)
	if verb == 'I' && v.IsNull() {
		return pgerror.New(pgerror.NullValueNotAllowed, "null values cannot be formatted as an SQL identifier")
	}
	s, err := formatArgument(f.Env, v, t, verb)
	if err != nil {
		return err
	}
	fill := int64(0)
	if width > 0 {
		fill = int64(width) - f.Env.RuneCount(s)
	}
	if !left {
		f.Repeat(" ", fill)
	}
	f.TextBuilder.Write(s)
	if left {
		f.Repeat(" ", fill)
	}
	return f.Err
}

// formatArgument returns the text of an argument of format(), quoted as verb requires.
func formatArgument(e *sqlfn.Env, v datum.Datum, t datum.Type, verb byte) (string, error) {
	switch {
	case v.IsNull() && verb == 'L':
		return "NULL", nil
	case v.IsNull():
		return "", nil
	}
	s, err := e.TextOf(v, t)
	if err != nil || verb == 's' {
		return s, err
	}
	w := sqlfn.TextBuilder{Env: e}
	if verb == 'I' {
		writeQuotedIdent(&w, s)
	} else {
		writeQuotedLiteral(&w, s)
	}
	s = w.String()
	return s, w.Err
}
