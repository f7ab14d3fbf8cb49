package define

import (
	"math"
	"time"

	"github.com/ssmr/ssmr/internal/lib/quantity"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// eachOption calls f for each item of an option list. An item without a value gets the text "true". Repeating an
// option is an error.
func eachOption(list []ast.Option, f func(o *optionItem) error) error {
	seen := make(map[string]bool, len(list))
	for i := range list {
		o := optionItem{Option: &list[i], text: "true"}
		if seen[o.Name] {
			return pgerror.New(pgerror.InvalidParameterValue, "parameter %q specified more than once", o.Name).At(o.Position())
		}
		seen[o.Name] = true
		if o.Value != nil {
			l, ok := o.Value.(*ast.Literal)
			if !ok {
				return o.errInvalid("")
			}
			o.text = l.Text
		}
		if err := f(&o); err != nil {
			return err
		}
	}
	return nil
}

// optionItem is an item of an option list, with the text of its value. Its methods parse the text and return errors
// with SQLSTATE 22023.
type optionItem struct {
	*ast.Option
	text string
}

// errInvalid returns the error for a value that cannot be parsed. kind is empty or a type name followed by a space,
// such as "integer ".
func (o *optionItem) errInvalid(kind string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, "invalid value for %soption %q: %s", kind, o.Name, o.text).At(o.Position())
}

func (o *optionItem) errUnknown() *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, "unrecognized parameter %q", o.Name).At(o.Position())
}

func (o *optionItem) bool() (bool, error) {
	v, err := datum.ParseText(o.text, datum.Bool, nil)
	if err != nil {
		return false, o.errInvalid("boolean ")
	}
	return v.Bool(), nil
}

func (o *optionItem) nonNegativeInt() (int64, error) {
	v, err := datum.ParseText(o.text, datum.Int8, nil)
	if err != nil {
		return 0, o.errInvalid("integer ")
	}
	if v.Int() < 0 {
		return 0, o.errNegative()
	}
	return v.Int(), nil
}

func (o *optionItem) intBetween(low, high int) (int, error) {
	v, err := datum.ParseText(o.text, datum.Int8, nil)
	if err != nil {
		return 0, o.errInvalid("integer ")
	}
	if v.Int() < int64(low) || v.Int() > int64(high) {
		return 0, o.errOutOfBounds().WithDetail(`Valid values are between "%d" and "%d".`, low, high)
	}
	return int(v.Int()), nil
}

func (o *optionItem) errOutOfBounds() *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, "value %s out of bounds for option %q", o.text, o.Name).At(o.Position())
}

func (o *optionItem) errNegative() error {
	return o.errOutOfBounds().WithDetail("The value must not be negative. Zero means no limit.")
}

// bytes parses a size in bytes, with an optional unit.
func (o *optionItem) bytes() (int64, error) {
	n, hint, ok := quantity.Bytes.Parse(o.text, "B")
	switch {
	case !ok || math.IsNaN(n):
		e := o.errInvalid("")
		e.Hint = hint
		return 0, e
	case n < 0:
		return 0, o.errNegative()
	case n >= math.MaxInt64:
		return 0, o.errInvalid("").WithHint("Value exceeds bigint range.")
	}
	return int64(math.Round(n)), nil
}

// duration parses an interval that is not negative.
func (o *optionItem) duration() (time.Duration, error) {
	d, err := o.signedDuration()
	if d < 0 {
		return 0, o.errNegative()
	}
	return d, err
}

func (o *optionItem) durationAtLeast(low time.Duration) (time.Duration, error) {
	d, err := o.signedDuration()
	if err == nil && d < low {
		return 0, o.errOutOfBounds().WithDetail("The minimum is %s.", low)
	}
	return d, err
}

// signedDuration parses an interval, such as "1min", or a number of seconds.
func (o *optionItem) signedDuration() (time.Duration, error) {
	v, err := datum.ParseText(o.text, datum.Interval, nil)
	if err != nil {
		return 0, o.errInvalid("").WithHint("Specify an interval, such as '1 minute' or '1min'.")
	}
	i := v.Interval()
	day := (24 * time.Hour).Microseconds()
	micros := float64(i.Days)*float64(day) + float64(i.Micros)
	switch {
	case i.Months != 0:
		return 0, o.errInvalid("").WithDetail("Months and years have no fixed length.")
	case math.Abs(micros) > float64(math.MaxInt64/time.Microsecond):
		return 0, o.errInvalid("").WithDetail("The interval is too long.")
	}
	return time.Duration(int64(i.Days)*day+i.Micros) * time.Microsecond, nil
}
