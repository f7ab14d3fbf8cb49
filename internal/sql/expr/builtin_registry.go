package expr

import (
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/internal/sql/expr/arrayfn"
	"github.com/ssmr/ssmr/internal/sql/expr/bitfn"
	"github.com/ssmr/ssmr/internal/sql/expr/castfn"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/expr/contribfn"
	"github.com/ssmr/ssmr/internal/sql/expr/enumfn"
	"github.com/ssmr/ssmr/internal/sql/expr/formatfn"
	"github.com/ssmr/ssmr/internal/sql/expr/fuzzyfn"
	"github.com/ssmr/ssmr/internal/sql/expr/geofn"
	"github.com/ssmr/ssmr/internal/sql/expr/jsonfn"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/netfn"
	"github.com/ssmr/ssmr/internal/sql/expr/rangefn"
	"github.com/ssmr/ssmr/internal/sql/expr/rowfn"
	"github.com/ssmr/ssmr/internal/sql/expr/searchfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/systemfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/expr/timefn"
	"github.com/ssmr/ssmr/internal/sql/extension"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// functionTables returns the definitions of all built-in functions. This package imports every family, so the
// registry is complete in any program that can decode an expression.
func functionTables() [][]sqlfn.Def {
	return [][]sqlfn.Def{
		mathfn.Functions(), textfn.Functions(), timefn.Functions(), formatfn.Functions(), jsonfn.Functions(),
		arrayfn.Functions(), systemfn.Functions(), enumfn.Functions(), rowfn.Functions(), collatefn.Functions(), netfn.Functions(),
		bitfn.Functions(), rangefn.Functions(), contribfn.Functions(), bloomFunctions(), pretendFunctions(),
		searchfn.Functions(), searchfn.AllAccentsFunctions(), fuzzyfn.Functions(), systemfn.InquiryFunctions(), geofn.Functions(), systemfn.TransactionIDFunctions(),
		systemfn.MessageFunctions(),
		systemfn.SubtableFunctions(), textfn.PartitionHashFunctions(),
	}
}

// builtinRegistry indexes the built-in functions, operators and casts for lookup.
type builtinRegistry struct {
	byID      map[uint32]*Overload
	byName    map[string][]*Overload
	operators map[operatorKey][]overloadCandidate
	casts     map[castKey]castEntry
}

type operatorKey struct {
	op    string
	arity int
}

// builtins returns the registry, building it on first use.
var builtins = sync.OnceValue(buildRegistry)

func buildRegistry() *builtinRegistry {
	t := &builtinRegistry{
		byID:      map[uint32]*Overload{},
		byName:    map[string][]*Overload{},
		operators: map[operatorKey][]overloadCandidate{},
		casts:     map[castKey]castEntry{},
	}
	for _, list := range functionTables() {
		for i := range list {
			t.addFunction(&list[i])
		}
	}
	for line := range strings.Lines(operatorTable) {
		t.addOperator(strings.Fields(line))
	}
	for line := range strings.Lines(castTable) {
		t.addCast(strings.Fields(line))
	}
	for _, x := range bundled.All() {
		t.addExtension(x)
	}
	return t
}

func (t *builtinRegistry) addExtension(x *extension.Extension) {
	for _, f := range x.Functions {
		fn := t.addFunction(&f.Def)
		fn.Extension = x.Name
		for _, op := range f.Operators {
			key := operatorKey{op, len(fn.Args)}
			t.operators[key] = append(t.operators[key], overloadCandidate{fn, fn.Args})
		}
	}
	for _, c := range x.Casts {
		t.casts[castKey{tableType(c.From).OID, tableType(c.To).OID}] = castEntry{castContext(c.Context), byFunction, c.Convert}
	}
}

// allAggregates returns the definitions of all aggregate functions, including those of extensions.
var allAggregates = sync.OnceValue(func() []aggfn.Def {
	list := slices.Clone(aggfn.Aggregates[:])
	for _, x := range bundled.All() {
		list = append(list, x.Aggregates...)
	}
	return list
})

func (t *builtinRegistry) addFunction(f *sqlfn.Def) *Overload {
	o := &Overload{ID: f.ID, Name: f.Name, Strict: true, Supported: f.Impl != nil, impl: f.Impl}
	if f.Args != "" {
		for a := range strings.SplitSeq(f.Args, ",") {
			rest, variadic := strings.CutPrefix(a, "...")
			o.Variadic = o.Variadic || variadic
			o.Args = append(o.Args, tableType(rest))
		}
	}
	o.Result = tableType(f.Result)
	hidden := false
	for _, c := range f.Flags {
		switch c {
		case 's':
			o.Volatility = Stable
		case 'v':
			o.Volatility = Volatile
		case 'n':
			o.Strict = false
		case 'h':
			o.Session = true
		case 'o':
			hidden = true
		}
	}
	t.byID[f.ID] = o
	if !hidden {
		t.byName[f.Name] = append(t.byName[f.Name], o)
	}
	return o
}

// addOperator adds a line of operatorTable, whose fields are "op left right function". left is - for a prefix
// operator.
func (t *builtinRegistry) addOperator(f []string) {
	if len(f) != 4 {
		return
	}
	fn := t.byID[tableNumber(f[3])]
	if fn == nil {
		return
	}
	c := overloadCandidate{fn: fn}
	if f[1] != "-" {
		c.args = append(c.args, tableType(f[1]))
	}
	c.args = append(c.args, tableType(f[2]))
	key := operatorKey{f[0], len(c.args)}
	t.operators[key] = append(t.operators[key], c)
}

// addCast adds a line of castTable. The fields are the source type, the target type, and two letters for the
// context and the method.
func (t *builtinRegistry) addCast(f []string) {
	if len(f) != 3 {
		return
	}
	e := castEntry{context: castContext(f[2][0])}
	switch f[2][1] {
	case 'f':
		e.method, e.fn = byFunction, castFunctionOf(f[0], f[1])
		if e.fn == nil {
			return
		}
	case 'i':
		e.method = byText
	}
	t.casts[castKey{tableType(f[0]).OID, tableType(f[1]).OID}] = e
}

// castContext converts a value of pg_cast.castcontext.
func castContext(letter byte) CoercionContext {
	switch letter {
	case 'i':
		return Implicit
	case 'a':
		return Assignment
	}
	return Explicit
}

// tableType returns the type for a name used in the function, operator and cast tables.
func tableType(name string) datum.Type {
	switch name {
	case "any":
		return typeOf(oidAny)
	case "anyarray":
		return typeOf(oidAnyArray)
	case "anyelement":
		return typeOf(oidAnyElement)
	case "anynonarray":
		return typeOf(oidAnyNonArray)
	case "anyenum":
		return typeOf(oidAnyEnum)
	case "anyrange":
		return typeOf(oidAnyRange)
	case "anymultirange":
		return typeOf(oidAnyMultirange)
	case "anycompatible":
		return typeOf(oidAnyCompatible)
	case "anycompatiblearray":
		return typeOf(oidAnyCompatibleArray)
	case "anycompatiblenonarray":
		return typeOf(oidAnyCompatibleNon)
	}
	if t, err := datum.ByName(name, nil); err == nil {
		return t
	}
	return datum.Type{Mod: -1}
}

func tableNumber(s string) (n uint32) {
	for _, c := range s {
		n = n*10 + uint32(c-'0')
	}
	return n
}

// functionByID returns the function that an encoded expression refers to.
func functionByID(id uint32) (*Overload, error) {
	if fn := builtins().byID[id]; fn != nil && fn.Supported {
		return fn, nil
	}
	return nil, pgerror.New(pgerror.DataCorrupted, "unknown function %d in a stored expression", id)
}

// castFunctionOf returns the implementation of a cast. OID alias types such as regclass use the casts of oid,
// except that a cast from a string looks up the name.
func castFunctionOf(from, to string) sqlfn.MeteredFn1 {
	f, t := tableType(from), tableType(to)
	if t.IsOIDAlias() && f.IsString() {
		return func(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return env.Parse(v.Text(), t) }
	}
	if t.IsMultirange() {
		return rangefn.ToMultirange
	}
	if f.IsOIDAlias() {
		from = "oid"
	}
	if t.IsOIDAlias() {
		to = "oid"
	}
	return castfn.Casts[from+" "+to]
}
