package tables

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// indexParameter is a storage parameter of PostgreSQL's own access methods. Its value is stored, but has no effect.
type indexParameter struct {
	methods []string
	check   func(name, value string) error
}

var indexParameters = map[string]indexParameter{
	"autosummarize":                     {[]string{"brin"}, checkBooleanParameter},
	"buffering":                         {[]string{"gist"}, checkBuffering},
	"deduplicate_items":                 {[]string{"btree"}, checkBooleanParameter},
	"fastupdate":                        {[]string{"gin"}, checkBooleanParameter},
	"fillfactor":                        {[]string{"btree", "hash", "gist", "spgist"}, numericParameter("integer", 0, 10, 100)},
	"gin_pending_list_limit":            {[]string{"gin"}, numericParameter("integer", 0, 64, math.MaxInt32)},
	"pages_per_range":                   {[]string{"brin"}, numericParameter("integer", 0, 1, 131072)},
	"vacuum_cleanup_index_scale_factor": {[]string{"btree"}, numericParameter("floating point", 6, 0, 1e10)},
}

func checkBooleanParameter(name, value string) error {
	if _, err := datum.ParseText(value, datum.Bool, nil); err != nil {
		return pgerror.New(pgerror.InvalidParameterValue, "invalid value for boolean option %q: %s", name, value)
	}
	return nil
}

func checkBuffering(name, value string) error {
	if !slices.Contains([]string{"on", "off", "auto"}, strings.ToLower(value)) {
		return pgerror.New(pgerror.InvalidParameterValue, "invalid value for enum option %q: %s", name, value).
			WithDetail(`Valid values are "on", "off", and "auto".`)
	}
	return nil
}

// numericParameter returns the check of a number between low and high. Messages print them with the given number of decimals.
func numericParameter(kind string, decimals int, low, high float64) func(name, value string) error {
	return func(name, value string) error {
		n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		if err != nil || math.IsNaN(n) {
			return pgerror.New(pgerror.InvalidParameterValue, "invalid value for %s option %q: %s", kind, name, value)
		}
		if decimals == 0 {
			n = math.RoundToEven(n)
		}
		if n < low || n > high {
			return pgerror.New(pgerror.InvalidParameterValue, "value %s out of bounds for option %q", value, name).
				WithDetail(`Valid values are between "%.*f" and "%.*f".`, decimals, low, decimals, high)
		}
		return nil
	}
}

// indexOptions validates the storage parameters of an index with a built-in access method, and returns catalog.Index.Options.
func indexOptions(method string, options []ast.Option) (stored []string, err error) {
	for i, o := range options {
		parameter := indexParameters[o.Name]
		if !slices.Contains(parameter.methods, method) {
			return nil, pgerror.New(pgerror.InvalidParameterValue, "unrecognized parameter %q", o.Name)
		}
		if core.HasOption(options[:i], o.Name) {
			return nil, pgerror.New(pgerror.InvalidParameterValue, "parameter %q specified more than once", o.Name)
		}
		value := "true"
		if l, ok := o.Value.(*ast.Literal); ok {
			value = l.Text
		}
		if err := parameter.check(o.Name, value); err != nil {
			return nil, err
		}
		stored = append(stored, o.Name+"="+value)
	}
	return stored, nil
}

// parsedOptions is the inverse of indexOptions.
func parsedOptions(stored []string) (options []ast.Option) {
	for _, o := range stored {
		name, value, _ := strings.Cut(o, "=")
		options = append(options, textOption(name, value))
	}
	return options
}

// alterIndexOptions applies SET or RESET to the storage parameters of x, or to those of the storage key if x is nil.
func (a *Alterer) alterIndexOptions(x *catalog.Index, s *ast.AlterIndex) (err error) {
	method, stored := "btree", &a.Table.KeyOptions
	if x != nil {
		method, stored = x.Method, &x.Options
	}
	var added []string
	if !s.Reset {
		if added, err = indexOptions(method, s.Options); err != nil {
			return err
		}
	}
	kept := slices.DeleteFunc(slices.Clone(*stored), func(o string) bool {
		name, _, _ := strings.Cut(o, "=")
		return core.HasOption(s.Options, name)
	})
	if next := slices.Concat(kept, added); !slices.Equal(next, *stored) {
		*stored = next
		a.Changed = true
	}
	return nil
}
