package operator

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
)

// Compare compares two rows by the given sort keys.
func Compare(a, b []datum.Datum, order []command.SortKey) int {
	return compareBy(datum.Compare, a, b, order)
}

// compareBy is like Compare, with a custom function for comparing values.
func compareBy(compare func(a, b datum.Datum) int, a, b []datum.Datum, order []command.SortKey) int {
	for _, o := range order {
		x, y := a[o.Column], b[o.Column]
		if x.IsNull() || y.IsNull() {
			if x.IsNull() == y.IsNull() {
				continue
			}
			if x.IsNull() == o.NullsFirst {
				return -1
			}
			return 1
		}
		if c := compare(x, y); c != 0 {
			if o.Descending {
				return -c
			}
			return c
		}
	}
	return 0
}
