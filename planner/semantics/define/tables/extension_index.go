package tables

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/extension"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// hasOperatorClass reports whether an index may name an operator class. Release 0.1.0 accepts the classes of its extensions
// even if they are not installed, so that stays allowed.
func hasOperatorClass(b *core.Binder, name string) bool {
	if x := bundled.Named(bundled.OfClass(name)); x != nil && x.OwnsClasses {
		return b.Config.Catalog.Extension(x.Name) != nil
	}
	return pgcatalog.IsOperatorClass(name)
}

// checkExtensionIndex validates an index whose access method belongs to an extension. It returns catalog.Index.Options.
func checkExtensionIndex(m *bundled.Method, keys []catalog.IndexKey, options []ast.Option) (stored []string, err error) {
	if len(keys) > 1 {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "access method %q does not support multicolumn indexes", m.Name)
	}
	k := &keys[0]
	switch i := bundled.ClassOf(m.Name, k.Operators, k.Type); {
	case i < 0 && k.Operators == "":
		return nil, noDefaultClassError(k.Type, m.Name)
	case i < 0:
		return nil, pgerror.New(pgerror.UndefinedObject, "operator class %q does not exist for access method %q", k.Operators, m.Name)
	case !bundled.Classes()[i].Type.Is(k.Type):
		return nil, pgerror.New(pgerror.DatatypeMismatch, "operator class %q does not accept data type %s", k.Operators, k.Type.WithMod(-1))
	}
	values := map[string]int{}
	for _, o := range options {
		if _, repeated := values[o.Name]; repeated {
			return nil, pgerror.New(pgerror.InvalidParameterValue, "parameter %q specified more than once", o.Name)
		}
		if values[o.Name], err = indexOptionValue(m.Options, o); err != nil {
			return nil, err
		}
		stored = append(stored, o.Name+"="+strconv.Itoa(values[o.Name]))
	}
	for _, o := range m.Options {
		if _, given := values[o.Name]; !given {
			values[o.Name] = o.Default
		}
	}
	return stored, m.Check(k.Type, values)
}

func indexOptionValue(known []extension.Option, o ast.Option) (int, error) {
	i := slices.IndexFunc(known, func(k extension.Option) bool { return k.Name == o.Name })
	if i < 0 {
		return 0, pgerror.New(pgerror.InvalidParameterValue, "unrecognized parameter %q", o.Name)
	}
	text := "true"
	if l, ok := o.Value.(*ast.Literal); ok {
		text = l.Text
	}
	n, err := strconv.Atoi(text)
	switch {
	case err != nil:
		return 0, pgerror.New(pgerror.InvalidParameterValue, "invalid value for integer option %q: %s", o.Name, text)
	case n < known[i].Min || n > known[i].Max:
		return 0, pgerror.New(pgerror.InvalidParameterValue, "value %s out of bounds for option %q", text, o.Name).
			WithDetail("Valid values are between \"%d\" and \"%d\".", known[i].Min, known[i].Max)
	}
	return n, nil
}
