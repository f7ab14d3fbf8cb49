package copydata

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// OptionList holds the options of a COPY statement whose columns are not known yet.
type OptionList struct {
	options                        Options
	from                           bool
	delimiter, null, quote, escape *string // nil if the option was not specified
	force                          map[string]*ast.CopyOption
}

// ParseOptions validates the options of a COPY as PostgreSQL does. Column names in the options are checked
// later, by OptionList.Resolve.
func ParseOptions(s *ast.Copy) (*OptionList, error) {
	o := &OptionList{from: s.From, force: map[string]*ast.CopyOption{}}
	seen := map[string]bool{}
	for i := range s.Options {
		option := &s.Options[i]
		if seen[option.Name] {
			return nil, pgerror.New(pgerror.SyntaxError, "conflicting or redundant options").At(option.Position())
		}
		seen[option.Name] = true
		if err := o.read(option); err != nil {
			return nil, err
		}
	}
	if err := o.check(); err != nil {
		return nil, err
	}
	return o, nil
}

func (o *OptionList) read(option *ast.CopyOption) error {
	text := func(into **string) error {
		if !option.Given || option.All || option.Columns != nil {
			return pgerror.New(pgerror.SyntaxError, "%s requires a parameter", option.Name)
		}
		*into = &option.Text
		return nil
	}
	switch option.Name {
	case "format":
		var name *string
		if err := text(&name); err != nil {
			return err
		}
		switch *name {
		case "text":
		case "csv":
			o.options.CSV = true
		case "binary":
			o.options.Binary = true
		default:
			return pgerror.New(pgerror.InvalidParameterValue, "COPY format %q not recognized", *name).At(option.Position())
		}
	case "delimiter":
		return text(&o.delimiter)
	case "null":
		return text(&o.null)
	case "quote":
		return text(&o.quote)
	case "escape":
		return text(&o.escape)
	case "freeze": // accepted, but has no effect
		if _, ok := booleanOption(option); !ok {
			return pgerror.New(pgerror.SyntaxError, "freeze requires a Boolean value")
		}
	case "header":
		return o.readHeader(option)
	case "force_quote", "force_not_null", "force_null":
		if option.Columns == nil && !(option.All && option.Name == "force_quote") {
			return pgerror.New(pgerror.InvalidParameterValue, "argument to option %q must be a list of column names", option.Name).At(option.Position())
		}
		o.force[option.Name] = option
	case "encoding":
		var name *string
		if err := text(&name); err != nil {
			return err
		}
		var rejection *pgerror.Error
		if o.options.Encoding, rejection = EncodingNamed(*name); rejection != nil {
			return rejection.At(option.Position())
		}
	default:
		return pgerror.New(pgerror.SyntaxError, "option %q not recognized", option.Name).At(option.Position())
	}
	return nil
}

func booleanOption(option *ast.CopyOption) (on, ok bool) {
	if !option.Given {
		return true, true
	}
	switch strings.ToLower(option.Text) {
	case "true", "on", "1":
		return true, true
	case "false", "off", "0":
		return false, true
	}
	return false, false
}

func (o *OptionList) readHeader(option *ast.CopyOption) error {
	on, ok := booleanOption(option)
	switch {
	case ok && on:
		o.options.Header = HasHeader
	case ok:
	case !strings.EqualFold(option.Text, "match"):
		return pgerror.New(pgerror.SyntaxError, "header requires a Boolean value or \"match\"")
	case !o.from:
		return pgerror.New(pgerror.FeatureNotSupported, "cannot use \"match\" with HEADER in COPY TO")
	default:
		o.options.Header = MatchHeader
	}
	return nil
}

// check rejects invalid combinations of options and fills in defaults.
func (o *OptionList) check() error {
	unsupported := func(message string) error { return pgerror.New(pgerror.FeatureNotSupported, "%s", message) }
	invalid := func(message string) error { return pgerror.New(pgerror.InvalidParameterValue, "%s", message) }
	either := func(given *string, text, csv string) string {
		switch {
		case given != nil:
			return *given
		case o.options.CSV:
			return csv
		}
		return text
	}
	delimiter, null := either(o.delimiter, "\t", ","), either(o.null, `\N`, "")
	quote := either(o.quote, `"`, `"`)
	escape := either(o.escape, quote, quote)
	_, forceQuote := o.force["force_quote"]
	_, forceNotNull := o.force["force_not_null"]
	_, forceNull := o.force["force_null"]
	switch {
	case o.options.Binary && o.delimiter != nil:
		return pgerror.New(pgerror.SyntaxError, "cannot specify DELIMITER in BINARY mode")
	case o.options.Binary && o.null != nil:
		return pgerror.New(pgerror.SyntaxError, "cannot specify NULL in BINARY mode")
	case len(delimiter) != 1:
		return unsupported("COPY delimiter must be a single one-byte character")
	case strings.ContainsAny(delimiter, "\r\n"):
		return invalid("COPY delimiter cannot be newline or carriage return")
	case strings.ContainsAny(null, "\r\n"):
		return invalid("COPY null representation cannot use newline or carriage return")
	case !o.options.CSV && strings.Contains("\\.abcdefghijklmnopqrstuvwxyz0123456789", delimiter):
		return pgerror.New(pgerror.InvalidParameterValue, "COPY delimiter cannot be \"%s\"", delimiter)
	case o.options.Binary && o.options.Header != NoHeader:
		return unsupported("cannot specify HEADER in BINARY mode")
	case !o.options.CSV && o.quote != nil:
		return unsupported("COPY quote available only in CSV mode")
	case len(quote) != 1:
		return unsupported("COPY quote must be a single one-byte character")
	case o.options.CSV && delimiter == quote:
		return invalid("COPY delimiter and quote must be different")
	case !o.options.CSV && o.escape != nil:
		return unsupported("COPY escape available only in CSV mode")
	case len(escape) != 1:
		return unsupported("COPY escape must be a single one-byte character")
	case !o.options.CSV && forceQuote:
		return unsupported("COPY force quote available only in CSV mode")
	case forceQuote && o.from:
		return unsupported("COPY force quote only available using COPY TO")
	case !o.options.CSV && forceNotNull:
		return unsupported("COPY force not null available only in CSV mode")
	case forceNotNull && !o.from:
		return unsupported("COPY force not null only available using COPY FROM")
	case !o.options.CSV && forceNull:
		return unsupported("COPY force null available only in CSV mode")
	case forceNull && !o.from:
		return unsupported("COPY force null only available using COPY FROM")
	case strings.Contains(null, delimiter):
		return unsupported("COPY delimiter must not appear in the NULL specification")
	case o.options.CSV && strings.Contains(null, quote):
		return unsupported("CSV quote character must not appear in the NULL specification")
	}
	o.options.Delimiter, o.options.Null, o.options.Quote, o.options.Escape = delimiter[0], null, quote[0], escape[0]
	return nil
}

// Resolve returns the options for copying the given columns. It resolves the column lists of FORCE_QUOTE,
// FORCE_NOT_NULL and FORCE_NULL.
func (o *OptionList) Resolve(columns []Column) (Options, error) {
	out := o.options
	for name, into := range map[string]*[]bool{
		"force_quote": &out.ForceQuote, "force_not_null": &out.ForceNotNull, "force_null": &out.ForceNull,
	} {
		option := o.force[name]
		if option == nil {
			continue
		}
		*into = make([]bool, len(columns))
		for i := range *into {
			(*into)[i] = option.All
		}
		for _, column := range option.Columns {
			i := slices.IndexFunc(columns, func(c Column) bool { return c.Name == column.Name })
			if i < 0 {
				return Options{}, pgerror.New(pgerror.InvalidColumnReference, "%s column %q not referenced by COPY", strings.ToUpper(name), column.Name)
			}
			(*into)[i] = true
		}
	}
	return out, nil
}
