package expr

import (
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr/collatefn"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/format"
)

// addition lists the OIDs of the built-ins that one format version added. Operators are listed by their functions.
type addition struct {
	version   int
	functions []uint32 // including aggregates and window functions
	types     []uint32
}

// additions returns the built-ins that the baseline lacks. Statements can use them only in a cluster that has their
// version, because a node with an older binary could not decode them. TestFormatOfFunctions reports missing elements.
func additions() []addition {
	list := []addition{
		{version: 9, functions: []uint32{collatefn.KeyOID, collatefn.ValueOID, collatefn.ClauseOID, collatefn.UserClauseOID}},
	}
	for _, f := range pretendFunctions() {
		list = append(list, addition{version: format.Supported().Max, functions: []uint32{f.ID}})
	}
	return list
}

// pretendFunctions returns the feature of the pretend next version that tests/scaleout builds. A normal binary has none.
func pretendFunctions() []sqlfn.Def {
	if !format.PretendsNext() {
		return nil
	}
	isEven := func(n datum.Datum) (datum.Datum, error) { return datum.NewBool(n.Int()%2 == 0), nil }
	return []sqlfn.Def{sqlfn.Define(99999, "pretend_is_even", "int4", "bool", "", isEven)}
}

// additionIndex maps the OIDs in additions to their versions.
type additionIndex struct {
	functions, types map[uint32]int
	newest           int
}

var addedBuiltins = sync.OnceValue(func() additionIndex {
	index := additionIndex{functions: map[uint32]int{}, types: map[uint32]int{}}
	for _, a := range additions() {
		for _, oid := range a.functions {
			index.functions[oid] = a.version
		}
		for _, oid := range a.types {
			index.types[oid] = a.version
		}
		index.newest = max(index.newest, a.version)
	}
	return index
})

// NewestBuiltinVersion returns the highest result of FunctionVersion and TypeVersion.
func NewestBuiltinVersion() int { return addedBuiltins().newest }

// FunctionVersion returns the format version that added a function, aggregate or window function, or 0 if the baseline
// has it.
func FunctionVersion(oid uint32) int { return addedBuiltins().functions[oid] }

// TypeVersion returns the format version that added a type, or 0 if the baseline has it or it is user-defined.
func TypeVersion(t datum.Type) int { return addedBuiltins().types[t.OID] }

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
