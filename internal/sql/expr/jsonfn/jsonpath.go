package jsonfn

import (
	"errors"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/jsonpath"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/regex"
)

// compiledPath is a parsed jsonpath together with its compiled regular expressions.
type compiledPath struct {
	source  string
	path    *jsonpath.Path
	regexes map[*jsonpath.Node]*regex.Regexp
}

// Bytes returns the memory use of the path's regular expressions, for sqlfn.PatternCache.
func (p *compiledPath) Bytes() (n int64) {
	for _, re := range p.regexes {
		n += re.Bytes()
	}
	return n
}

// pathFor returns the compiled jsonpath for source, using the call's cached pattern if it matches.
func pathFor(env *sqlfn.Env, c sqlfn.Call, source string) (*compiledPath, error) {
	if p, ok := c.Patterns().Get(source, "").(*compiledPath); ok {
		return p, nil
	}
	if err := env.Spend(textfn.RegexCompileWork * int64(len(source))); err != nil {
		return nil, err
	}
	p, err := timeslice.Compile(env.Interrupt, source, compilePath)
	if err != nil {
		return nil, err
	}
	c.Patterns().Put(&sqlfn.Pattern{Source: p.source, Compiled: p})
	return p, nil
}

func compilePath(source string) (*compiledPath, error) {
	path, err := jsonpath.Parse(source)
	if err != nil {
		return nil, err
	}
	p := &compiledPath{strings.Clone(source), path, map[*jsonpath.Node]*regex.Regexp{}}
	return p, p.compile(path.Root)
}

func (p *compiledPath) compile(n *jsonpath.Node) error {
	for ; n != nil; n = n.Next {
		if n.Kind == jsonpath.LikeRegex {
			flags, err := jsonpath.RegexFlags(n.Flags)
			if err == nil {
				p.regexes[n], err = regex.Compile(n.Text, flags)
			}
			if err != nil {
				return err
			}
		}
		for _, x := range n.Args {
			if err := p.compile(x); err != nil {
				return err
			}
		}
	}
	return nil
}

// pathEvaluator evaluates a jsonpath against one JSON value.
type pathEvaluator struct {
	*compiledPath
	env     *sqlfn.Env
	vars    datum.JSONValue
	root    datum.JSONValue
	current datum.JSONValue // the value of @
	size    int             // length of the array being subscripted, for the keyword last
	// lenient is true if a missing member or element is not an error. That is the case in lax mode and after the
	// .** accessor.
	lenient bool
}

// pathError is an error caused by applying a path to unsuitable values. Silent mode suppresses these errors.
type pathError struct{ cause *pgerror.Error }

func (e pathError) Error() string { return e.cause.Error() }

func (e pathError) Unwrap() error { return e.cause }

func pathErrorf(code, format string, args ...any) error {
	return pathError{pgerror.New(code, format, args...)}
}

// The SQLSTATEs of jsonpath errors.
const (
	invalidSubscript  = "22033"
	nonNumericItem    = "22036"
	singletonRequired = "22038"
	arrayNotFound     = "22039"
	memberNotFound    = "2203A"
	numberNotFound    = "2203B"
	objectNotFound    = "2203C"
)

// errStopSearch stops the evaluation once enough items have been found.
var errStopSearch = errors.New("found")

// itemCallback receives each item that a path produces. Returning an error stops the evaluation.
type itemCallback func(v datum.JSONValue) error

// pathCall creates an evaluator from the arguments of a jsonpath function: target, path, vars and silent.
func pathCall(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (s *pathEvaluator, silent bool, err error) {
	p, err := pathFor(env, c, a[1].Text())
	if err != nil {
		return nil, false, err
	}
	s = &pathEvaluator{compiledPath: p, env: env, root: viewJSON(env, a[0]), lenient: !p.path.Strict}
	s.current = s.root
	if len(a) > 2 {
		if s.vars = viewJSON(env, a[2]); s.vars.Kind() != datum.JSONObject {
			return nil, false, pgerror.New(pgerror.InvalidParameterValue, "\"vars\" argument is not an object").
				WithDetail("Jsonpath parameters should be encoded as key-value pairs of \"vars\" object.")
		}
	}
	return s, len(a) > 3 && a[3].Bool(), nil
}

// all returns the items that the path produces, up to the given limit. A limit of 0 returns all items.
func (s *pathEvaluator) all(limit int) (list []datum.JSONValue, err error) {
	err = s.items(s.path.Root, s.root, func(v datum.JSONValue) error {
		if list, err = s.add(list, v); err == nil && len(list) == limit {
			return errStopSearch
		}
		return err
	})
	if err == errStopSearch {
		err = nil
	}
	return list, err
}

// add appends v to list, reserving memory if the list has to grow.
func (s *pathEvaluator) add(list []datum.JSONValue, v datum.JSONValue) ([]datum.JSONValue, error) {
	if len(list) == cap(list) {
		if len(list) > sqlfn.MaxElements {
			return list, sqlfn.ErrTooManyElements()
		}
		if err := s.env.ReserveValue(int64(cap(list)) * 3 * 64); err != nil { // includes an allowance for computed values
			return list, err
		}
	}
	return append(list, v), nil
}

// exists reports whether the path produces any item. In strict mode it evaluates the whole path, so that every
// error is detected.
func (s *pathEvaluator) exists() (bool, error) {
	limit := 1
	if s.path.Strict {
		limit = 0
	}
	list, err := s.all(limit)
	return len(list) > 0, err
}

// suppressIfSilent returns nil instead of a pathError if silent is true. The items found before the error remain
// valid.
func suppressIfSilent(err error, silent bool) error {
	if _, ours := err.(pathError); ours && silent {
		return nil
	}
	return err
}

func jsonPathExists(silently bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		s, silent, err := pathCall(env, c, a)
		if err != nil {
			return datum.Datum{}, err
		}
		is, err := s.exists()
		if err != nil {
			return datum.Datum{}, suppressIfSilent(err, silent || silently)
		}
		return datum.NewBool(is), nil
	}
}

func jsonPathMatch(silently bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		s, silent, err := pathCall(env, c, a)
		if err != nil {
			return datum.Datum{}, err
		}
		silent = silent || silently
		list, err := s.all(0)
		if err = suppressIfSilent(err, silent); err != nil {
			return datum.Datum{}, err
		}
		switch {
		case len(list) == 1 && list[0].Kind() == datum.JSONBool:
			return datum.NewBool(list[0].Raw() == "true"), nil
		case len(list) == 1 && list[0].Kind() == datum.JSONNull:
			return datum.Datum{}, nil
		}
		return datum.Datum{}, suppressIfSilent(pathErrorf(singletonRequired, "single boolean result is expected"), silent)
	}
}

// jsonPathList implements jsonb_path_query. It returns the result rows as an array.
func jsonPathList(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	s, silent, err := pathCall(env, c, a)
	if err != nil {
		return datum.Datum{}, err
	}
	list, err := s.all(0)
	if err = suppressIfSilent(err, silent); err != nil {
		return datum.Datum{}, err
	}
	elems, err := env.AllocElements(len(list))
	for _, v := range list {
		elems = append(elems, datum.NewJSONB(v.Raw()))
	}
	return datum.NewArray(datum.JSONB, elems), err
}

func jsonPathArray(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	s, silent, err := pathCall(env, c, a)
	if err != nil {
		return datum.Datum{}, err
	}
	list, err := s.all(0)
	if err = suppressIfSilent(err, silent); err != nil {
		return datum.Datum{}, err
	}
	w := newJSONWriter(env)
	w.open('[')
	for _, v := range list {
		w.element(v.Raw())
	}
	w.close(']')
	return w.result()
}

func jsonPathFirst(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	s, silent, err := pathCall(env, c, a)
	if err != nil {
		return datum.Datum{}, err
	}
	list, err := s.all(0)
	if err = suppressIfSilent(err, silent); err != nil || len(list) == 0 {
		return datum.Datum{}, err
	}
	return datum.NewJSONB(list[0].Raw()), nil
}

// literal returns the JSON value for the JSON text raw.
func (s *pathEvaluator) literal(raw string) datum.JSONValue {
	return viewJSON(s.env, datum.NewJSONB(raw))
}

func (s *pathEvaluator) number(n int) datum.JSONValue { return s.literal(strconv.Itoa(n)) }

// next applies the remainder of the path after n to v, an item that n produced.
func (s *pathEvaluator) next(n *jsonpath.Node, v datum.JSONValue, yield itemCallback) error {
	if n.Next == nil {
		return yield(v)
	}
	return s.items(n.Next, v, yield)
}

// items applies the path that starts at n to v, and calls yield for each resulting item. In lax mode, accessors
// that do not expect an array are applied to its elements.
func (s *pathEvaluator) items(n *jsonpath.Node, v datum.JSONValue, yield itemCallback) error {
	return s.unwrapped(n, v, !s.path.Strict, yield)
}

// operand calls yield for each value of an operand. In lax mode it unwraps arrays into their elements.
func (s *pathEvaluator) operand(n *jsonpath.Node, v datum.JSONValue, yield itemCallback) error {
	return s.items(n, v, func(x datum.JSONValue) error {
		if x.Kind() == datum.JSONArrayKind && !s.path.Strict {
			for e := range x.Elements() {
				if err := yield(e); err != nil {
					return err
				}
			}
			return nil
		}
		return yield(x)
	})
}

// elements applies n to each element of an array. It does not unwrap nested arrays.
func (s *pathEvaluator) elements(n *jsonpath.Node, v datum.JSONValue, yield itemCallback) error {
	for e := range v.Elements() {
		if err := s.unwrapped(n, e, false, yield); err != nil {
			return err
		}
	}
	return nil
}

func (s *pathEvaluator) unwrapped(n *jsonpath.Node, v datum.JSONValue, unwrap bool, yield itemCallback) error {
	if err := s.env.Spend(sqlfn.CallWork); err != nil {
		return err
	}
	kind := v.Kind()
	switch n.Kind {
	case jsonpath.Null, jsonpath.True, jsonpath.False:
		return s.next(n, s.literal(map[jsonpath.NodeKind]string{jsonpath.Null: "null", jsonpath.True: "true", jsonpath.False: "false"}[n.Kind]), yield)
	case jsonpath.String:
		return s.next(n, s.literal(datum.QuoteJSON(n.Text)), yield)
	case jsonpath.Number:
		d, err := datum.ParseText(n.Text, datum.Numeric, nil)
		if err != nil {
			return err
		}
		return s.next(n, s.literal(numericText(d)), yield)
	case jsonpath.Variable:
		x, ok := s.vars.Field(n.Text)
		if !ok || s.vars.Raw() == "" {
			return pgerror.New(pgerror.UndefinedObject, "could not find jsonpath variable \"%s\"", n.Text)
		}
		return s.next(n, x, yield)
	case jsonpath.Root:
		return s.next(n, s.root, yield)
	case jsonpath.Current:
		return s.next(n, s.current, yield)
	case jsonpath.Last:
		return s.next(n, s.number(s.size-1), yield)
	case jsonpath.Member, jsonpath.Members, jsonpath.Filter:
		if kind == datum.JSONArrayKind && unwrap {
			return s.elements(n, v, yield)
		}
		return s.member(n, v, yield)
	case jsonpath.Descend:
		lenient := s.lenient
		s.lenient = true
		defer func() { s.lenient = lenient }()
		return s.descend(n, v, 0, yield)
	case jsonpath.Elements:
		return s.wildcard(n, v, yield)
	case jsonpath.Subscripts:
		return s.subscripts(n, v, yield)
	case jsonpath.Method:
		if kind == datum.JSONArrayKind && unwrap && n.Text != "type" && n.Text != "size" {
			return s.elements(n, v, yield)
		}
		return s.method(n, v, yield)
	case jsonpath.Plus, jsonpath.Minus, jsonpath.Add, jsonpath.Subtract, jsonpath.Multiply, jsonpath.Divide, jsonpath.Modulo:
		return s.arithmetic(n, v, yield)
	}
	is, err := s.predicate(n, v)
	if err != nil {
		return err
	}
	return s.next(n, s.literal([...]string{"false", "true", "null"}[is]), yield)
}

// member evaluates .name, .* and ?().
func (s *pathEvaluator) member(n *jsonpath.Node, v datum.JSONValue, yield itemCallback) error {
	object := v.Kind() == datum.JSONObject
	switch {
	case n.Kind == jsonpath.Filter:
		outer := s.current
		s.current = v
		is, err := s.predicate(n.Args[0], v)
		s.current = outer
		if err != nil || is != isTrue {
			return err
		}
		return s.next(n, v, yield)
	case n.Kind == jsonpath.Members && object:
		for _, f := range v.Fields() {
			if err := s.next(n, f, yield); err != nil {
				return err
			}
		}
		return nil
	case n.Kind == jsonpath.Members && !s.lenient:
		return pathErrorf(objectNotFound, "jsonpath wildcard member accessor can only be applied to an object")
	case n.Kind == jsonpath.Members:
		return nil
	}
	if f, ok := v.Field(n.Text); object && ok {
		return s.next(n, f, yield)
	}
	switch {
	case s.lenient:
		return nil
	case object:
		return pathErrorf(memberNotFound, "JSON object does not contain key \"%s\"", n.Text)
	}
	return pathErrorf(memberNotFound, "jsonpath member accessor can only be applied to an object")
}

// descend evaluates .**, which produces a value and all values nested in it.
func (s *pathEvaluator) descend(n *jsonpath.Node, v datum.JSONValue, level int, yield itemCallback) error {
	if err := s.env.Spend(sqlfn.CallWork); err != nil {
		return err
	}
	kind := v.Kind()
	leaf := kind != datum.JSONObject && kind != datum.JSONArrayKind
	if level >= n.First && (level <= n.Last) || n.First == jsonpath.Unbounded && leaf {
		if err := s.next(n, v, yield); err != nil {
			return err
		}
	}
	if leaf || level >= n.Last {
		return nil
	}
	if kind == datum.JSONObject {
		for _, f := range v.Fields() {
			if err := s.descend(n, f, level+1, yield); err != nil {
				return err
			}
		}
		return nil
	}
	for e := range v.Elements() {
		if err := s.descend(n, e, level+1, yield); err != nil {
			return err
		}
	}
	return nil
}

// wildcard evaluates [*].
func (s *pathEvaluator) wildcard(n *jsonpath.Node, v datum.JSONValue, yield itemCallback) error {
	switch {
	case v.Kind() == datum.JSONArrayKind:
		for e := range v.Elements() {
			if err := s.next(n, e, yield); err != nil {
				return err
			}
		}
		return nil
	case !s.path.Strict:
		return s.next(n, v, yield)
	case s.lenient:
		return nil
	}
	return pathErrorf(arrayNotFound, "jsonpath wildcard array accessor can only be applied to an array")
}

// subscripts evaluates an array accessor such as [1, 3 to last]. In lax mode, a value that is not an array is
// treated as a one-element array.
func (s *pathEvaluator) subscripts(n *jsonpath.Node, v datum.JSONValue, yield itemCallback) error {
	list := []datum.JSONValue{v}
	if v.Kind() == datum.JSONArrayKind {
		list = list[:0]
		for e := range v.Elements() {
			var err error
			if list, err = s.add(list, e); err != nil {
				return err
			}
		}
	} else if s.path.Strict {
		if s.lenient {
			return nil
		}
		return pathErrorf(arrayNotFound, "jsonpath array accessor can only be applied to an array")
	}
	outer := s.size
	defer func() { s.size = outer }()
	for i := 0; i < len(n.Args); i += 2 {
		s.size = len(list)
		from, err := s.index(n.Args[i], v)
		to := from
		if err == nil && n.Args[i+1] != nil {
			to, err = s.index(n.Args[i+1], v)
		}
		if err != nil {
			return err
		}
		if !s.lenient && (from < 0 || from > to || to >= len(list)) {
			return pathErrorf(invalidSubscript, "jsonpath array subscript is out of bounds")
		}
		for k := max(from, 0); k <= min(to, len(list)-1); k++ {
			s.size = outer
			if err := s.next(n, list[k], yield); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *pathEvaluator) index(n *jsonpath.Node, v datum.JSONValue) (int, error) {
	x, err := s.single(n, v, "jsonpath array subscript is not a single numeric value", invalidSubscript, false)
	if err == nil {
		x, err = mathfn.NumericTrunc0(x)
	}
	if err != nil {
		return 0, err
	}
	i, err := strconv.ParseInt(numericText(x), 10, 32)
	if err != nil {
		return 0, pathErrorf(invalidSubscript, "jsonpath array subscript is out of integer range")
	}
	return int(i), nil
}
