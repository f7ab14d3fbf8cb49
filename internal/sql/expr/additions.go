package expr

import (
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/systemfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
)

// addition lists the OIDs of the built-ins of one feature. Operators are listed by their functions.
type addition struct {
	feature   format.Feature
	functions []uint32 // including aggregates and window functions
	types     []uint32
}

// additions returns the built-ins that the baseline lacks. Statements can use them only in a cluster that has their
// version, because a node with an older binary could not decode them. TestFormatOfFunctions reports missing elements.
func additions() []addition {
	list := []addition{
		{feature: format.Collations, functions: []uint32{collatefn.KeyOID, collatefn.ValueOID, collatefn.ClauseOID, collatefn.UserClauseOID, collatefn.KeysOID, collatefn.ValuesOID}},
		{feature: format.Routines, functions: []uint32{817}},                              // current_query
		{feature: format.Routines, functions: []uint32{400, 448, 2405, 2407, 2409, 2962}}, // hashtext and the send functions
		{feature: format.Routines, types: []uint32{1790, 2201}},                           // refcursor
		{feature: format.TextSearch, functions: []uint32{ // pg_trgm's limit and word similarity
			90600, 90601, 90602, 90603, 90604, 90605, 90606, 90607, 90608, 90609, 90610, 90611,
		}},
		{feature: format.TextSearch, types: []uint32{3614, 3615, 3643, 3645, 3734, 3735, 3769, 3770}, functions: []uint32{ // text search
			3319, 3320, 3321, 3323, 3326, 3327, 3616, 3617, 3618, 3619, 3620, 3621, 3622, 3623, 3624, 3625,
			3634, 3635, 3662, 3663, 3664, 3665, 3666, 3667, 3668, 3669, 3670, 3671, 3672, 3673, 3691, 3692,
			3703, 3704, 3705, 3706, 3707, 3708, 3709, 3710, 3711, 3723, 3743, 3744, 3745, 3746, 3747, 3749,
			3750, 3751, 3754, 3755, 3759, 3760, 3761, 4201, 4202, 4203, 4204, 4205, 4206, 4207, 4208, 4209,
			4210, 4211, 4212, 4213, 4214, 4215, 4216, 5001, 5003, 5004, 5006, 5007, 5009, 90700, 90701, 90702,
			90703, 90704, 90705, 90706, 90707, 90708, 90709, 90710, 90711, 90712, 90713, 90714, 90715, 90716,
		}},
		{feature: format.CollatedIndexes, functions: []uint32{collatefn.IndexKeyOID, collatefn.LocaleOID}},
		{feature: format.Normalization, functions: []uint32{4350, 4351, 90910, 90911}},
		{feature: format.FuzzyStrMatch, functions: []uint32{90920, 90921, 90922, 90923, 90924, 90925, 90926, 90927, 90928, 90929}},
		{feature: format.RowKeyParts, functions: []uint32{RowKeyPartOID, RowKeyPartOID + 1}},
		{feature: format.WaitingSessions, functions: []uint32{3378}},
		{feature: format.ActivityCounters, functions: []uint32{2137, 2274, 3776}},
		{feature: format.LeaderFunction, functions: []uint32{90042, 90043}},
		{feature: format.ChangeLog, types: []uint32{3220, 3221}, functions: []uint32{4189, 4190}}, // pg_lsn and its aggregates
	}
	for _, f := range textfn.ASCIIFunctions() {
		list = append(list, addition{feature: format.Collations, functions: []uint32{f.ID}})
	}
	for _, f := range systemfn.ReplicationFunctions() {
		list = append(list, addition{feature: format.ChangeLog, functions: []uint32{f.ID}})
	}
	for _, f := range pretendFunctions() {
		list = append(list, addition{feature: format.AllOf(format.Supported().Max), functions: []uint32{f.ID}})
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

// FunctionFeature returns the feature that added a function, aggregate or window function. It is zero if the baseline
// has the function.
func FunctionFeature(oid uint32) format.Feature { return addedBuiltins().functions[oid] }

// TypeFeature returns the feature that added a type. It is zero if the baseline has the type or it is user-defined.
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
