package arrayfn

import "github.com/ssmr/ssmr/internal/sql/expr/sqlfn"

// Functions returns the array functions, with their OIDs, types and properties from PostgreSQL 15's pg_proc.
func Functions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(90090, "array_assigned", "anyarray,anyelement,_int4", "anyarray", "n", arrayAssigned),
		sqlfn.Define(90195, "slice_assigned", "anyarray,anyarray,_int8", "anyarray", "n", sliceAssigned),
		sqlfn.Define(378, "array_append", "anycompatiblearray,anycompatible", "anycompatiblearray", "in", arrayAppend),
		sqlfn.Define(383, "array_cat", "anycompatiblearray,anycompatiblearray", "anycompatiblearray", "in", arrayCat),
		sqlfn.Define(747, "array_dims", "anyarray", "text", "", arrayDims),
		sqlfn.Define(744, "array_eq", "anyarray,anyarray", "bool", "", sqlfn.OpEq),
		sqlfn.Define(1193, "array_fill", "anyelement,_int4", "anyarray", "in", arrayFill),
		sqlfn.Define(1286, "array_fill", "anyelement,_int4,_int4", "anyarray", "in", arrayFill),
		sqlfn.Define(396, "array_ge", "anyarray,anyarray", "bool", "", sqlfn.OpGe),
		sqlfn.Define(392, "array_gt", "anyarray,anyarray", "bool", "", sqlfn.OpGt),
		sqlfn.Define(393, "array_le", "anyarray,anyarray", "bool", "", sqlfn.OpLe),
		sqlfn.Define(2176, "array_length", "anyarray,int4", "int4", "", arrayLength),
		sqlfn.Define(2091, "array_lower", "anyarray,int4", "int4", "", arrayLower),
		sqlfn.Define(391, "array_lt", "anyarray,anyarray", "bool", "", sqlfn.OpLt),
		sqlfn.Define(748, "array_ndims", "anyarray", "int4", "", arrayNDims),
		sqlfn.Define(390, "array_ne", "anyarray,anyarray", "bool", "", sqlfn.OpNe),
		sqlfn.Define(3277, "array_position", "anycompatiblearray,anycompatible", "int4", "in", arrayPosition),
		sqlfn.Define(3278, "array_position", "anycompatiblearray,anycompatible,int4", "int4", "in", arrayPosition),
		sqlfn.Define(3279, "array_positions", "anycompatiblearray,anycompatible", "_int4", "in", arrayPositions),
		sqlfn.Define(379, "array_prepend", "anycompatible,anycompatiblearray", "anycompatiblearray", "in", arrayPrepend),
		sqlfn.Define(90037, "pg_options_to_table.option_name", "_text", "_text", "i", optionPart(false)),
		sqlfn.Define(90038, "pg_options_to_table.option_value", "_text", "_text", "i", optionPart(true)),
		sqlfn.Define(3167, "array_remove", "anycompatiblearray,anycompatible", "anycompatiblearray", "in", arrayRemove),
		sqlfn.Define(3168, "array_replace", "anycompatiblearray,anycompatible,anycompatible", "anycompatiblearray", "in", arrayReplace),
		sqlfn.Define(384, "array_to_string", "anyarray,text,text", "text", "sn", arrayToString),
		sqlfn.Define(395, "array_to_string", "anyarray,text", "text", "s", arrayToString),
		sqlfn.Define(2092, "array_upper", "anyarray,int4", "int4", "", arrayUpper),
		sqlfn.Define(2749, "arraycontained", "anyarray,anyarray", "bool", "", arrayContained),
		sqlfn.Define(2748, "arraycontains", "anyarray,anyarray", "bool", "", arrayContains),
		sqlfn.Define(2747, "arrayoverlap", "anyarray,anyarray", "bool", "", arrayOverlap),
		sqlfn.Define(3179, "cardinality", "anyarray", "int4", "", cardinality),
		sqlfn.Define(376, "string_to_array", "text,text,text", "_text", "in", stringToArray),
		sqlfn.Define(394, "string_to_array", "text,text", "_text", "in", stringToArray),
		sqlfn.Define(6172, "trim_array", "anyarray,int4", "anyarray", "", trimArray),
		sqlfn.Define(3218, "width_bucket", "anycompatible,anycompatiblearray", "int4", "", widthBucketArray),
	}
}
