package ltree

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/extension"
)

// Extension describes the extension.
func Extension() *extension.Extension {
	arrayType, _ := Type.Array()
	comparisons := extension.Comparisons(95100, Type)
	return &extension.Extension{
		Name: "ltree", Version: "1.2", About: "a type for paths in a tree",
		HasOperators: true, OwnsClasses: true,
		Functions: slices.Concat(comparisons, functions(), operators()),
		OperatorClasses: []extension.OperatorClass{
			{Name: "ltree_ops", Method: "btree", Type: Type, Default: true},
			{Name: "gist_ltree_ops", Method: "gist", Type: Type, Default: true, Terms: &extension.Terms{Of: termsOf, Searches: []extension.Search{
				{Function: "ltree_isparent", Commutator: "ltree_risparent", Require: requireAncestor},
				{Function: "ltree_risparent", Commutator: "ltree_isparent", Require: requireDescendant},
				{Function: "ltq_regex", Commutator: "ltq_rregex", Require: requirePattern},
				{Function: "lt_q_regex", Commutator: "lt_q_rregex", Require: requireAnyPattern},
				{Function: "ltxtq_exec", Commutator: "ltxtq_rexec", Require: requireTextQuery},
			}}},
			{Name: "gist__ltree_ops", Method: "gist", Type: arrayType, Default: true, Terms: &extension.Terms{Of: termsOf, Searches: []extension.Search{
				{Function: "_ltree_isparent", Commutator: "_ltree_r_isparent", Require: requireAncestor},
				{Function: "_ltree_risparent", Commutator: "_ltree_r_risparent", Require: requireDescendant},
				{Function: "_ltq_regex", Commutator: "_ltq_rregex", Require: requirePattern},
				{Function: "_lt_q_regex", Commutator: "_lt_q_rregex", Require: requireAnyPattern},
				{Function: "_ltxtq_exec", Commutator: "_ltxtq_rexec", Require: requireTextQuery},
			}}},
		},
	}
}

func functions() []extension.Function {
	list := []extension.Function{
		extension.Define(95110, "nlevel", "ltree", "int4", "", nlevel),
		extension.Define(95111, "ltree2text", "ltree", "text", "", toText),
		extension.Define(95112, "text2ltree", "text", "ltree", "", fromText),
		extension.Define(95113, "subltree", "ltree,int4,int4", "ltree", "", subltree),
		extension.Define(95114, "subpath", "ltree,int4,int4", "ltree", "", subpath),
		extension.Define(95115, "subpath", "ltree,int4", "ltree", "", suffix),
		extension.Define(95116, "index", "ltree,ltree", "int4", "", index),
		extension.Define(95117, "index", "ltree,ltree,int4", "int4", "", indexFrom),
		extension.Define(95118, "ltree_addltree", "ltree,ltree", "ltree", "", concat, "||"),
		extension.Define(95119, "ltree_addtext", "ltree,text", "ltree", "", concat, "||"),
		extension.Define(95120, "ltree_textadd", "text,ltree", "ltree", "", concat, "||"),
		extension.Define(95121, "lca", "_ltree", "ltree", "", commonAncestorOfArray),
	}
	for n := 2; n <= 8; n++ {
		list = append(list, extension.Define(95120+uint32(n), "lca", "ltree"+strings.Repeat(",ltree", n-1), "ltree", "", commonAncestor))
	}
	return list
}

// operators returns the functions that test paths. In PostgreSQL, the operators that start with ^ avoid indexes.
func operators() []extension.Function {
	ancestor, descendant := condition(isAncestor), condition(isDescendant)
	pattern, anyPattern, text := condition(matchesPattern), condition(matchesAnyPattern), condition(matchesTextQuery)
	return []extension.Function{
		extension.Define(95130, "ltree_isparent", "ltree,ltree", "bool", "", ancestor.holds, "@>", "^@>"),
		extension.Define(95131, "ltree_risparent", "ltree,ltree", "bool", "", descendant.holds, "<@", "^<@"),
		extension.Define(95132, "ltq_regex", "ltree,lquery", "bool", "", pattern.holds, "~", "^~"),
		extension.Define(95133, "ltq_rregex", "lquery,ltree", "bool", "", pattern.holdsCommuted, "~", "^~"),
		extension.Define(95134, "lt_q_regex", "ltree,_lquery", "bool", "", anyPattern.holds, "?", "^?"),
		extension.Define(95135, "lt_q_rregex", "_lquery,ltree", "bool", "", anyPattern.holdsCommuted, "?", "^?"),
		extension.Define(95136, "ltxtq_exec", "ltree,ltxtquery", "bool", "", text.holds, "@", "^@"),
		extension.Define(95137, "ltxtq_rexec", "ltxtquery,ltree", "bool", "", text.holdsCommuted, "@", "^@"),

		extension.Define(95140, "_ltree_isparent", "_ltree,ltree", "bool", "", ancestor.holds, "@>", "^@>"),
		extension.Define(95141, "_ltree_r_isparent", "ltree,_ltree", "bool", "", ancestor.holdsCommuted, "<@", "^<@"),
		extension.Define(95142, "_ltree_risparent", "_ltree,ltree", "bool", "", descendant.holds, "<@", "^<@"),
		extension.Define(95143, "_ltree_r_risparent", "ltree,_ltree", "bool", "", descendant.holdsCommuted, "@>", "^@>"),
		extension.Define(95144, "_ltq_regex", "_ltree,lquery", "bool", "", pattern.holds, "~", "^~"),
		extension.Define(95145, "_ltq_rregex", "lquery,_ltree", "bool", "", pattern.holdsCommuted, "~", "^~"),
		extension.Define(95146, "_lt_q_regex", "_ltree,_lquery", "bool", "", anyPattern.holds, "?", "^?"),
		extension.Define(95147, "_lt_q_rregex", "_lquery,_ltree", "bool", "", anyPattern.holdsCommuted, "?", "^?"),
		extension.Define(95148, "_ltxtq_exec", "_ltree,ltxtquery", "bool", "", text.holds, "@", "^@"),
		extension.Define(95149, "_ltxtq_rexec", "ltxtquery,_ltree", "bool", "", text.holdsCommuted, "@", "^@"),

		extension.Define(95150, "_ltree_extract_isparent", "_ltree,ltree", "ltree", "", ancestor.firstMatch, "?@>"),
		extension.Define(95151, "_ltree_extract_risparent", "_ltree,ltree", "ltree", "", descendant.firstMatch, "?<@"),
		extension.Define(95152, "_ltq_extract_regex", "_ltree,lquery", "ltree", "", pattern.firstMatch, "?~"),
		extension.Define(95153, "_ltxtq_extract_exec", "_ltree,ltxtquery", "ltree", "", text.firstMatch, "?@"),
	}
}
