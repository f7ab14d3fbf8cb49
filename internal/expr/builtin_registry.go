package expr

import (
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// functionDef defines one overload of a built-in function, like a row of pg_proc.
type functionDef struct {
	id   uint32
	name string
	args string // comma-separated type names; "..." precedes a variadic type
	ret  string
	// flags holds one letter per property: i, s or v (immutable, stable or volatile), n (not strict), h (requires
	// Env.Session) and o (callable only through an operator).
	flags string
	impl  any // nil if the function is not supported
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
	return t
}

func (t *builtinRegistry) addFunction(f *functionDef) {
	o := &Overload{ID: f.id, Name: f.name, Strict: true, Supported: f.impl != nil, impl: f.impl}
	if f.args != "" {
		for a := range strings.SplitSeq(f.args, ",") {
			rest, variadic := strings.CutPrefix(a, "...")
			o.Variadic = o.Variadic || variadic
			o.Args = append(o.Args, tableType(rest))
		}
	}
	o.Result = tableType(f.ret)
	hidden := false
	for _, c := range f.flags {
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
	t.byID[f.id] = o
	if !hidden {
		t.byName[f.name] = append(t.byName[f.name], o)
	}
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
	if fn.Session {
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
	e := castEntry{context: Explicit}
	switch f[2][0] {
	case 'i':
		e.context = Implicit
	case 'a':
		e.context = Assignment
	}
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
