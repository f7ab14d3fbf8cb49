package expr

import (
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/rowfn"
	"github.com/ssmr/ssmr/internal/sql/expr/searchfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
)

// addition lists the OIDs of the built-ins of one feature. Operators are listed by their functions.
type addition struct {
	feature   format.Feature
	functions []uint32 // including aggregates and window functions
	types     []uint32
}

// additions returns the built-ins that format.ServedVersion lacks. Statements can use them only in a cluster that has their
// version, because a node with an older binary could not decode them. TestFormatOfFunctions reports missing elements.
func additions() []addition {
	list := []addition{
		{feature: format.CaseRules, functions: oidsOf(textfn.LanguageFunctions())},
		{feature: format.AllAccents, functions: oidsOf(searchfn.AllAccentsFunctions())},
		{feature: format.ExtendedComposites, functions: oidsOf(rowfn.CompositeFunctions())},
	}
	for _, f := range pretendFunctions() {
		list = append(list, addition{feature: format.AllOf(format.Supported().Max), functions: []uint32{f.ID}})
	}
	return list
}

func oidsOf(functions []sqlfn.Def) (list []uint32) {
	for _, f := range functions {
		list = append(list, f.ID)
	}
	return list
}

// pretendFunctions returns the feature of the pretend next version that tests/cluster/scaleout builds. A normal binary has none.
func pretendFunctions() []sqlfn.Def {
	if !format.PretendsNext() {
		return nil
	}
	isEven := func(n datum.Datum) (datum.Datum, error) { return datum.NewBool(n.Int()%2 == 0), nil }
	return []sqlfn.Def{sqlfn.Define(99999, "pretend_is_even", "int4", "bool", "", isEven)}
}

// additionIndex maps the OIDs in additions to their features.
type additionIndex struct {
	functions, types map[uint32]format.Feature
	newest           int
}

var addedBuiltins = sync.OnceValue(func() additionIndex {
	index := additionIndex{functions: map[uint32]format.Feature{}, types: map[uint32]format.Feature{}}
	for _, a := range additions() {
		for _, oid := range a.functions {
			index.functions[oid] = a.feature
		}
		for _, oid := range a.types {
			index.types[oid] = a.feature
		}
		index.newest = max(index.newest, a.feature.Version())
	}
	return index
})

// NewestBuiltins returns the newest format version that added a built-in.
func NewestBuiltins() format.Feature { return format.AllOf(addedBuiltins().newest) }

// FunctionFeature returns the feature that added a function, aggregate or window function. It is zero if every served
// cluster has the function.
func FunctionFeature(oid uint32) format.Feature { return addedBuiltins().functions[oid] }

// TypeFeature returns the feature that added a type. It is zero if every served cluster has the type or it is user-defined.
func TypeFeature(t datum.Type) format.Feature { return addedBuiltins().types[t.OID] }

// OverloadsOf returns the functions that the root of an expression calls.
func OverloadsOf(e Expr) []*Overload {
	switch e := e.(type) {
	case *Call:
		return []*Overload{e.Fn}
	case *AnyAll:
		return []*Overload{e.Fn}
	case *In:
		return []*Overload{e.Eq}
	case *NullIf:
		return []*Overload{e.Eq}
	case *IsDistinct:
		return []*Overload{e.Eq}
	case *RowCompare:
		return slices.Concat(e.Eq, e.Less)
	}
	return nil
}
