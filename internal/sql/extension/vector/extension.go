package vector

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/internal/sql/extension"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Extension describes the extension.
func Extension() *extension.Extension {
	const notice = "Searches for nearest neighbors are exact, and read all rows that satisfy the other conditions."
	x := &extension.Extension{
		Name: "vector", Version: "0.8.1", About: "vector types with exact search for nearest neighbors",
		HasOperators: true, OwnsClasses: true,
		Functions: []extension.Function{
			extension.Define(95280, "hamming_distance", "bit,bit", "float8", "", bitDistance(hammingDistance), "<~>"),
			extension.Define(95281, "jaccard_distance", "bit,bit", "float8", "", bitDistance(jaccardDistance), "<%>"),
		},
		Casts: []extension.Cast{
			{From: "vector", To: "halfvec", Context: 'i', Convert: single.convertTo(half)},
			{From: "halfvec", To: "vector", Context: 'a', Convert: half.convertTo(single)},
			{From: "vector", To: "_float4", Context: 'i', Convert: single.toArray},
			{From: "halfvec", To: "_float4", Context: 'a', Convert: half.toArray},
		},
		OperatorClasses: []extension.OperatorClass{
			{Name: "bit_hamming_ops", Method: "ivfflat", Type: datum.Bit},
			{Name: "bit_hamming_ops", Method: "hnsw", Type: datum.Bit},
			{Name: "bit_jaccard_ops", Method: "hnsw", Type: datum.Bit},
		},
		AccessMethods: []extension.AccessMethod{
			{OID: 95290, Name: "ivfflat", Notice: notice, Check: checkIndex("ivfflat"), Options: []extension.Option{
				{Name: "lists", Default: 100, Min: 1, Max: 32768},
			}},
			{OID: 95291, Name: "hnsw", Notice: notice, Check: checkIndex("hnsw"), Options: []extension.Option{
				{Name: "m", Default: 16, Min: 2, Max: 100},
				{Name: "ef_construction", Default: 64, Min: 4, Max: 1000},
			}},
		},
	}
	single.addTo(x, Type, 95200, "vector_norm")
	half.addTo(x, HalfType, 95240, "l2_norm")
	return x
}

// addTo adds the objects that both types have. Their functions have OIDs from first.
func (p precision) addTo(x *extension.Extension, t datum.Type, first uint32, normName string) {
	name := p.String()
	two := name + "," + name
	x.Functions = append(x.Functions, extension.Comparisons(first, t)...)
	x.Functions = append(x.Functions,
		extension.Define(first+10, "l2_distance", two, "float8", "", p.distance(squaredDifferences, rootOfTotal), "<->"),
		extension.Define(first+11, name+"_l2_squared_distance", two, "float8", "", p.distance(squaredDifferences, total)),
		extension.Define(first+12, "inner_product", two, "float8", "", p.distance(products, total)),
		extension.Define(first+13, name+"_negative_inner_product", two, "float8", "", p.distance(products, negatedTotal), "<#>"),
		extension.Define(first+14, "cosine_distance", two, "float8", "", p.distance(productsAndSquares, cosineDistance), "<=>"),
		extension.Define(first+15, "l1_distance", two, "float8", "", p.distance(absoluteDifferences, total), "<+>"),
		extension.Define(first+20, name+"_add", two, name, "", p.elementwise('+'), "+"),
		extension.Define(first+21, name+"_sub", two, name, "", p.elementwise('-'), "-"),
		extension.Define(first+22, name+"_mul", two, name, "", p.elementwise('*'), "*"),
		extension.Define(first+23, name+"_concat", two, name, "", p.concat, "||"),
		extension.Define(first+24, "vector_dims", name, "int4", "", p.dims),
		extension.Define(first+25, normName, name, "float8", "", p.norm),
		extension.Define(first+26, "l2_normalize", name, name, "", p.normalize),
		extension.Define(first+27, "binary_quantize", name, "bit", "", p.quantize),
		extension.Define(first+28, "subvector", name+",int4,int4", name, "", p.subvector),
	)
	x.Aggregates = append(x.Aggregates,
		aggfn.Def{ID: first + 30, Name: "sum", Args: name, Result: name, Partial: "int8,_float8", Start: p.startSum},
		aggfn.Def{ID: first + 31, Name: "avg", Args: name, Result: name, Partial: "int8,_float8", Start: p.startAverage},
	)
	for _, array := range []string{"_int4", "_float4", "_float8", "_numeric"} {
		x.Casts = append(x.Casts, extension.Cast{From: array, To: name, Context: 'a', Convert: p.fromArray})
	}
	class := func(suffix, method string, isDefault bool) extension.OperatorClass {
		return extension.OperatorClass{Name: name + suffix, Method: method, Type: t, Default: isDefault}
	}
	x.OperatorClasses = append(x.OperatorClasses, class("_ops", "btree", true),
		class("_l2_ops", "ivfflat", p == single), class("_ip_ops", "ivfflat", false), class("_cosine_ops", "ivfflat", false),
		class("_l2_ops", "hnsw", false), class("_ip_ops", "hnsw", false), class("_cosine_ops", "hnsw", false), class("_l1_ops", "hnsw", false))
}

// checkIndex applies pgvector's rules, so that a schema that ssmr accepts can be restored in PostgreSQL.
func checkIndex(method string) func(datum.Type, map[string]int) error {
	return func(key datum.Type, options map[string]int) error {
		limit := map[uint32]int32{Type.OID: 2000, HalfType.OID: 4000, datum.Bit.OID: 64000}[key.OID]
		switch {
		case key.Mod < 0:
			return pgerror.New(pgerror.InvalidParameterValue, "column does not have dimensions")
		case key.Mod > limit:
			return pgerror.New(pgerror.ProgramLimitExceeded, "column cannot have more than %d dimensions for %s index", limit, method)
		case options["ef_construction"] < 2*options["m"]:
			return pgerror.New(pgerror.InvalidParameterValue, "ef_construction must be greater than or equal to 2 * m")
		}
		return nil
	}
}
