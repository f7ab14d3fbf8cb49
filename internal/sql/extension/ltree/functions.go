package ltree

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// condition prepares the right operand of an operator whose left operand is a path.
type condition func(env *sqlfn.Env, operand datum.Datum) (test, error)

type test func(target path, b datum.Budget) (bool, error)

func isAncestor(_ *sqlfn.Env, operand datum.Datum) (test, error) {
	return func(target path, b datum.Budget) (bool, error) {
		return strings.HasPrefix(operand.ByteString(), string(target)), b.Spend(int64(len(target) + labelWork))
	}, nil
}

func isDescendant(_ *sqlfn.Env, operand datum.Datum) (test, error) {
	return func(target path, b datum.Budget) (bool, error) {
		return strings.HasPrefix(string(target), operand.ByteString()), b.Spend(int64(len(target) + labelWork))
	}, nil
}

// parseWork is the work of parsing one byte of a query. It is also about the memory that the result can need.
const parseWork = 32

func chargeParsing(env *sqlfn.Env, query datum.Datum) error {
	units := int64(len(query.ByteString())) * parseWork
	if err := env.ReserveValue(units); err != nil {
		return err
	}
	return env.Spend(units)
}

func matchesPattern(env *sqlfn.Env, operand datum.Datum) (test, error) {
	if err := chargeParsing(env, operand); err != nil {
		return nil, err
	}
	p, err := parsePattern(operand.ByteString())
	return p.matches, err
}

func matchesTextQuery(env *sqlfn.Env, operand datum.Datum) (test, error) {
	if err := chargeParsing(env, operand); err != nil {
		return nil, err
	}
	q, err := parseTextQuery(operand.ByteString())
	return q.matches, err
}

func matchesAnyPattern(env *sqlfn.Env, operand datum.Datum) (test, error) {
	patterns, err := elementsOf(operand)
	var tests []test
	for i := 0; i < len(patterns) && err == nil; i++ {
		var t test
		t, err = matchesPattern(env, patterns[i])
		tests = append(tests, t)
	}
	return func(target path, b datum.Budget) (bool, error) {
		for _, t := range tests {
			if found, err := t(target, b); found || err != nil {
				return found, err
			}
		}
		return false, nil
	}, err
}

func elementsOf(array datum.Datum) ([]datum.Datum, error) {
	switch a := array.Array(); {
	case len(a.Dims) > 1:
		return nil, pgerror.New(pgerror.ArraySubscriptError, "array must be one-dimensional")
	case datum.HasNull(a.Elems):
		return nil, pgerror.New(pgerror.NullValueNotAllowed, "array must not contain nulls")
	default:
		return a.Elems, nil
	}
}

// firstMatch returns the first path that satisfies the condition, or NULL. paths is a path or an array of them.
func (c condition) firstMatch(env *sqlfn.Env, paths, operand datum.Datum) (datum.Datum, error) {
	t, err := c(env, operand)
	list := []datum.Datum{paths}
	if err == nil && paths.Kind() == datum.KindArray {
		list, err = elementsOf(paths)
	}
	for i := 0; i < len(list) && err == nil; i++ {
		var found bool
		if found, err = t(pathOf(list[i]), env); found {
			return list[i], err
		}
	}
	return datum.Null, err
}

func (c condition) holds(env *sqlfn.Env, paths, operand datum.Datum) (datum.Datum, error) {
	match, err := c.firstMatch(env, paths, operand)
	return datum.NewBool(!match.IsNull()), err
}

func (c condition) holdsCommuted(env *sqlfn.Env, operand, paths datum.Datum) (datum.Datum, error) {
	return c.holds(env, paths, operand)
}

func nlevel(p datum.Datum) (datum.Datum, error) { return datum.NewInt(int64(pathOf(p).levels())), nil }

func toText(p datum.Datum) (datum.Datum, error) {
	return datum.NewText(string(appendPath(nil, p.ByteString()))), nil
}

func fromText(env *sqlfn.Env, text datum.Datum) (datum.Datum, error) {
	return env.Parse(text.Text(), Type)
}

// between returns the labels from position start up to, but not including, position end.
func between(p path, start, end int64) (datum.Datum, error) {
	if start < 0 || start >= int64(p.levels()) || start > end {
		return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "invalid positions")
	}
	rest := p[len(p.first(int(start))):]
	return path(strings.Clone(string(rest.first(int(min(end-start, maxLevels)))))).datum(), nil
}

func subltree(p, start, end datum.Datum) (datum.Datum, error) {
	return between(pathOf(p), start.Int(), end.Int())
}

// subpath takes an offset and an optional length. Negative ones count from the end.
func subpath(p, offset, length datum.Datum) (datum.Datum, error) {
	levels, start := int64(pathOf(p).levels()), offset.Int()
	for range 2 { // as in PostgreSQL, an offset before the start wraps around once more
		if start < 0 {
			start += levels
		}
	}
	if length.Int() < 0 {
		return between(pathOf(p), start, levels+length.Int())
	}
	return between(pathOf(p), start, start+length.Int())
}

func suffix(p, offset datum.Datum) (datum.Datum, error) {
	return subpath(p, offset, datum.NewInt(maxLevels))
}

// indexFrom returns the first position, not before offset, at which a path contains another. It returns -1 if there is none.
func indexFrom(env *sqlfn.Env, whole, part, offset datum.Datum) (datum.Datum, error) {
	p, start := pathOf(whole), int(offset.Int())
	if start < 0 {
		start = max(start+p.levels(), 0)
	}
	rest, at := p[len(p.first(start)):], -1
	if err := env.ChargeCopies(1, int64(len(rest)+len(pathOf(part)))); err != nil {
		return datum.Null, err
	}
	if pathOf(part) != "" {
		at = env.Find(labelEnd+string(rest), labelEnd+part.ByteString())
	}
	if at >= 0 {
		at = start + rest[:at].levels()
	}
	return datum.NewInt(int64(at)), env.Spend(labelWork) // also returns an error of Find
}

func index(env *sqlfn.Env, whole, part datum.Datum) (datum.Datum, error) {
	return indexFrom(env, whole, part, datum.NewInt(0))
}

// concat joins two paths, either of which may be given as text.
func concat(env *sqlfn.Env, _ sqlfn.Call, args []datum.Datum) (datum.Datum, error) {
	var parts [2]string
	for i, arg := range args {
		if arg.Kind() == datum.KindText {
			var err error
			if arg, err = fromText(env, arg); err != nil {
				return datum.Null, err
			}
		}
		parts[i] = arg.ByteString()
	}
	joined, err := env.Concat(parts[:]...)
	if n := path(joined).levels(); n > maxLevels {
		err = errLevels("ltree levels", n)
	}
	return path(joined).datum(), err
}

// commonAncestor returns the longest path that is a proper ancestor of all paths, or NULL if there is none.
func commonAncestor(env *sqlfn.Env, _ sqlfn.Call, paths []datum.Datum) (datum.Datum, error) {
	if len(paths) == 0 || slices.ContainsFunc(paths, func(p datum.Datum) bool { return pathOf(p) == "" }) {
		return datum.Null, nil
	}
	common := paths[0].ByteString()
	for _, d := range paths {
		p := d.ByteString()
		limit, n := min(len(common), len(p)-1), 0
		if err := env.Spend(int64(limit + labelWork)); err != nil {
			return datum.Null, err
		}
		for n < limit && p[n] == common[n] {
			n++
		}
		common = common[:strings.LastIndex(common[:n], labelEnd)+1]
	}
	return path(strings.Clone(common)).datum(), nil
}

func commonAncestorOfArray(env *sqlfn.Env, array datum.Datum) (datum.Datum, error) {
	paths, err := elementsOf(array)
	if err != nil {
		return datum.Null, err
	}
	return commonAncestor(env, nil, paths)
}
