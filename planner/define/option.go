package define

import (
	"math"
	"time"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/quantity"
	"github.com/ssmr/ssmr/planner/ast"
)

// eachOption calls f for each item of an option list. An item without a value gets the text "true". Repeating an
// option is an error.
func eachOption(list []ast.Option, f func(o *option) error) error {
	seen := make(map[string]bool, len(list))
	for i := range list {
		o := option{Option: &list[i], text: "true"}
		if seen[o.Name] {
			return pgerror.New(pgerror.InvalidParameterValue, "parameter %q specified more than once", o.Name).At(o.Position())
		}
		seen[o.Name] = true
		if o.Value != nil {
			l, ok := o.Value.(*ast.Literal)
			if !ok {
				return o.invalid("")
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
type option struct {
	*ast.Option
	text string
}

// errInvalid returns the error for a value that cannot be parsed. kind is empty or a type name followed by a space,
// such as "integer ".
func (o *option) invalid(kind string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, "invalid value for %soption %q: %s", kind, o.Name, o.text).At(o.Position())
}

func (o *option) unknown() *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, "unrecognized parameter %q", o.Name).At(o.Position())
}

func (o *option) bool() (bool, error) {
	v, err := datum.ParseText(o.text, datum.Bool, nil)
	if err != nil {
		return false, o.invalid("boolean ")
	}
	return v.Bool(), nil
}

func (o *option) count() (int64, error) {
	v, err := datum.ParseText(o.text, datum.Int8, nil)
	if err != nil {
		return 0, o.invalid("integer ")
	}
	if v.Int() < 0 {
		return 0, o.negative()
	}
	return v.Int(), nil
}

func (o *option) negative() error {
	return pgerror.New(pgerror.InvalidParameterValue, "value %s out of bounds for option %q", o.text, o.Name).
		WithDetail("The value must not be negative. Zero means no limit.").At(o.Position())
}

// bytes parses a size in bytes, with an optional unit.
func (o *option) bytes() (int64, error) {
	n, hint, ok := quantity.Bytes.Parse(o.text, "B")
	switch {
	case !ok || math.IsNaN(n):
		e := o.invalid("")
		e.Hint = hint
		return 0, e
	case n < 0:
		return 0, o.negative()
	case n >= math.MaxInt64:
		return 0, o.invalid("").WithHint("Value exceeds bigint range.")
	}
	return int64(math.Round(n)), nil
}

// duration parses an interval, such as "1min", or a number of seconds.
func (o *option) span() (time.Duration, error) {
	v, err := datum.ParseText(o.text, datum.Interval, nil)
	if err != nil {
		return 0, o.invalid("").WithHint("Specify an interval, such as '1 minute' or '1min'.")
	}
	i := v.Interval()
	day := (24 * time.Hour).Microseconds()
	micros := float64(i.Days)*float64(day) + float64(i.Micros)
	switch {
	case i.Months != 0:
		return 0, o.invalid("").WithDetail("Months and years have no fixed length.")
	case micros < 0:
		return 0, o.negative()
	case micros > float64(math.MaxInt64/time.Microsecond):
		return 0, o.invalid("").WithDetail("The interval is too long.")
	}
	return time.Duration(int64(i.Days)*day+i.Micros) * time.Microsecond, nil
}
