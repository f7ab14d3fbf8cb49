package searchfn

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

func queryOf(d datum.Datum) textsearch.Query { return textsearch.Query(d.ByteString()) }

func numNode(q datum.Datum) (datum.Datum, error) { return datum.NewInt(int64(queryOf(q).Len())), nil }

// decodeBoth decodes two queries, and reserves the memory for a result of their combined size.
func decodeBoth(env *sqlfn.Env, x, y datum.Datum) (left, right *textsearch.Node, err error) {
	left, leftErr := queryOf(x).Decode(env)
	right, rightErr := queryOf(y).Decode(env)
	return left, right, cmp.Or(leftErr, rightErr, env.ReserveValue(3*(sqlfn.Weight(&x)+sqlfn.Weight(&y))))
}

// join returns the function for a binary operator on queries. A third argument is the distance of a phrase.
func join(op textsearch.Op) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		distance := int64(1)
		if len(a) > 2 {
			distance = a[2].Int()
		}
		left, right, err := decodeBoth(env, a[0], a[1])
		if err := cmp.Or(err, textsearch.CheckDistance(distance)); err != nil {
			return datum.Null, err
		}
		return result(textsearch.NewQuery(textsearch.Join(op, int(distance), left, right)))
	}
}

func negate(env *sqlfn.Env, q datum.Datum) (datum.Datum, error) {
	root, _, err := decodeBoth(env, q, datum.Null)
	if err != nil || root == nil {
		return q, err
	}
	return result(textsearch.NewQuery(&textsearch.Node{Op: textsearch.OpNot, Right: root}))
}

// contains implements @>, which compares only the sets of lexemes.
func contains(env *sqlfn.Env, x, y datum.Datum) (datum.Datum, error) {
	outer, inner, err := decodeBoth(env, x, y)
	if err != nil {
		return datum.Null, err
	}
	lexemes := map[string]bool{}
	for _, n := range outer.Terms() {
		lexemes[n.Term.Lexeme] = true
	}
	for _, n := range inner.Terms() {
		if !lexemes[n.Term.Lexeme] {
			return datum.NewBool(false), nil
		}
	}
	return datum.NewBool(true), nil
}

func swapped(f sqlfn.MeteredFn2) sqlfn.MeteredFn2 {
	return func(env *sqlfn.Env, x, y datum.Datum) (datum.Datum, error) { return f(env, y, x) }
}

func queryTree(env *sqlfn.Env, q datum.Datum) (datum.Datum, error) {
	root, _, err := decodeBoth(env, q, datum.Null)
	if err != nil || root == nil {
		return datum.NewText(""), err
	}
	return datum.NewText(cmp.Or(string(root.Indexable().AppendText(nil)), "T")), nil
}

func match(env *sqlfn.Env, v, q datum.Datum) (datum.Datum, error) {
	ok, err := textsearch.Match(env, vectorOf(v), queryOf(q))
	return datum.NewBool(ok), err
}

// rank returns ts_rank or ts_rank_cd for the arguments ([weights,] vector, query [, normalization]).
func rank(method func(textsearch.Ranking, textsearch.Budget, textsearch.Vector, textsearch.Query) (float32, error)) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		r := textsearch.DefaultRanking()
		if weights := a[0].Array(); weights != nil {
			if err := setRankWeights(&r, weights); err != nil {
				return datum.Null, err
			}
			a = a[1:]
		}
		if len(a) > 2 {
			r.Normalization = int(a[2].Int())
		}
		n, err := method(r, env, vectorOf(a[0]), queryOf(a[1]))
		return datum.NewFloat(float64(n)), err
	}
}

// setRankWeights applies an array of weights from D to A. A negative element keeps the default.
func setRankWeights(r *textsearch.Ranking, weights *datum.Array) error {
	switch {
	case len(weights.Dims) != 1:
		return pgerror.New(pgerror.ArraySubscriptError, "array of weight must be one-dimensional")
	case len(weights.Elems) < len(r.Weights):
		return pgerror.New(pgerror.ArraySubscriptError, "array of weight is too short")
	case datum.HasNull(weights.Elems):
		return pgerror.New(pgerror.NullValueNotAllowed, "array of weight must not contain nulls")
	}
	for i := range r.Weights {
		switch w := weights.Elems[i].Float(); {
		case w > 1:
			return pgerror.New(pgerror.InvalidParameterValue, "weight out of range")
		case w >= 0:
			r.Weights[i] = float32(w)
		}
	}
	return nil
}
