package core

import (
	"math"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/lib/quantity"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// EachOption calls f for each item of an option list. An item without a value gets the text "true". Repeating an
// option is an error.
func EachOption(list []ast.Option, f func(o *OptionItem) error) error {
	seen := make(map[string]bool, len(list))
	for i := range list {
		o := OptionItem{Option: &list[i], Text: "true"}
		if seen[o.Name] {
			return pgerror.New(pgerror.InvalidParameterValue, "parameter %q specified more than once", o.Name).At(o.Position())
		}
		seen[o.Name] = true
		if o.Value != nil {
			l, ok := o.Value.(*ast.Literal)
			if !ok {
				return o.ErrInvalid("")
			}
			o.Text = l.Text
		}
		if err := f(&o); err != nil {
			return err
		}
	}
	return nil
}

// OptionItem is an item of an option list, with the text of its value. Its methods parse the text and return errors
// with SQLSTATE 22023.
type OptionItem struct {
	*ast.Option
	Text string
}

// ErrInvalid returns the error for a value that cannot be parsed. kind is empty or a type name followed by a space,
// such as "integer ".
func (o *OptionItem) ErrInvalid(kind string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, "invalid value for %soption %q: %s", kind, o.Name, o.Text).At(o.Position())
}

// ErrUnknown returns the error for an option that the statement does not have.
func (o *OptionItem) ErrUnknown() *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, "unrecognized parameter %q", o.Name).At(o.Position())
}

// Bool parses a Boolean value.
func (o *OptionItem) Bool() (bool, error) {
	v, err := datum.ParseText(o.Text, datum.Bool, nil)
	if err != nil {
		return false, o.ErrInvalid("boolean ")
	}
	return v.Bool(), nil
}

// NonNegativeInt parses an integer that is at least zero.
func (o *OptionItem) NonNegativeInt() (int64, error) {
	v, err := datum.ParseText(o.Text, datum.Int8, nil)
	if err != nil {
		return 0, o.ErrInvalid("integer ")
	}
	if v.Int() < 0 {
		return 0, o.errNegative()
	}
	return v.Int(), nil
}

// IntBetween parses an integer within inclusive bounds.
func (o *OptionItem) IntBetween(low, high int) (int, error) {
	v, err := datum.ParseText(o.Text, datum.Int8, nil)
	if err != nil {
		return 0, o.ErrInvalid("integer ")
	}
	if v.Int() < int64(low) || v.Int() > int64(high) {
		return 0, o.ErrOutOfBounds().WithDetail(`Valid values are between "%d" and "%d".`, low, high)
	}
	return int(v.Int()), nil
}

// ErrOutOfBounds returns the error for a value that is too large or too small.
func (o *OptionItem) ErrOutOfBounds() *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, "value %s out of bounds for option %q", o.Text, o.Name).At(o.Position())
}

func (o *OptionItem) errNegative() error {
	return o.ErrOutOfBounds().WithDetail("The value must not be negative. Zero means no limit.")
}

// Bytes parses a size in bytes, with an optional unit.
func (o *OptionItem) Bytes() (int64, error) {
	n, hint, ok := quantity.Bytes.Parse(o.Text, "B")
	switch {
	case !ok || math.IsNaN(n):
		e := o.ErrInvalid("")
		e.Hint = hint
		return 0, e
	case n < 0:
		return 0, o.errNegative()
	case n >= math.MaxInt64:
		return 0, o.ErrInvalid("").WithHint("Value exceeds bigint range.")
	}
	return int64(math.Round(n)), nil
}

// Duration parses an interval that is not negative.
func (o *OptionItem) Duration() (time.Duration, error) {
	d, err := o.signedDuration()
	if d < 0 {
		return 0, o.errNegative()
	}
	return d, err
}

// DurationAtLeast parses a duration with a lower bound.
func (o *OptionItem) DurationAtLeast(low time.Duration) (time.Duration, error) {
	d, err := o.signedDuration()
	if err == nil && d < low {
		return 0, o.ErrOutOfBounds().WithDetail("The minimum is %s.", low)
	}
	return d, err
}

// signedDuration parses an interval, such as "1min", or a number of seconds.
func (o *OptionItem) signedDuration() (time.Duration, error) {
	v, err := datum.ParseText(o.Text, datum.Interval, nil)
	if err != nil {
		return 0, o.ErrInvalid("").WithHint("Specify an interval, such as '1 minute' or '1min'.")
	}
	i := v.Interval()
	day := (24 * time.Hour).Microseconds()
	micros := float64(i.Days)*float64(day) + float64(i.Micros)
	switch {
	case i.Months != 0:
		return 0, o.ErrInvalid("").WithDetail("Months and years have no fixed length.")
	case math.Abs(micros) > float64(math.MaxInt64/time.Microsecond):
		return 0, o.ErrInvalid("").WithDetail("The interval is too long.")
	}
	return time.Duration(int64(i.Days)*day+i.Micros) * time.Microsecond, nil
}

// HasOption reports whether list names an option.
func HasOption(list []ast.Option, name string) bool {
	return slices.ContainsFunc(list, func(o ast.Option) bool { return o.Name == name })
}
