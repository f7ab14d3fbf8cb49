// Package quantity parses numbers with PostgreSQL's units, such as "10GB" and "1.5 min".
package quantity

import (
	"strconv"
	"strings"
)

// Units is the set of units for one dimension, such as memory or time.
type Units struct {
	factors map[string]float64 // size of each unit as a multiple of the smallest
	hint    string
}

// Bytes holds the memory units, and Time holds the time units.
var (
	Bytes = Units{
		factors: map[string]float64{"B": 1, "kB": 1 << 10, "MB": 1 << 20, "GB": 1 << 30, "TB": 1 << 40},
		hint:    `Valid units for this parameter are "B", "kB", "MB", "GB", and "TB".`,
	}
	Time = Units{
		factors: map[string]float64{"us": 1, "ms": 1e3, "s": 1e6, "min": 60e6, "h": 3600e6, "d": 86400e6},
		hint:    `Valid units for this parameter are "us", "ms", "s", "min", "h", and "d".`,
	}
)

// Factor returns the size of unit as a multiple of base. It returns false if either unit is unknown.
func (u Units) Factor(unit, base string) (float64, bool) {
	f, ok := u.factors[unit]
	b := u.factors[base]
	return f / b, ok && b > 0
}

// Parse parses a decimal number with an optional unit, and converts it to the unit named by the parameter base. A
// number without a unit is taken to be in that unit already. ok is false if value is invalid. If its unit is
// unknown, hint lists the valid units.
func (u Units) Parse(value, base string) (n float64, hint string, ok bool) {
	v := strings.TrimSpace(value)
	end := len(v)
	for end > 0 && (v[end-1] >= 'a' && v[end-1] <= 'z' || v[end-1] >= 'A' && v[end-1] <= 'Z') {
		end--
	}
	number, unit := strings.TrimSpace(v[:end]), v[end:]
	n, err := strconv.ParseFloat(number, 64)
	if err != nil || strings.ContainsAny(number, "xXpP_") {
		return 0, "", false
	}
	if unit == "" {
		return n, "", true
	}
	factor, ok := u.Factor(unit, base)
	if !ok {
		return 0, u.hint, false
	}
	return n * factor, "", true
}
