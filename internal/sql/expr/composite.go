package expr

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func isJSON(t datum.Type) bool { return t.Is(datum.JSON) || t.Is(datum.JSONB) }

// CoerceFields converts the fields of a record to the field types of the composite type to.
func CoerceFields(fields []Expr, to datum.Type, types []datum.Type, ctx CoercionContext) ([]Expr, error) {
	cannotCast := func(detail string, args ...any) ([]Expr, error) {
		return nil, pgerror.New(pgerror.CannotCoerce, "cannot cast type record to %s", to).WithDetail(detail, args...)
	}
	out := make([]Expr, len(types))
	for i, t := range types {
		if i == len(fields) {
			return cannotCast("Input has too few columns.")
		}
		if !CanCoerce(fields[i].Type(), t, ctx) {
			return cannotCast("Cannot cast type %s to %s in column %d.", base(fields[i].Type()), base(t), i+1)
		}
		var err error
		if out[i], err = Coerce(fields[i], t, ctx); err != nil {
			return nil, err
		}
	}
	if len(fields) > len(types) {
		return cannotCast("Input has too many columns.")
	}
	return out, nil
}

// toComposite converts a record or a JSON value to a composite type at execution time.
func toComposite(env *Env, v datum.Datum, from, to datum.Type, explicit bool) (datum.Datum, error) {
	c, err := env.Format.Composite(to)
	if err != nil {
		return datum.Datum{}, err
	}
	var fields []Expr
	if isJSON(from) {
		if text, err := jsonString(env, v, from); err != nil {
			return datum.Datum{}, err
		} else if !text.IsNull() {
			return env.Parse(text.Text(), to)
		}
		fields, err = fieldsOfJSON(NewConst(v, from), c)
	} else {
		fields, err = fieldsOfRecord(v, to, c, explicit)
	}
	if err == nil {
		err = env.Spend(16 * sqlfn.CallWork * int64(len(fields)))
	}
	if err != nil {
		return datum.Datum{}, err
	}
	values, err := env.AppendValues(make([]datum.Datum, 0, len(fields)), fields)
	if err != nil {
		return datum.Datum{}, err
	}
	return c.New(values)
}

// fieldsOfRecord returns expressions for the fields of v as a value of the composite type to. A text field is parsed,
// because it may have been an untyped literal when the record was built.
func fieldsOfRecord(v datum.Datum, to datum.Type, c *datum.Composite, explicit bool) ([]Expr, error) {
	row, values := v.Record()
	fields := make([]Expr, len(values))
	for i := range values {
		fields[i] = NewConst(values[i], row.Types[i])
		if values[i].IsNull() {
			fields[i] = NewNull()
		}
	}
	if explicit {
		return CoerceFields(fields, to, c.Types, Explicit)
	}
	return CoerceFields(fields, to, c.Types, Input)
}

// jsonString returns the text of a JSON string, and NULL for any other JSON value.
func jsonString(env *Env, v datum.Datum, t datum.Type) (datum.Datum, error) {
	if !strings.HasPrefix(strings.TrimLeft(v.Text(), " \t\n\r"), `"`) {
		return datum.Null, nil
	}
	x, err := NewOperator("#>>", NewConst(v, t), NewConst(datum.NewArray(datum.Text, nil), datum.TextArray))
	if err != nil {
		return datum.Null, err
	}
	return x.Eval(env)
}

func fieldsOfJSON(v Expr, c *datum.Composite) ([]Expr, error) {
	object, err := NewFunction("json_record", v)
	if err != nil {
		return nil, err
	}
	fields := make([]Expr, len(c.Types))
	for i, t := range c.Types {
		if fields[i], err = NewJSONField(object, c.Names[i], t); err != nil {
			return nil, err
		}
	}
	return fields, nil
}

// NewJSONField extracts a field from a JSON object and converts it to type t, as json_populate_record does.
func NewJSONField(object Expr, name string, t datum.Type) (x Expr, err error) {
	key, elem := NewConst(datum.NewText(name), datum.Text), elementType(t)
	switch nested := isJSON(elem) || elem.IsComposite(); {
	case t.IsArray() && nested:
		x, err = NewFunction("json_array_of_values", object, key)
	case t.IsArray():
		x, err = NewFunction("json_array_of_texts", object, key)
	case nested:
		x, err = NewFunction("json_field", object, key)
	default:
		x, err = NewOperator("->>", object, key)
	}
	if err != nil {
		return nil, err
	}
	return Coerce(x, t, Input)
}
