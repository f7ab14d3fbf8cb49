package searchfn

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

func vectorOf(d datum.Datum) textsearch.Vector { return textsearch.Vector(d.ByteString()) }

// result converts the result of a function that returns a tsvector or a tsquery.
func result[T textsearch.Vector | textsearch.Query](value T, err error) (datum.Datum, error) {
	return datum.NewByteString(string(value)), err
}

func length(v datum.Datum) (datum.Datum, error) { return datum.NewInt(int64(vectorOf(v).Len())), nil }

func concat(env *sqlfn.Env, x, y datum.Datum) (datum.Datum, error) {
	return result(textsearch.Concat(env, vectorOf(x), vectorOf(y)))
}

func strip(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return result(vectorOf(v).Edit(env, func(string, []textsearch.Position) ([]textsearch.Position, bool) { return nil, true }))
}

func weightOf(d datum.Datum) (textsearch.Weight, error) {
	if s := d.Text(); len(s) == 1 {
		if w, ok := textsearch.WeightOf(s[0]); ok {
			return w, nil
		}
	}
	return 0, pgerror.New(pgerror.InvalidParameterValue, "unrecognized weight: \"%s\"", d.Text())
}

// lexemeSet returns the strings of a text or an array of text. It ignores NULLs and strings that cannot be lexemes.
func lexemeSet(env *sqlfn.Env, d datum.Datum) (map[string]bool, error) {
	list := []datum.Datum{d}
	if a := d.Array(); a != nil {
		list = a.Elems
	}
	set, memory := map[string]bool{}, textsearch.Allocations{Budget: env}
	for i := range list {
		s := list[i].Text()
		if len(s) > textsearch.MaxLexemeBytes {
			s = ""
		}
		set[s] = true
		if err := memory.Add(64); err != nil {
			return nil, err
		}
		env.Charge(int64(len(s)))
	}
	return set, nil
}

// setWeight implements setweight, with or without a list of lexemes.
func setWeight(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	w, err := weightOf(a[1])
	var only map[string]bool
	if err == nil && len(a) > 2 {
		only, err = lexemeSet(env, a[2])
	}
	if err != nil {
		return datum.Null, err
	}
	return result(vectorOf(a[0]).Edit(env, func(lexeme string, positions []textsearch.Position) ([]textsearch.Position, bool) {
		if only == nil || only[lexeme] {
			for i, p := range positions {
				positions[i] = textsearch.NewPosition(p.Word(), w)
			}
		}
		return positions, true
	}))
}

func deleteLexemes(env *sqlfn.Env, v, lexemes datum.Datum) (datum.Datum, error) {
	set, err := lexemeSet(env, lexemes)
	if err != nil {
		return datum.Null, err
	}
	return result(vectorOf(v).Edit(env, func(lexeme string, positions []textsearch.Position) ([]textsearch.Position, bool) {
		return positions, !set[lexeme]
	}))
}

func filter(env *sqlfn.Env, v, weights datum.Datum) (datum.Datum, error) {
	var set textsearch.WeightSet
	for _, d := range weights.Array().Elems {
		if d.IsNull() {
			return datum.Null, pgerror.New(pgerror.NullValueNotAllowed, "weight array may not contain nulls")
		}
		w, err := weightOf(d)
		if err == nil {
			err = env.Spend(sqlfn.ElementWork)
		}
		if err != nil {
			return datum.Null, err
		}
		set |= 1 << w
	}
	return result(vectorOf(v).Edit(env, func(_ string, positions []textsearch.Position) ([]textsearch.Position, bool) {
		kept := positions[:0]
		for _, p := range positions {
			if set.Has(p.Weight()) {
				kept = append(kept, p)
			}
		}
		return kept, len(kept) > 0
	}))
}

func arrayToVector(env *sqlfn.Env, array datum.Datum) (datum.Datum, error) {
	b := textsearch.NewBuilder(env)
	for _, d := range array.Array().Elems {
		switch {
		case d.IsNull():
			return datum.Null, pgerror.New(pgerror.NullValueNotAllowed, "lexeme array may not contain nulls")
		case d.Text() == "":
			return datum.Null, pgerror.New("2200F", "lexeme array may not contain empty strings")
		}
		if err := b.Add(d.Text()); err != nil {
			return datum.Null, err
		}
	}
	return result(b.Vector())
}

// entryColumn returns a function that lists one value for each entry of a tsvector.
func entryColumn(value func(textsearch.Entry) datum.Datum) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		list, memory := []datum.Datum(nil), textsearch.Allocations{Budget: env}
		for e := range vectorOf(a[0]).Entries() {
			d := value(e)
			if err := memory.Add(int(2*datum.SlotBytes + d.MemoryBytes())); err != nil {
				return datum.Null, err
			}
			list = append(list, d)
		}
		elem, _ := c.Type().Elem()
		return datum.NewArray(elem, list), nil
	}
}

func entryLexeme(e textsearch.Entry) datum.Datum { return datum.NewText(e.Lexeme) }

func entryPositions(e textsearch.Entry) datum.Datum {
	return positionArray(e, datum.Int2, func(p textsearch.Position) datum.Datum { return datum.NewInt(int64(p.Word())) })
}

func entryWeights(e textsearch.Entry) datum.Datum {
	return positionArray(e, datum.Text, func(p textsearch.Position) datum.Datum { return datum.NewText("DCBA"[p.Weight():][:1]) })
}

func positionArray(e textsearch.Entry, elem datum.Type, value func(textsearch.Position) datum.Datum) datum.Datum {
	if e.Len() == 0 {
		return datum.Null
	}
	list := make([]datum.Datum, e.Len())
	for i := range list {
		list[i] = value(e.At(i))
	}
	return datum.NewArray(elem, list)
}
