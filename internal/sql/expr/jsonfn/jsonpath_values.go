package jsonfn

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/jsonpath"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// single evaluates an operand that must produce exactly one number.
func (s *pathEvaluator) single(n *jsonpath.Node, v datum.JSONValue, wrong string, code string, unwrap bool) (datum.Datum, error) {
	evaluate := s.items
	if unwrap {
		evaluate = s.operand
	}
	var list []datum.JSONValue
	err := evaluate(n, v, func(x datum.JSONValue) error {
		if list = append(list, x); len(list) > 1 {
			return errStopSearch
		}
		return nil
	})
	switch {
	case err != nil && err != errStopSearch:
		return datum.Datum{}, err
	case len(list) != 1 || list[0].Kind() != datum.JSONNumber:
		return datum.Datum{}, pathErrorf(code, "%s", wrong)
	}
	return numberOf(list[0])
}

func numberOf(v datum.JSONValue) (datum.Datum, error) {
	return datum.ParseText(v.Raw(), datum.Numeric, nil)
}

func numericText(d datum.Datum) string { return string(datum.AppendText(nil, d, datum.Numeric, nil)) }

// numericResult converts the result of a numeric function to a JSON value. It turns a SQL error into a pathError.
func (s *pathEvaluator) numericResult(d datum.Datum, err error) (datum.JSONValue, error) {
	if e := pgerror.As(err); e != nil {
		return datum.JSONValue{}, pathError{e}
	}
	return s.literal(numericText(d)), err
}

var pathOperators = map[jsonpath.NodeKind]sqlfn.Fn2{jsonpath.Add: mathfn.NumericAdd, jsonpath.Subtract: mathfn.NumericSub, jsonpath.Multiply: mathfn.NumericMul,
	jsonpath.Divide: mathfn.NumericDiv, jsonpath.Modulo: mathfn.NumericMod}

func (s *pathEvaluator) arithmetic(n *jsonpath.Node, v datum.JSONValue, yield itemCallback) error {
	op := n.Kind.Operator()
	if len(n.Args) == 1 {
		return s.operand(n.Args[0], v, func(x datum.JSONValue) error {
			if x.Kind() != datum.JSONNumber {
				return pathErrorf(numberNotFound, "operand of unary jsonpath operator %s is not a numeric value", op)
			}
			if n.Kind == jsonpath.Minus {
				d, err := numberOf(x)
				if err != nil {
					return err
				}
				if x, err = s.numericResult(mathfn.NumericNeg(d)); err != nil {
					return err
				}
			}
			return s.next(n, x, yield)
		})
	}
	var args [2]datum.Datum
	size := int64(0)
	for i, side := range []string{"left", "right"} {
		d, err := s.single(n.Args[i], v, side+" operand of jsonpath operator "+op+" is not a single numeric value", singletonRequired, true)
		if err != nil {
			return err
		}
		args[i] = d
		size += sqlfn.Weight(&d)
	}
	if err := s.env.Spend(size); err != nil {
		return err
	}
	x, err := s.numericResult(pathOperators[n.Kind](args[0], args[1]))
	if err != nil {
		return err
	}
	return s.next(n, x, yield)
}

// method evaluates an item method such as .type().
func (s *pathEvaluator) method(n *jsonpath.Node, v datum.JSONValue, yield itemCallback) error {
	kind := v.Kind()
	only := func(code string, what string) error {
		return pathErrorf(code, "jsonpath item method .%s() can only be applied to %s", n.Text, what)
	}
	switch n.Text {
	case "type":
		return s.next(n, s.literal(datum.QuoteJSON(kind.String())), yield)
	case "size":
		size := 1
		switch {
		case kind == datum.JSONArrayKind:
			size = v.Len()
		case s.path.Strict && !s.lenient:
			return only(arrayNotFound, "an array")
		}
		return s.next(n, s.number(size), yield)
	case "keyvalue":
		if kind != datum.JSONObject {
			return only(objectNotFound, "an object")
		}
		id := max(strings.Index(s.root.Raw(), v.Raw()), 0)
		for k, f := range v.Fields() {
			pair := `{"id": ` + strconv.Itoa(id) + `, "key": ` + datum.QuoteJSON(k) + `, "value": ` + f.Raw() + "}"
			if err := s.env.ReserveValue(int64(len(pair))); err != nil {
				return err
			}
			if err := s.next(n, s.literal(pair), yield); err != nil {
				return err
			}
		}
		return nil
	case "datetime":
		return pgerror.NotSupported("jsonpath item method .datetime()")
	case "double":
		return s.double(n, v, yield)
	}
	if kind != datum.JSONNumber {
		return only(nonNumericItem, "a numeric value")
	}
	d, err := numberOf(v)
	if err != nil {
		return err
	}
	x, err := s.numericResult(map[string]sqlfn.Fn1{"abs": mathfn.NumericAbs, "floor": mathfn.NumericFloor, "ceiling": mathfn.NumericCeil}[n.Text](d))
	if err != nil {
		return err
	}
	return s.next(n, x, yield)
}

func (s *pathEvaluator) double(n *jsonpath.Node, v datum.JSONValue, yield itemCallback) error {
	text, what := v.Raw(), "numeric"
	switch v.Kind() {
	case datum.JSONString:
		t, _, err := v.Text()
		if err != nil {
			return err
		}
		text, what = t, "string"
	case datum.JSONNumber:
	default:
		return pathErrorf(nonNumericItem, "jsonpath item method .double() can only be applied to a string or numeric value")
	}
	d, err := datum.ParseText(text, datum.Float8, nil)
	if err != nil || d.Float() != d.Float() || d.Float()-d.Float() != 0 {
		return pathErrorf(nonNumericItem, "%s argument of jsonpath item method .double() is not a valid representation of a double precision number", what)
	}
	if what == "string" {
		number, err := datum.ParseText(string(datum.AppendText(nil, d, datum.Float8, nil)), datum.Numeric, nil)
		if err != nil {
			return err
		}
		v = s.literal(numericText(number))
	}
	return s.next(n, v, yield)
}

// predicateResult is the three-valued result of a jsonpath predicate.
type predicateResult uint8

const (
	isFalse predicateResult = iota
	isTrue
	isUnknown
)

func truthOf(is bool) predicateResult {
	if is {
		return isTrue
	}
	return isFalse
}

// predicate evaluates a condition. A pathError makes the result unknown.
func (s *pathEvaluator) predicate(n *jsonpath.Node, v datum.JSONValue) (predicateResult, error) {
	switch n.Kind {
	case jsonpath.And, jsonpath.Or:
		decides := truthOf(n.Kind == jsonpath.Or)
		left, err := s.predicate(n.Args[0], v)
		if err != nil || left == decides {
			return left, err
		}
		right, err := s.predicate(n.Args[1], v)
		if err != nil || right == decides || left != isUnknown {
			return right, err
		}
		return isUnknown, nil
	case jsonpath.Not:
		is, err := s.predicate(n.Args[0], v)
		if is != isUnknown {
			is = isTrue - is
		}
		return is, err
	case jsonpath.IsUnknown:
		is, err := s.predicate(n.Args[0], v)
		return truthOf(is == isUnknown), err
	case jsonpath.Exists:
		any := false
		err := s.items(n.Args[0], v, func(datum.JSONValue) error {
			if any = true; !s.path.Strict {
				return errStopSearch
			}
			return nil
		})
		return s.unknownOnPathError(truthOf(any), err)
	}
	return s.compareOperands(n, v)
}

// unknownOnPathError converts a pathError to the result isUnknown with a nil error. In all other cases it returns
// the given result and error, except that errStopSearch becomes nil.
func (s *pathEvaluator) unknownOnPathError(is predicateResult, err error) (predicateResult, error) {
	if _, ours := err.(pathError); ours {
		return isUnknown, nil
	}
	if err == errStopSearch {
		err = nil
	}
	return is, err
}

// compareOperands applies a predicate to each pair of values of its two operands.
func (s *pathEvaluator) compareOperands(n *jsonpath.Node, v datum.JSONValue) (predicateResult, error) {
	var right []datum.JSONValue
	if len(n.Args) > 1 {
		err := s.operand(n.Args[1], v, func(x datum.JSONValue) (err error) {
			right, err = s.add(right, x)
			return err
		})
		if is, err := s.unknownOnPathError(isTrue, err); err != nil || is == isUnknown {
			return is, err
		}
	} else {
		right = []datum.JSONValue{{}}
	}
	any, unknown := false, false
	err := s.operand(n.Args[0], v, func(x datum.JSONValue) error {
		for _, y := range right {
			is, err := s.comparePair(n, x, y)
			if err != nil {
				return err
			}
			any, unknown = any || is == isTrue, unknown || is == isUnknown
			if !s.path.Strict && is == isTrue || s.path.Strict && is == isUnknown {
				return errStopSearch
			}
		}
		return nil
	})
	is := truthOf(any)
	if unknown && (s.path.Strict || !any) {
		is = isUnknown
	}
	return s.unknownOnPathError(is, err)
}

// comparePair applies a predicate to one pair of values.
func (s *pathEvaluator) comparePair(n *jsonpath.Node, x, y datum.JSONValue) (predicateResult, error) {
	if err := s.env.Spend(sqlfn.CallWork + int64(min(len(x.Raw()), len(y.Raw())))); err != nil {
		return isUnknown, err
	}
	a, b := x.Kind(), y.Kind()
	switch {
	case n.Kind == jsonpath.LikeRegex || n.Kind == jsonpath.StartsWith:
		if a != datum.JSONString || n.Kind == jsonpath.StartsWith && b != datum.JSONString {
			return isUnknown, nil
		}
		text, _, err := x.Text()
		if err != nil {
			return isUnknown, err
		}
		if n.Kind == jsonpath.LikeRegex {
			is, err := s.regexes[n].Matches(textfn.RegexMeter{Env: s.env}, text)
			return truthOf(is), err
		}
		prefix, _, err := y.Text()
		return truthOf(strings.HasPrefix(text, prefix)), err
	case a != b && (a == datum.JSONNull || b == datum.JSONNull):
		return truthOf(n.Kind == jsonpath.NotEqual), nil
	case a != b || a == datum.JSONArrayKind || a == datum.JSONObject:
		return isUnknown, nil
	}
	order := 0
	switch a {
	case datum.JSONBool:
		order = len(y.Raw()) - len(x.Raw()) // "false" is longer than "true" and sorts first
	case datum.JSONString:
		p, _, err := x.Text()
		if err != nil {
			return isUnknown, err
		}
		q, _, err := y.Text()
		if err != nil {
			return isUnknown, err
		}
		order = strings.Compare(p, q)
	case datum.JSONNumber:
		p, err := numberOf(x)
		if err != nil {
			return isUnknown, err
		}
		q, err := numberOf(y)
		if err != nil {
			return isUnknown, err
		}
		order = datum.Compare(p, q)
	}
	return truthOf(map[jsonpath.NodeKind]bool{jsonpath.Equal: order == 0, jsonpath.NotEqual: order != 0, jsonpath.Less: order < 0,
		jsonpath.Greater: order > 0, jsonpath.LessEqual: order <= 0, jsonpath.GreaterEqual: order >= 0}[n.Kind]), nil
}
