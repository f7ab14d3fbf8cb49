package hstore

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension"
)

// The functions that implement subscripts. Clients cannot call AssignFunction.
const (
	FetchFunction  = "fetchval"        // (hstore, key)
	AssignFunction = "hstore_assigned" // (hstore, key, value)
)

// Extension describes the extension.
func Extension() *extension.Extension {
	terms := &extension.Terms{Of: termsOf, Searches: []extension.Search{
		{Function: "hs_contains", Commutator: "hs_contained", Require: requirePairs},
		{Function: "exist", Require: requireKey},
		{Function: "exists_any", Require: requireAnyKey},
		{Function: "exists_all", Require: requireAllKeys},
	}}
	return &extension.Extension{
		Name: "hstore", Version: "1.8", About: "a type that maps text keys to text values",
		HasOperators: true, OwnsClasses: true,
		Functions: append(comparisons(), functions()...),
		SetFunctions: []extension.SetFunction{
			{Name: "skeys", Arrays: []string{"akeys"}},
			{Name: "svals", Arrays: []string{"avals"}},
			{Name: "each", Arrays: []string{"akeys", "avals"}, Columns: []string{"key", "value"}},
		},
		Casts: []extension.Cast{
			{From: "_text", To: "hstore", Context: 'e', Convert: fromArray},
			{From: "hstore", To: "json", Context: 'e', Convert: toJSON(datum.JSON, false)},
			{From: "hstore", To: "jsonb", Context: 'e', Convert: toJSON(datum.JSONB, false)},
		},
		OperatorClasses: []extension.OperatorClass{
			{Name: "btree_hstore_ops", Method: "btree", Type: Type, Default: true},
			{Name: "hash_hstore_ops", Method: "hash", Type: Type, Default: true},
			{Name: "gin_hstore_ops", Method: "gin", Type: Type, Default: true, Terms: terms},
			{Name: "gist_hstore_ops", Method: "gist", Type: Type, Default: true, Terms: terms},
		},
	}
}

// comparisons adds the names that the ordering operators have in PostgreSQL, such as #<#.
func comparisons() []extension.Function {
	list := extension.Comparisons(95000, Type)
	for i, f := range list {
		if len(f.Operators) == 1 && f.Operators[0] != "=" && f.Operators[0] != "<>" {
			list[i].Operators = append(f.Operators, "#"+f.Operators[0]+"#")
		}
	}
	return list
}

func functions() []extension.Function {
	return []extension.Function{
		extension.Define(95010, "hstore", "text,text", "hstore", "n", fromPair),
		extension.Define(95011, "tconvert", "text,text", "hstore", "n", fromPair),
		extension.Define(95012, "hstore", "_text", "hstore", "", fromArray),
		extension.Define(95013, "hstore", "_text,_text", "hstore", "n", fromArrays),
		extension.Define(95014, "hstore", "anynonarray", "hstore", "snh", fromRecord), // a NULL would lose its fields as a record
		extension.Define(95015, "populate_record", "anyelement,hstore", "anyelement", "snh", populateRecord, "#="),

		extension.Define(95020, FetchFunction, "hstore,text", "text", "", fetch, "->"),
		extension.Define(95021, "slice_array", "hstore,_text", "_text", "", fetchAll, "->"),
		extension.Define(95022, "exist", "hstore,text", "bool", "", exists, "?"),
		extension.Define(95023, "isexists", "hstore,text", "bool", "", exists),
		extension.Define(95024, "defined", "hstore,text", "bool", "", defined),
		extension.Define(95025, "isdefined", "hstore,text", "bool", "", defined),
		extension.Define(95026, "exists_any", "hstore,_text", "bool", "", existsAmong(false), "?|"),
		extension.Define(95027, "exists_all", "hstore,_text", "bool", "", existsAmong(true), "?&"),
		extension.Define(95028, "hs_contains", "hstore,hstore", "bool", "", contains, "@>"),
		extension.Define(95029, "hs_contained", "hstore,hstore", "bool", "", containedBy, "<@"),

		extension.Define(95030, "hs_concat", "hstore,hstore", "hstore", "", concat, "||"),
		extension.Define(95031, "delete", "hstore,text", "hstore", "", deleteKey, "-"),
		extension.Define(95032, "delete", "hstore,_text", "hstore", "", deleteKeys, "-"),
		extension.Define(95033, "delete", "hstore,hstore", "hstore", "", deletePairs, "-"),
		extension.Define(95034, "slice", "hstore,_text", "hstore", "", slice),
		extension.Define(95035, AssignFunction, "hstore,text,text", "hstore", "n", assign),

		extension.Define(95040, "akeys", "hstore", "_text", "", toArray(true, false)),
		extension.Define(95041, "avals", "hstore", "_text", "", toArray(false, true)),
		extension.Define(95042, "hstore_to_array", "hstore", "_text", "", toArray(true, true), "%%"),
		extension.Define(95043, "hstore_to_matrix", "hstore", "_text", "", toMatrix, "%#"),
		extension.Define(95044, "hstore_to_json", "hstore", "json", "", toJSON(datum.JSON, false)),
		extension.Define(95045, "hstore_to_json_loose", "hstore", "json", "", toJSON(datum.JSON, true)),
		extension.Define(95046, "hstore_to_jsonb", "hstore", "jsonb", "", toJSON(datum.JSONB, false)),
		extension.Define(95047, "hstore_to_jsonb_loose", "hstore", "jsonb", "", toJSON(datum.JSONB, true)),
	}
}
