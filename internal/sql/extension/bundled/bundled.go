// Package bundled lists the extensions that CREATE EXTENSION accepts, and finds their objects by name.
package bundled

import (
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension"
	"github.com/ssmr/ssmr/internal/sql/extension/hstore"
	"github.com/ssmr/ssmr/internal/sql/extension/ltree"
	"github.com/ssmr/ssmr/internal/sql/extension/vector"
)

// All returns the extensions. Callers must not modify them.
var All = sync.OnceValue(func() []*extension.Extension {
	return []*extension.Extension{
		{Name: "plpgsql", Version: "1.0", About: "PL/pgSQL procedural language"}, // older dumps set exactly this comment
		{Name: "btree_gin", Version: "1.3", About: "scalar columns in gin indexes"},
		{Name: "btree_gist", Version: "1.7", About: "scalar columns in gist indexes and exclusion constraints", OperatorClasses: btreeGistClasses()},
		{Name: "citext", Version: "1.6", About: "a text type whose comparisons ignore case", HasOperators: true,
			OperatorClasses: []extension.OperatorClass{
				{Name: "citext_ops", Method: "btree", Type: datum.CIText, Default: true},
				{Name: "citext_ops", Method: "hash", Type: datum.CIText, Default: true},
				{Name: "citext_pattern_ops", Method: "btree", Type: datum.CIText},
			}},
		{Name: "fuzzystrmatch", Version: "1.1", About: "edit distances and phonetic codes",
			BuiltinFunctions: strings.Fields("levenshtein levenshtein_less_equal soundex text_soundex difference metaphone dmetaphone dmetaphone_alt")},
		hstore.Extension(),
		ltree.Extension(),
		{Name: "moddatetime", Version: "1.0", About: "a trigger function that stores the time of each update", Untrusted: true,
			BuiltinFunctions: []string{"moddatetime"}},
		{Name: "pg_stat_statements", Version: "1.10", About: "call counts and timings for each kind of statement", Untrusted: true,
			BuiltinFunctions: []string{"pg_stat_statements", "pg_stat_statements_reset"}},
		{Name: "pg_trgm", Version: "1.6", About: "fuzzy matching of text by its sequences of three characters", HasOperators: true,
			BuiltinFunctions: strings.Fields(`show_trgm similarity similarity_op similarity_dist show_limit set_limit
				word_similarity word_similarity_op word_similarity_commutator_op word_similarity_dist_op word_similarity_dist_commutator_op
				strict_word_similarity strict_word_similarity_op strict_word_similarity_commutator_op strict_word_similarity_dist_op
				strict_word_similarity_dist_commutator_op`),
			OperatorClasses: []extension.OperatorClass{
				{Name: "gin_trgm_ops", Method: "gin", Type: datum.Text},
				{Name: "gist_trgm_ops", Method: "gist", Type: datum.Text},
			}},
		{Name: "pgcrypto", Version: "1.3", About: "digests, password hashes and random bytes",
			BuiltinFunctions: strings.Fields("digest hmac crypt gen_salt gen_random_bytes gen_random_uuid")},
		{Name: "unaccent", Version: "1.1", About: "conversion of accented letters to plain ones", BuiltinFunctions: []string{"unaccent"}},
		{Name: "uuid-ossp", Version: "1.1", About: "the uuid_generate functions",
			BuiltinFunctions: strings.Fields(`uuid_generate_v1 uuid_generate_v1mc uuid_generate_v3 uuid_generate_v4 uuid_generate_v5
				uuid_generate_v7 uuid_nil uuid_ns_dns uuid_ns_oid uuid_ns_url uuid_ns_x500`)},
		vector.Extension(),
	}
})

func btreeGistClasses() []extension.OperatorClass {
	anyEnum := datum.Type{OID: 3500, Mod: -1}
	var classes []extension.OperatorClass
	add := func(name string, t datum.Type) {
		classes = append(classes, extension.OperatorClass{Name: "gist_" + name + "_ops", Method: "gist", Type: t, Default: true})
	}
	for _, t := range []datum.Type{
		datum.Bit, datum.Bool, datum.Char, datum.Bytea, datum.CIDR, datum.Date, datum.Float4, datum.Float8, datum.Inet, datum.Int2, datum.Int4,
		datum.Int8, datum.Interval, datum.MACAddr, datum.Numeric, datum.OID, datum.Text, datum.Time, datum.Timestamp, datum.TimestampTZ,
		datum.TimeTZ, datum.UUID,
	} {
		add(t.Name(), t)
	}
	add("enum", anyEnum)
	add("vbit", datum.Varbit)
	return classes
}

// Named returns the extension with the given name, or nil.
func Named(name string) *extension.Extension {
	if i := slices.IndexFunc(All(), func(x *extension.Extension) bool { return x.Name == name }); i >= 0 {
		return All()[i]
	}
	return nil
}

// Class is an operator class with its extension.
type Class struct {
	extension.OperatorClass
	Extension string
}

// Method is an access method with its extension.
type Method struct {
	extension.AccessMethod
	Extension string
}

type objects struct {
	functions    map[string]string // the values name extensions
	setFunctions map[string]*extension.SetFunction
	classes      []Class
	methods      []Method
}

var index = sync.OnceValue(func() *objects {
	o := &objects{functions: map[string]string{}, setFunctions: map[string]*extension.SetFunction{}}
	for _, x := range All() {
		for _, name := range x.BuiltinFunctions {
			o.functions[name] = x.Name
		}
		for _, f := range x.Functions {
			o.functions[f.Name] = x.Name
		}
		for i, f := range x.SetFunctions {
			o.functions[f.Name] = x.Name
			o.setFunctions[f.Name] = &x.SetFunctions[i]
		}
		for _, c := range x.OperatorClasses {
			o.classes = append(o.classes, Class{c, x.Name})
		}
		for _, m := range x.AccessMethods {
			o.methods = append(o.methods, Method{m, x.Name})
		}
	}
	return o
})

// OfFunction returns the name of the extension that the named functions belong to, or "" if there is none.
func OfFunction(name string) string { return index().functions[name] }

// SetFunction returns the set-returning function with the given name, or nil.
func SetFunction(name string) *extension.SetFunction { return index().setFunctions[name] }

// Classes returns the operator classes of all extensions.
func Classes() []Class { return index().classes }

// ClassOf returns the position in Classes of an index key's operator class, or -1 if no extension provides it. If name is
// empty, that is the default class for the key's type.
func ClassOf(method, name string, key datum.Type) int {
	return slices.IndexFunc(Classes(), func(c Class) bool {
		return c.Method == method && (c.Name == name || name == "" && c.Default && c.Type.Is(key))
	})
}

// OfClass returns the name of the extension that has an operator class of the given name, or "" if there is none.
func OfClass(name string) string {
	if i := slices.IndexFunc(Classes(), func(c Class) bool { return c.Name == name }); i >= 0 {
		return Classes()[i].Extension
	}
	return ""
}

// Methods returns the access methods of all extensions.
func Methods() []Method { return index().methods }

// MethodNamed returns the access method with the given name, or nil if no extension provides it.
func MethodNamed(name string) *Method {
	if i := slices.IndexFunc(Methods(), func(m Method) bool { return m.Name == name }); i >= 0 {
		return &Methods()[i]
	}
	return nil
}
