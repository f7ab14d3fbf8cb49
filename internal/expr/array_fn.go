package expr

import (
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/timeslice"
)

// oneDim returns the elements of an array, or nil for NULL. It fails if the array has more than one dimension.
func oneDim(d datum.Datum) ([]datum.Datum, error) {
	a := d.Array()
	if a == nil {
		return nil, nil
	}
	if len(a.Dims) > 1 {
		return nil, pgerror.New("22000", "argument must be empty or one-dimensional array")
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

// maxElements is the maximum number of elements in an array that a function builds.
const maxElements = datum.MaxElements

// elementWork is the work charged for comparing one element, in addition to its size.
const elementWork = 8

func arrayTooLarge() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "array size exceeds the maximum allowed (%d)", MaxValueBytes)
}

// checkArray fails if the total size of an array's elements is too large. Elements that share memory are each
// counted in full, because values derived from the array do not share it.
func (e *Env) checkArray(v *datum.Datum) error {
	elems := v.Array().Elems
	size := 0
	for i := range elems {
		size += len(elems[i].Text()) + len(elems[i].ByteString())
		if elems[i].Kind() == datum.KindRecord {
			size += int(elems[i].MemoryBytes())
		}
		if size > MaxValueBytes {
			return arrayTooLarge()
		}
		if err := e.interruptedAt(i); err != nil {
			return err
		}
	}
	if err := v.CacheSize((*interruptMeter)(e)); err != nil {
		return err
	}
	return e.Spend(int64(len(elems)) * 4)
}

func tooManyElements() error { return datum.CheckElements(maxElements + 1) }

// arrayWithLowerBound builds a one-dimensional array of type t whose first index is lower.
func arrayWithLowerBound(t datum.Type, lower int32, elems []datum.Datum) (datum.Datum, error) {
	if len(elems) > maxElements {
		return datum.Datum{}, tooManyElements()
	}
	elem, _ := t.Elem()
	if lower == 1 || len(elems) == 0 {
		return datum.NewArray(elem, elems), nil
	}
	return datum.NewArrayDims(elem, []datum.Dim{{Len: int32(len(elems)), Lower: lower}}, elems), nil
}

// allocElements returns an empty slice with capacity for n elements. It reserves the memory and charges the work.
func (e *Env) allocElements(n int) ([]datum.Datum, error) {
	if n > maxElements {
		return nil, tooManyElements()
	}
	if err := e.reserve(int64(n) * datum.SlotBytes); err != nil {
		return nil, err
	}
	list, err := timeslice.Grow(e.Interrupt, []datum.Datum{}, n)
	if err != nil {
		return nil, err
	}
	return list, e.Spend(int64(n) * 8)
}

// copyElements is like the built-in copy, but works in pieces. It stops early if evaluation must end, and the next
// call of Spend returns the error.
func (e *Env) copyElements(dst, src []datum.Datum) int {
	const piece = 4096
	n := min(len(dst), len(src))
	for at := 0; at < n && (at == 0 || e.Spend(4*piece) == nil); at += piece {
		copy(dst[at:], src[at:min(n, at+piece)])
	}
	return n
}

// appendElements appends more to list using copyElements. list must have enough capacity.
func (e *Env) appendElements(list, more []datum.Datum) []datum.Datum {
	return list[:len(list)+e.copyElements(list[len(list):cap(list)], more)]
}

func arrayAppend(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	list, err := oneDim(a[0])
	if err != nil {
		return datum.Datum{}, err
	}
	out, err := env.allocElements(len(list) + 1)
	if err != nil {
		return datum.Datum{}, err
	}
	return arrayWithLowerBound(c.Typ, lowerBound(a[0]), append(env.appendElements(out, list), a[1]))
}

func arrayPrepend(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	list, err := oneDim(a[1])
	if err != nil {
		return datum.Datum{}, err
	}
	out, err := env.allocElements(len(list) + 1)
	if err != nil {
		return datum.Datum{}, err
	}
	return arrayWithLowerBound(c.Typ, lowerBound(a[1]), env.appendElements(append(out, a[0]), list))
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
	return text(b.String())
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

func arrayPosition(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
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
		if env.Spend(elementWork) != nil {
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
func widthBucketArray(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	list := a[1].Array()
	if len(list.Dims) > 1 {
		return datum.Datum{}, pgerror.New(pgerror.ArraySubscriptError, "thresholds must be one-dimensional array")
	}
	for _, x := range list.Elems {
		if err := env.Spend(elementWork); err != nil {
			return datum.Datum{}, err
		}
		if x.IsNull() {
			return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "thresholds array must not contain NULLs")
		}
	}
	return datum.NewInt(int64(sort.Search(len(list.Elems), func(i int) bool { return env.Compare(a[0], list.Elems[i]) < 0 }))), nil
}

func arrayPositions(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, nil
	}
	if len(a[0].Array().Dims) > 1 {
		return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "searching for elements in multidimensional arrays is not supported")
	}
	list, err := env.allocElements(len(a[0].Array().Elems))
	if err != nil {
		return datum.Datum{}, err
	}
	for i, x := range a[0].Array().Elems {
		if env.Spend(elementWork) != nil {
			break
		}
		if env.Equal(x, a[1]) {
			list = append(list, datum.NewInt(int64(i)+int64(lowerBound(a[0]))))
		}
	}
	return datum.NewArray(datum.Int4, list), nil
}

func arrayRemove(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return a[0], nil
	}
	if len(a[0].Array().Dims) > 1 {
		return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "removing elements from multidimensional arrays is not supported")
	}
	list, err := env.allocElements(len(a[0].Array().Elems))
	if err != nil {
		return datum.Datum{}, err
	}
	for _, x := range a[0].Array().Elems {
		if env.Spend(elementWork) != nil {
			break
		}
		if !env.Equal(x, a[1]) {
			list = append(list, x)
		}
	}
	return arrayWithLowerBound(c.Typ, lowerBound(a[0]), list)
}

func arrayReplace(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return a[0], nil
	}
	list, err := env.allocElements(len(a[0].Array().Elems))
	if err != nil {
		return datum.Datum{}, err
	}
	list = env.appendElements(list, a[0].Array().Elems)
	for i, x := range list {
		if env.Spend(elementWork) != nil {
			break
		}
		if env.Equal(x, a[1]) {
			list[i] = a[2]
		}
	}
	elem, _ := c.Typ.Elem()
	return datum.NewArrayDims(elem, a[0].Array().Dims, list), nil
}

func arrayToString(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() || a[1].IsNull() {
		return datum.Datum{}, nil
	}
	elem, _ := argType(c, 0).Elem()
	w := textWriter{env: env}
	some := false
	for _, x := range a[0].Array().Elems {
		missing := len(a) < 3 || a[2].IsNull()
		if x.IsNull() && missing {
			continue
		}
		if some {
			w.write(a[1].Text())
		}
		some = true
		if x.IsNull() {
			w.write(a[2].Text())
		} else {
			w.concatValue(x, elem)
		}
		if w.spend(callWork); w.err != nil {
			break
		}
	}
	return w.text()
}

func stringToArray(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, nil
	}
	s, sep := a[0].Text(), a[1].Text()
	parts := 1
	switch {
	case s == "":
		parts = 0
	case a[1].IsNull():
		parts = int(env.runeCount(s))
	case sep != "":
		parts = env.count(s, sep) + 1
	}
	list, err := env.allocElements(parts)
	if err != nil {
		return datum.Datum{}, err
	}
	for len(list) < parts && env.Spend(findWork) == nil {
		n, skip := len(s), 0
		if a[1].IsNull() {
			n = len(cutRunes(s, 1))
		} else if i := env.find(s, sep); sep != "" && i >= 0 {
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
func arrayContains(env *Env, a, b datum.Datum) (datum.Datum, error) {
	elems := b.Array().Elems
	has, err := env.membershipTest(a.Array().Elems, len(elems))
	return datum.NewBool(!slices.ContainsFunc(elems, func(x datum.Datum) bool { return !has(x) })), err
}

func arrayContained(env *Env, a, b datum.Datum) (datum.Datum, error) { return arrayContains(env, b, a) }

func arrayOverlap(env *Env, a, b datum.Datum) (datum.Datum, error) {
	elems := b.Array().Elems
	has, err := env.membershipTest(a.Array().Elems, len(elems))
	return datum.NewBool(slices.ContainsFunc(elems, func(x datum.Datum) bool {
		return env.Spend(1) != nil || has(x)
	})), err
}

// membershipTest returns a function that reports whether list contains a value. NULL never matches. calls is the
// expected number of lookups. If both the list and the number of lookups are large, the function searches a sorted
// copy of the list.
func (e *Env) membershipTest(list []datum.Datum, calls int) (func(datum.Datum) bool, error) {
	if len(list) < 16 || calls < 16 {
		return func(x datum.Datum) bool {
			for _, y := range list {
				if x.IsNull() || e.Spend(elementWork) != nil {
					break
				}
				if e.Equal(x, y) {
					return true
				}
			}
			return false
		}, nil
	}
	sorted, err := e.allocElements(len(list))
	if err == nil {
		err = e.reserve(int64(len(list)) * datum.SlotBytes) // temporary memory for sorting
	}
	if err == nil {
		sorted = e.appendElements(sorted, list)
		err = datum.Sort(e, sorted, e.Compare)
	}
	return func(x datum.Datum) bool {
		if x.IsNull() || e.Spend(callWork) != nil {
			return false
		}
		_, found := slices.BinarySearchFunc(sorted, x, e.Compare)
		return found
	}, err
}

// optionPart implements one column of pg_options_to_table, whose argument is an array of name=value strings. The
// function returns the values if value is true, and the names otherwise.
func optionPart(value bool) generalFn {
	return func(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
		list, err := env.allocElements(len(a[0].Array().Elems))
		if err != nil {
			return datum.Datum{}, err
		}
		for _, x := range a[0].Array().Elems {
			if env.Spend(elementWork+weight(&x)) != nil {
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
		return arrayWithLowerBound(c.Typ, 1, list)
	}
}
