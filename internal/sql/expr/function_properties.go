package expr

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/extension/hstore"
)

// GeneratesUniqueValue reports whether every evaluation of x returns a globally unique value, which is the case for
// a random UUID.
func GeneratesUniqueValue(x Expr) bool {
	c, ok := x.(*Call)
	return ok && slices.Contains([]string{"gen_random_uuid", "uuid_generate_v4", "uuid_generate_v7"}, c.Fn.Name)
}

// Set-returning JSON functions are implemented as internal functions that return an array, whose elements become the
// rows. Only the binder creates calls of internal functions.

// IsInternal reports whether name is an internal function that clients cannot call.
func IsInternal(name string) bool {
	switch name {
	case "json_elements", "json_elements_text", "json_keys", "json_names", "json_values", "json_texts",
		"json_objects", "jsonb_objects", "json_record", "json_field", "json_array_of_texts", "json_array_of_values",
		"jsonb_elements", "jsonb_elements_text", "jsonb_keys", "jsonb_names", "jsonb_values", "jsonb_texts", "regexp_all", "array_assigned", "slice_assigned", "jsonb_assigned", hstore.AssignFunction,
		"row_key", "row_key_part", "row_key_parts", "row_value", "row_values", "row_version", "cursor_key", "in_bloom", "current_fields",
		"collation_key", "collation_keys", "collation_value", "collation_values", "collation_clause", "collation_index_key", "collation_locale":
		return true
	}
	// The columns of the set-returning text search functions. Some of them return arrays of arrays, which no SQL type has.
	function, _, isColumn := strings.Cut(name, ".")
	return isColumn && (function == "unnest" || function == "ts_debug" || function == "ts_token_type")
}

// oncePerStatement reports whether a volatile session function may be evaluated just once per statement,
// unless EvaluateByRow has marked the call.
func oncePerStatement(id uint32) bool {
	switch id {
	case 2649, 274, 1575, 90011, 2559: // clock_timestamp, timeofday, currval, lastval
		return true
	}
	return false
}

// TakesSequence reports whether the first argument of a function names a sequence.
func TakesSequence(function string) bool {
	return function == "nextval" || function == "currval" || function == "setval"
}

// EvaluateByRow marks the calls of the named session functions in e, which may be nil. The session must then evaluate them for
// each row, like nextval, instead of once before the statement. The mark is not encoded.
func EvaluateByRow(stop Interrupter, e Expr, functions ...string) (Expr, error) {
	if !CallsSessionFunction(e, functions...) {
		return e, nil
	}
	return RewriteInterruptible(stop, e, func(e Expr) (Expr, error) {
		c, ok := e.(*Call)
		if !ok || !slices.Contains(functions, c.Fn.Name) {
			return e, nil
		}
		fn := *c.Fn
		fn.byRow = true
		return newCall(&fn, c.Args, c.Typ, c.Op)
	})
}

// CallsSessionFunction reports whether e, which may be nil, calls one of the named session functions outside its subqueries.
func CallsSessionFunction(e Expr, functions ...string) (found bool) {
	if !NeedsSession(e) {
		return false
	}
	Walk(e, func(e Expr) bool {
		c, ok := e.(*Call)
		found = found || ok && slices.Contains(functions, c.Fn.Name)
		return !found && NeedsSession(e)
	})
	return found
}
