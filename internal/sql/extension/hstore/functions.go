package hstore

import (
	"encoding/json"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/jsonfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// textsOf yields the elements of a text array that are not NULL.
func textsOf(array datum.Datum) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, e := range array.Array().Elems {
			if !e.IsNull() && !yield(e.Text()) {
				return
			}
		}
	}
}

// lookUp is store.find with a charge.
func lookUp(env *sqlfn.Env, s store, key string) (p pair, found bool, err error) {
	const probes = 4 // the keys of most probes differ in length, and are not read
	p, found = s.find(key)
	return p, found, env.Spend(int64(probes * (len(key) + pairWork)))
}

func fromPair(env *sqlfn.Env, key, value datum.Datum) (datum.Datum, error) {
	if key.IsNull() {
		return datum.Null, nil
	}
	b := builder{budget: env}
	b.add(pairOf(key.Text(), value))
	return b.datum()
}

func errShape(message string) error { return pgerror.New(pgerror.ArraySubscriptError, "%s", message) }

// fromElements builds a value from n keys and values.
func fromElements(env *sqlfn.Env, n int, at func(i int) (key, value datum.Datum)) (datum.Datum, error) {
	b := builder{budget: env}
	for i := 0; i < n && b.err == nil; i++ {
		key, value := at(i)
		if key.IsNull() {
			return datum.Null, errNullKey()
		}
		b.add(pairOf(key.Text(), value))
	}
	return b.datum()
}

// fromArray accepts alternating keys and values, in one dimension or as rows of two columns.
func fromArray(env *sqlfn.Env, array datum.Datum) (datum.Datum, error) {
	a := array.Array()
	switch {
	case len(a.Dims) > 2:
		return datum.Null, sqlfn.ErrSubscripts()
	case len(a.Dims) == 2 && a.Dims[1].Len != 2:
		return datum.Null, errShape("array must have two columns")
	case len(a.Elems)%2 != 0:
		return datum.Null, errShape("array must have even number of elements")
	}
	return fromElements(env, len(a.Elems)/2, func(i int) (key, value datum.Datum) { return a.Elems[2*i], a.Elems[2*i+1] })
}

// fromArrays accepts an array of keys and one of values. If the second is NULL, all values are.
func fromArrays(env *sqlfn.Env, keyArray, valueArray datum.Datum) (datum.Datum, error) {
	if keyArray.IsNull() {
		return datum.Null, nil
	}
	keys := keyArray.Array()
	if len(keys.Dims) > 1 || !valueArray.IsNull() && len(valueArray.Array().Dims) > 1 {
		return datum.Null, sqlfn.ErrSubscripts()
	}
	if !valueArray.IsNull() && !slices.Equal(keys.Dims, valueArray.Array().Dims) {
		return datum.Null, errShape("arrays must have same bounds")
	}
	return fromElements(env, len(keys.Elems), func(i int) (key, value datum.Datum) {
		if !valueArray.IsNull() {
			value = valueArray.Array().Elems[i]
		}
		return keys.Elems[i], value
	})
}

// fieldsOf returns the type and a copy of the fields of a row of type t. For NULL, all fields are NULL.
func fieldsOf(env *sqlfn.Env, row datum.Datum, t datum.Type) (*datum.Composite, []datum.Datum, error) {
	if t.Kind() != datum.KindRecord {
		return nil, nil, pgerror.New(pgerror.DatatypeMismatch, "first argument must be a rowtype")
	}
	rowType, fields := row.Record()
	if !t.IsComposite() {
		if rowType == nil {
			rowType = &datum.RowType{}
		}
		return &datum.Composite{RowType: *rowType}, slices.Clone(fields), nil
	}
	c, err := env.Format.Composite(t)
	if err != nil {
		return nil, nil, err
	}
	copied := make([]datum.Datum, len(c.Types))
	copy(copied, fields)
	return c, copied, nil
}

func fromRecord(env *sqlfn.Env, call sqlfn.Call, args []datum.Datum) (datum.Datum, error) {
	c, fields, err := fieldsOf(env, args[0], call.ArgType(0))
	if err != nil {
		return datum.Null, err
	}
	b := builder{budget: env}
	for i, field := range fields {
		p := pair{key: c.Names[i], null: field.IsNull()}
		if !p.null {
			if p.value, err = env.TextOf(field, c.Types[i]); err != nil {
				return datum.Null, err
			}
		}
		b.add(p)
	}
	return b.datum()
}

// populateRecord replaces the fields of a row whose names are keys.
func populateRecord(env *sqlfn.Env, call sqlfn.Call, args []datum.Datum) (datum.Datum, error) {
	row, t := args[0], call.ArgType(0)
	if args[1].IsNull() || row.IsNull() && t.Is(datum.Record) {
		return row, nil
	}
	c, fields, err := fieldsOf(env, row, t)
	s := viewOf(args[1])
	for i := 0; i < len(fields) && err == nil; i++ {
		switch p, found := s.find(c.Names[i]); {
		case !p.null:
			fields[i], err = env.Parse(p.value, c.Types[i])
		case found:
			fields[i] = datum.Null
		}
	}
	if err != nil {
		return datum.Null, err
	}
	return c.New(fields)
}

func fetch(h, key datum.Datum) (datum.Datum, error) {
	p, _ := viewOf(h).find(key.Text())
	return p.valueDatum(), nil
}

// fetchAll returns the values of an array of keys, in an array of the same shape.
func fetchAll(env *sqlfn.Env, h, keys datum.Datum) (datum.Datum, error) {
	s, a := viewOf(h), keys.Array()
	values, err := env.AllocElements(len(a.Elems))
	for i := 0; i < len(a.Elems) && err == nil; i++ {
		p := pair{null: true}
		if key := &a.Elems[i]; !key.IsNull() {
			p, _, err = lookUp(env, s, key.Text())
		}
		values = append(values, p.valueDatum())
	}
	if err != nil {
		return datum.Null, err
	}
	result := datum.NewArrayDims(datum.Text, a.Dims, values)
	return result, env.CheckArray(&result)
}

func exists(h, key datum.Datum) (datum.Datum, error) {
	_, found := viewOf(h).find(key.Text())
	return datum.NewBool(found), nil
}

func defined(h, key datum.Datum) (datum.Datum, error) {
	p, _ := viewOf(h).find(key.Text())
	return datum.NewBool(!p.null), nil
}

// existsAmong tests whether all keys of an array exist, or else whether any does.
func existsAmong(all bool) sqlfn.MeteredFn2 {
	return func(env *sqlfn.Env, h, keys datum.Datum) (datum.Datum, error) {
		s := viewOf(h)
		for key := range textsOf(keys) {
			if _, found, err := lookUp(env, s, key); err != nil || found != all {
				return datum.NewBool(found), err
			}
		}
		return datum.NewBool(all), nil
	}
}

func has(env *sqlfn.Env, s store, p pair) (bool, error) {
	other, found, err := lookUp(env, s, p.key)
	return found && other == p, err
}

func contains(env *sqlfn.Env, whole, part datum.Datum) (datum.Datum, error) {
	s := viewOf(whole)
	for p := range viewOf(part).all {
		if found, err := has(env, s, p); !found || err != nil {
			return datum.NewBool(false), err
		}
	}
	return datum.NewBool(true), nil
}

func containedBy(env *sqlfn.Env, part, whole datum.Datum) (datum.Datum, error) {
	return contains(env, whole, part)
}

func concat(env *sqlfn.Env, first, second datum.Datum) (datum.Datum, error) {
	b := builder{budget: env}
	viewOf(second).all(b.add) // the pairs that are added first take precedence
	viewOf(first).all(b.add)
	return b.datum()
}

// assign implements the assignment to a subscript. It treats NULL as an empty hstore.
func assign(env *sqlfn.Env, h, key, value datum.Datum) (datum.Datum, error) {
	if key.IsNull() {
		return datum.Null, sqlfn.ErrNullSubscript("hstore")
	}
	b := builder{budget: env}
	b.add(pairOf(key.Text(), value))
	viewOf(h).all(b.add)
	return b.datum()
}

func deleteKey(env *sqlfn.Env, h, key datum.Datum) (datum.Datum, error) {
	b := builder{budget: env}
	viewOf(h).all(func(p pair) bool { return p.key == key.Text() || b.add(p) })
	return b.datum()
}

func deletePairs(env *sqlfn.Env, h, pairs datum.Datum) (datum.Datum, error) {
	s, b := viewOf(pairs), builder{budget: env}
	for p := range viewOf(h).all {
		found, err := has(env, s, p)
		if err != nil {
			return datum.Null, err
		}
		if !found && !b.add(p) {
			break
		}
	}
	return b.datum()
}

func deleteKeys(env *sqlfn.Env, h, keys datum.Datum) (datum.Datum, error) {
	pairs, err := slice(env, h, keys)
	if err != nil {
		return datum.Null, err
	}
	return deletePairs(env, h, pairs)
}

// slice returns the pairs that have one of the keys.
func slice(env *sqlfn.Env, h, keys datum.Datum) (datum.Datum, error) {
	s, b := viewOf(h), builder{budget: env}
	for key := range textsOf(keys) {
		p, found, err := lookUp(env, s, key)
		if err != nil {
			return datum.Null, err
		}
		if found && !b.add(p) {
			break
		}
	}
	return b.datum()
}

// toArray returns a function that lists the keys, the values, or both in turn.
func toArray(keys, values bool) sqlfn.MeteredFn1 {
	return func(env *sqlfn.Env, h datum.Datum) (datum.Datum, error) {
		s := viewOf(h)
		n := s.len()
		if keys && values {
			n *= 2
		}
		list, err := env.AllocElements(n)
		for i := 0; i < s.len() && err == nil; i++ {
			p := s.at(i)
			if keys {
				list = append(list, datum.NewText(p.key))
			}
			if values {
				list = append(list, p.valueDatum())
			}
			err = env.Spend(pairWork)
		}
		return datum.NewArray(datum.Text, list), err
	}
}

func toMatrix(env *sqlfn.Env, h datum.Datum) (datum.Datum, error) {
	flat, err := toArray(true, true)(env, h)
	if err != nil || len(flat.Array().Elems) == 0 {
		return flat, err
	}
	list := flat.Array().Elems
	return datum.NewArrayDims(datum.Text, []datum.Dim{{Len: int32(len(list) / 2), Lower: 1}, {Len: 2, Lower: 1}}, list), nil
}

// toJSON returns a function that converts to the type json or jsonb. If loose is set, values that look like numbers or
// booleans are written as such.
func toJSON(t datum.Type, loose bool) sqlfn.MeteredFn1 {
	return func(env *sqlfn.Env, h datum.Datum) (datum.Datum, error) {
		w := sqlfn.TextBuilder{Env: env}
		jsonfn.WriteObject(&w, fields(h.ByteString()), func(v datum.Datum) {
			switch text := v.Text(); {
			case loose && (text == "t" || text == "f"):
				w.Write(strconv.FormatBool(text == "t"))
			case loose && strings.Trim(text, "0123456789+-.eE") == "" && json.Valid([]byte(text)):
				w.Write(text)
			default:
				jsonfn.WriteValue(&w, v, datum.Text)
			}
		})
		return jsonfn.WriteDocument(&w, t == datum.JSONB)
	}
}
