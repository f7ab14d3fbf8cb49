package arrayfn

import (
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// oneDim returns the elements of an array, or nil for NULL. It fails if the array has more than one dimension.
func oneDim(d datum.Datum) ([]datum.Datum, error) {
	a := d.Array()
	if a == nil {
		return nil, nil
	}
	if len(a.Dims) > 1 {
		return nil, pgerror.New(pgerror.DataException, "argument must be empty or one-dimensional array")
	}
	return a.Elems, nil
}

// lowerBound returns the index of an array's first element.
func lowerBound(d datum.Datum) int32 {
	if a := d.Array(); a != nil && len(a.Dims) > 0 {
		return a.Dims[0].Lower
	}
	return 1
}

// arrayWithLowerBound builds a one-dimensional array of type t whose first index is lower.
func arrayWithLowerBound(t datum.Type, lower int32, elems []datum.Datum) (datum.Datum, error) {
	if len(elems) > sqlfn.MaxElements {
		return datum.Datum{}, sqlfn.ErrTooManyElements()
	}
	elem, _ := t.Elem()
	if lower == 1 || len(elems) == 0 {
		return datum.NewArray(elem, elems), nil
	}
	return datum.NewArrayDims(elem, []datum.Dim{{Len: int32(len(elems)), Lower: lower}}, elems), nil
}

// copyElements is like the built-in copy, but charges its work to e as it goes. If e.Spend fails, for example
// because the statement was canceled, the copy is incomplete. copyElements does not return that error, but the
// caller's next call of e.Spend does.
func copyElements(e *sqlfn.Env, dst, src []datum.Datum) int {
	const piece = 4096
	n := min(len(dst), len(src))
	for at := 0; at < n && (at == 0 || e.Spend(4*piece) == nil); at += piece {
		copy(dst[at:], src[at:min(n, at+piece)])
	}
	return n
}

// appendElements appends more to list using copyElements. list must have enough capacity.
func appendElements(e *sqlfn.Env, list, more []datum.Datum) []datum.Datum {
	return list[:len(list)+copyElements(e, list[len(list):cap(list)], more)]
}

func arrayAppend(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	list, err := oneDim(a[0])
	if err != nil {
		return datum.Datum{}, err
	}
	out, err := env.AllocElements(len(list) + 1)
	if err != nil {
		return datum.Datum{}, err
	}
	return arrayWithLowerBound(c.Type(), lowerBound(a[0]), append(appendElements(env, out, list), a[1]))
}

func arrayPrepend(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	list, err := oneDim(a[1])
	if err != nil {
		return datum.Datum{}, err
	}
	out, err := env.AllocElements(len(list) + 1)
	if err != nil {
		return datum.Datum{}, err
	}
	return arrayWithLowerBound(c.Type(), lowerBound(a[1]), appendElements(env, append(out, a[0]), list))
}

func arrayLength(a, b datum.Datum) (datum.Datum, error) {
	if dims, n := a.Array().Dims, b.Int(); n >= 1 && n <= int64(len(dims)) {
		return datum.NewInt(int64(dims[n-1].Len)), nil
	}
	return datum.Datum{}, nil
}

func arrayLower(a, b datum.Datum) (datum.Datum, error) {
	if dims, n := a.Array().Dims, b.Int(); n >= 1 && n <= int64(len(dims)) {
		return datum.NewInt(int64(dims[n-1].Lower)), nil
	}
	return datum.Datum{}, nil
}

func arrayUpper(a, b datum.Datum) (datum.Datum, error) {
	if dims, n := a.Array().Dims, b.Int(); n >= 1 && n <= int64(len(dims)) {
		return datum.NewInt(int64(dims[n-1].Lower) + int64(dims[n-1].Len) - 1), nil
	}
	return datum.Datum{}, nil
}

func arrayDims(a datum.Datum) (datum.Datum, error) {
	if len(a.Array().Dims) == 0 {
		return datum.Datum{}, nil
	}
	var b strings.Builder
	for _, d := range a.Array().Dims {
		b.WriteString("[" + strconv.Itoa(int(d.Lower)) + ":" + strconv.Itoa(int(d.Lower+d.Len-1)) + "]")
	}
	return sqlfn.CheckedText(b.String())
}

func arrayNDims(a datum.Datum) (datum.Datum, error) {
	if n := len(a.Array().Dims); n > 0 {
		return datum.NewInt(int64(n)), nil
	}
	return datum.Datum{}, nil
}

func cardinality(a datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(len(a.Array().Elems))), nil
}

func arrayPosition(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, nil
	}
	if len(a[0].Array().Dims) > 1 {
		return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "searching for elements in multidimensional arrays is not supported")
	}
	lower, from := int64(lowerBound(a[0])), int64(0)
	if len(a) > 2 {
		if a[2].IsNull() {
			return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "initial position must not be null")
		}
		from = max(a[2].Int()-lower, 0)
	}
	for i, x := range a[0].Array().Elems {
		if env.Spend(sqlfn.ElementWork) != nil {
			break
		}
		if int64(i) >= from && env.Equal(x, a[1]) {
			return datum.NewInt(int64(i) + lower), nil
		}
	}
	return datum.Datum{}, nil
}

// widthBucketArray implements width_bucket(value, thresholds). It returns the number of thresholds that are less
// than or equal to the value. The thresholds must be sorted.
func widthBucketArray(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	list := a[1].Array()
	if len(list.Dims) > 1 {
		return datum.Datum{}, pgerror.New(pgerror.ArraySubscriptError, "thresholds must be one-dimensional array")
	}
	for _, x := range list.Elems {
		if err := env.Spend(sqlfn.ElementWork); err != nil {
			return datum.Datum{}, err
		}
		if x.IsNull() {
			return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "thresholds array must not contain NULLs")
		}
	}
	return datum.NewInt(int64(sort.Search(len(list.Elems), func(i int) bool { return env.Compare(a[0], list.Elems[i]) < 0 }))), nil
}

func arrayPositions(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, nil
	}
	if len(a[0].Array().Dims) > 1 {
		return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "searching for elements in multidimensional arrays is not supported")
	}
	list, err := env.AllocElements(len(a[0].Array().Elems))
	if err != nil {
		return datum.Datum{}, err
	}
	for i, x := range a[0].Array().Elems {
		if env.Spend(sqlfn.ElementWork) != nil {
			break
		}
		if env.Equal(x, a[1]) {
			list = append(list, datum.NewInt(int64(i)+int64(lowerBound(a[0]))))
		}
	}
	return datum.NewArray(datum.Int4, list), nil
}

func arrayRemove(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return a[0], nil
	}
	if len(a[0].Array().Dims) > 1 {
		return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "removing elements from multidimensional arrays is not supported")
	}
	list, err := env.AllocElements(len(a[0].Array().Elems))
	if err != nil {
		return datum.Datum{}, err
	}
	for _, x := range a[0].Array().Elems {
		if env.Spend(sqlfn.ElementWork) != nil {
			break
		}
		if !env.Equal(x, a[1]) {
			list = append(list, x)
		}
	}
	return arrayWithLowerBound(c.Type(), lowerBound(a[0]), list)
}

func arrayReplace(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return a[0], nil
	}
	list, err := env.AllocElements(len(a[0].Array().Elems))
	if err != nil {
		return datum.Datum{}, err
	}
	list = appendElements(env, list, a[0].Array().Elems)
	for i, x := range list {
		if env.Spend(sqlfn.ElementWork) != nil {
			break
		}
		if env.Equal(x, a[1]) {
			list[i] = a[2]
		}
	}
	elem, _ := c.Type().Elem()
	return datum.NewArrayDims(elem, a[0].Array().Dims, list), nil
}

func arrayToString(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() || a[1].IsNull() {
		return datum.Datum{}, nil
	}
	elem, _ := c.ArgType(0).Elem()
	w := sqlfn.TextBuilder{Env: env}
	some := false
	for _, x := range a[0].Array().Elems {
		missing := len(a) < 3 || a[2].IsNull()
		if x.IsNull() && missing {
			continue
		}
		if some {
			w.Write(a[1].Text())
		}
		some = true
		if x.IsNull() {
			w.Write(a[2].Text())
		} else {
			w.ConcatValue(x, elem)
		}
		if w.Spend(sqlfn.CallWork); w.Err != nil {
			break
		}
	}
	return w.Text()
}

func stringToArray(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, nil
	}
	s, sep := a[0].Text(), a[1].Text()
	parts := 1
	switch {
	case s == "":
		parts = 0
	case a[1].IsNull():
		parts = int(env.RuneCount(s))
	case sep != "":
		parts = env.Count(s, sep) + 1
	}
	list, err := env.AllocElements(parts)
	if err != nil {
		return datum.Datum{}, err
	}
	for len(list) < parts && env.Spend(sqlfn.FindWork) == nil {
		n, skip := len(s), 0
		if a[1].IsNull() {
			n = len(sqlfn.CutRunes(s, 1))
		} else if i := env.Find(s, sep); sep != "" && i >= 0 {
			n, skip = i, len(sep)
		}
		part := datum.NewText(s[:n])
		if len(a) > 2 && !a[2].IsNull() && s[:n] == a[2].Text() {
			part = datum.Datum{}
		}
		list, s = append(list, part), s[n+skip:]
	}
	return datum.NewArray(datum.Text, list), nil
}

// arrayContains implements @>, which is true if every element of b is an element of a. NULL elements never match.
func arrayContains(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	elems := b.Array().Elems
	has, err := membershipTest(env, a.Array().Elems, len(elems))
	return datum.NewBool(!slices.ContainsFunc(elems, func(x datum.Datum) bool { return !has(x) })), err
}

func arrayContained(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	return arrayContains(env, b, a)
}

func arrayOverlap(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	elems := b.Array().Elems
	has, err := membershipTest(env, a.Array().Elems, len(elems))
	return datum.NewBool(slices.ContainsFunc(elems, func(x datum.Datum) bool {
		return env.Spend(1) != nil || has(x)
	})), err
}

// membershipTest returns a function that reports whether list contains a value. NULL never matches. calls is the
// expected number of lookups. If both the list and the number of lookups are large, the function searches a sorted
// copy of the list.
func membershipTest(e *sqlfn.Env, list []datum.Datum, calls int) (func(datum.Datum) bool, error) {
	if len(list) < 16 || calls < 16 {
		return func(x datum.Datum) bool {
			for _, y := range list {
				if x.IsNull() || e.Spend(sqlfn.ElementWork) != nil {
					break
				}
				if e.Equal(x, y) {
					return true
				}
			}
			return false
		}, nil
	}
	sorted, err := e.AllocElements(len(list))
	if err == nil {
		err = e.ReserveValue(int64(len(list)) * datum.SlotBytes) // temporary memory for sorting
	}
	if err == nil {
		sorted = appendElements(e, sorted, list)
		err = datum.Sort(e, sorted, e.Compare)
	}
	return func(x datum.Datum) bool {
		if x.IsNull() || e.Spend(sqlfn.CallWork) != nil {
			return false
		}
		_, found := slices.BinarySearchFunc(sorted, x, e.Compare)
		return found
	}, err
}

// optionPart returns the function that computes one output column of pg_options_to_table from an array of name=value
// strings. That is the column of values if the argument is true, and the column of names otherwise.
func optionPart(value bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		list, err := env.AllocElements(len(a[0].Array().Elems))
		if err != nil {
			return datum.Datum{}, err
		}
		for _, x := range a[0].Array().Elems {
			if env.Spend(sqlfn.ElementWork+sqlfn.Weight(&x)) != nil {
				break
			}
			name, text, given := strings.Cut(x.Text(), "=")
			switch {
			case !value:
				list = append(list, datum.NewText(name))
			case given:
				list = append(list, datum.NewText(text))
			default:
				list = append(list, datum.Null)
			}
		}
		return arrayWithLowerBound(c.Type(), 1, list)
	}
}
