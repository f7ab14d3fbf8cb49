package operator

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Compare compares two rows by the sort keys in order.
func (r *Runtime) Compare(a, b []datum.Datum, order []command.SortKey) int {
	return compareBy(r.Env.Compare, a, b, order)
}

// compareBy compares two rows by the sort keys in order. It calls compare for values that are not NULL.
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
