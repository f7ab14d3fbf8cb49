package expr

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/searchfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
)

// samples returns sample values, including extreme ones, by type OID.
func samples(t *testing.T) map[uint32][]datum.Datum {
	texts := map[string][]string{
		"bool": {"t", "f"},
		"int2": {"0", "1", "-1", "32767", "-32768", "7"},
		"int4": {"0", "1", "-1", "2147483647", "-2147483648", "3", "100"},
		"int8": {"0", "1", "-1", "9223372036854775807", "-9223372036854775808", "12345"},
		"oid":  {"0", "4294967295", "23"}, "xid": {"0", "4294967295"}, "cid": {"0"}, "regclass": {"0", "1259"}, "regcollation": {"0", "950"},
		"char": {"", "r", "é"}, "oidvector": {"", "1 2"},
		"float4": {"0", "-0", "1.5", "-1", "3.4e38", "1e-40", "NaN", "Infinity", "-Infinity"},
		"float8": {"0", "-0", "0.5", "-1", "1.7e308", "5e-324", "NaN", "Infinity", "-Infinity", "180", "1e17"},
		"numeric": {"0", "1", "-1.50", "0.00000000000000000001", "1e100", "-1e30", "NaN", "Infinity", "-Infinity",
			"2.5", "99999999999999999999.9999", "1000"},
		"text": {"", "a", "abc", "%_%", `\`, "(", "[[:x:]]", "héllo wörld", "YYYY-MM-DD HH24:MI:SS.US TZ", "9,999.99S",
			"FM0V9EEEE", "2020-05-07", "{a,b}", "12", "hex", "base64", "year", "day", "UTC", "g", "a b,c", "RN", "PR9MI", "{}", "Day Month"},
		"bytea":       {"", `\x00`, `\xdeadbeef`},
		"uuid":        {"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
		"inet":        {"0.0.0.0", "10.1.2.3/8", "255.255.255.255", "::", "::1.2.3.4/0", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"},
		"cidr":        {"0.0.0.0/0", "10.0.0.0/8", "2001:db8::/32"},
		"macaddr":     {"08:00:2b:01:02:03"},
		"point":       {"(0,0)", "(1.5,-2)", "(1e308,NaN)"},
		"pg_lsn":      {"16/B374D848"},
		"xid8":        {"0", "18446744073709551615"},
		"timetz":      {"00:00+00", "24:00-15:59", "12:30:45.5+05:30"},
		"bit":         {"", "0", "101", "11111111111111111111111111111111111111111111111111111111111111111"},
		"varbit":      {"", "1", "0101"},
		"date":        {"2000-01-01", "infinity", "-infinity", "4713-01-01 BC", "5874897-12-31", "2020-02-29"},
		"time":        {"00:00", "24:00", "12:34:56.789"},
		"timestamp":   {"2000-01-01", "infinity", "-infinity", "4713-01-01 BC", "294276-12-31 23:59:59.999999", "2020-02-29 12:30:45.5"},
		"timestamptz": {"2000-01-01+00", "infinity", "-infinity", "4713-01-02 BC", "294276-12-31 00:00:00+00", "2020-02-29 12:30:45.5+00"},
		"interval":    {"0", "1 year 2 mons 3 days 04:05:06.7", "-178000000 years", "178000000 years", "2147483647 days", "-1 day", "2562047788 hours"},
		"json":        {"null", "1", `"a"`, `[]`, `[1,"a",[null]]`, `{"a":1,"b":{"c":[1,2]},"a":null}`},
		"jsonb":       {"null", "1", `"a"`, `[]`, `[1,"a",[null]]`, `{"a":1,"b":{"c":[1,2]}}`, "1e300", "true"},
		"jsonpath":    {"$", "$.a.b[*]", "strict $.**", "$[*] ? (@ > 0)", "$.size() + 1", "-$[last]", `$.** ? (@ starts with "a")`, "$.keyvalue()"},
		"tsvector":    {"", "a b", "a:1A,3 abc:2 b:16383"},
		"tsquery":     {"", "a", "!a", "a:*A & !b | abc", "a <-> (abc | !b)"},
		"regconfig":   {"simple", "english", "0"}, "regdictionary": {"simple", "german_stem", "0"},
		"_char": {"{}", "{a,B}", "{x}", "{NULL}"}, "_float4": {"{}", "{0,-1,0.5,1}", "{2,NaN,1,1}", "{1,1,1,NULL}"},
		"hstore": {"", "a=>1", `a=>NULL, ""=>t, "b c"=>"\"", abc=>1e5`},
		"ltree":  {"", "a", "a.b_c.É"}, "_ltree": {"{}", "{a,a.b}", "{NULL}", "{{a},{b}}"},
		"lquery": {"*", "a.*{1,2}", "!a|B@*%{,3}"}, "_lquery": {"{}", "{a,*.b}", "{NULL}"},
		"ltxtquery": {"a", "!a & (b% | É@*)"},
		"vector":    {"[0]", "[1,-2]", "[3e38,1e-45]"}, "halfvec": {"[0]", "[1,-2]", "[65504,6e-8]"},
		"citext": {"", "a", "Ab", "É", "ab,AB", "a%"},
		"tid":    {"(0,1)", "(4294967295,65535)", "(x)", "(x01610001)"},
		"_tid":   {"{}", `{"(0,1)",NULL,"(x01610001)"}`},
		"_text":  {"{}", "{a}", "{b,c,0}", "{NULL,a}", "{{a,b},{c,d}}"},
		"_int4":  {"{}", "{1}", "{3,NULL,1}", "[5:6]={1,2}", "{{1,2},{3,4}}", "{1000000000}", "{-1}"},
		"_int8":  {"{}", "{1}", "{1,2}", "{-9223372036854775808,9223372036854775807}"},
		"_name":  {"{a}"},
	}
	for _, r := range datum.RangeTypes {
		texts[r.Range.Name()] = []string{"empty", "(,)", strings.Trim(disjointRanges(r.Range, 1), "{}")}
		texts[r.Multirange.Name()] = []string{"{}", "{(,)}", disjointRanges(r.Range, 3)}
	}
	for alias, of := range map[string]string{"varchar": "text", "bpchar": "text", "name": "text"} {
		texts[alias] = texts[of]
	}
	out := map[uint32][]datum.Datum{}
	for name, list := range texts {
		typ := tableType(name)
		for _, s := range list {
			v, err := datum.ParseText(s, typ, nil)
			if err != nil {
				t.Fatalf("%s %q: %v", name, s, err)
			}
			out[typ.OID] = append(out[typ.OID], v)
		}
	}
	for _, typ := range []datum.Type{datum.NodeTree, datum.ACLItem} {
		out[typ.OID] = []datum.Datum{datum.NewText("a")}
	}
	list, _ := datum.ACLItem.Array()
	out[list.OID] = []datum.Datum{datum.NewArray(datum.ACLItem, nil), datum.NewArray(datum.ACLItem, []datum.Datum{datum.NewText("a=r*w/b"), datum.Null})}
	out[anEnum.OID] = []datum.Datum{datum.NewEnum(1, "a"), datum.NewEnum(2, "b")}
	out[datum.RegClass.OID] = []datum.Datum{datum.NewInt(0), datum.NewInt(1259)}
	out[datum.Record.OID] = []datum.Datum{testRow(t), testRow(t, "a", ""), testRow(t, "b,c")}
	return out
}

// TestFunctionsNeverPanic calls every function with many combinations of values. Each call must return a value of
// the declared type or an SQL error.
func TestFunctionsNeverPanic(t *testing.T) {
	const seed = 5
	pool := samples(t)
	ids := make([]uint32, 0, len(builtins().byID))
	for id := range builtins().byID {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	rnd := rand.New(rand.NewPCG(seed, seed))
	for _, id := range ids {
		fn := builtins().byID[id]
		if !fn.Supported || fn.Name == "pg_sleep" {
			continue
		}
		for range effort.Pick(50, 400) {
			callAtRandom(t, rnd, fn, pool)
		}
	}
}

func callAtRandom(t *testing.T, rnd *rand.Rand, fn *Overload, pool map[uint32][]datum.Datum) {
	n := len(fn.Args)
	if fn.Variadic {
		n += rnd.IntN(3)
	}
	c, ok := expandVariadic(fn, n)
	if !ok {
		return
	}
	scalars := []datum.Type{datum.Int4, datum.Text, datum.Numeric, datum.Bool, datum.JSONB, datum.TimestampTZ}
	elem := []datum.Type{datum.Int4, datum.Text}[rnd.IntN(2)]
	array, _ := elem.Array()
	args := make([]Expr, n)
	var shown []string
	for i, a := range c.args {
		typ := a
		switch a.OID {
		case oidAny:
			typ = scalars[rnd.IntN(len(scalars))]
		case oidAnyArray, oidAnyCompatibleArray:
			typ = array
		case oidAnyElement, oidAnyNonArray, oidAnyCompatible, oidAnyCompatibleNon:
			typ = elem
		case oidAnyEnum:
			typ = anEnum
		case oidAnyRange, oidAnyMultirange:
			typ = with(a, datum.Int4)
		}
		list := pool[typ.OID]
		v := list[rnd.IntN(len(list))]
		if rnd.IntN(12) == 0 {
			v = datum.Null
		}
		args[i] = &Const{Value: v, Typ: typ}
		shown = append(shown, string(datum.AppendText(nil, v, typ, nil)))
	}
	defer func() {
		if r := recover(); r != nil {
			t.Fatalf("%s(%s): panic: %v", fn.Name, strings.Join(shown, "; "), r)
		}
	}()
	list, typ, err := coerceArgs(c, args)
	if err != nil {
		return
	}
	call, err := newCall(fn, list, typ, "")
	if err != nil {
		t.Fatal(fn.Name, err)
	}
	env := &Env{Env: sqlfn.Env{Format: &datum.Format{}, Session: &sqlfn.Session{}}}
	v, err := call.Eval(env)
	switch {
	case err != nil:
		if e := pgerror.As(err); e == nil || e.Code == pgerror.InternalError {
			t.Errorf("%s(%s): %v", fn.Name, strings.Join(shown, "; "), err)
		}
	case !v.IsNull() && typ != datum.Void && v.Kind() != typ.Kind():
		t.Errorf("%s(%s) returns a %v, declared %v", fn.Name, strings.Join(shown, "; "), v.Kind(), typ)
	case !v.IsNull() && typ != datum.Void:
		datum.AppendText(nil, v, typ, nil)
	}
	if len(env.stack) != 0 {
		t.Errorf("%s leaves %d values on the stack", fn.Name, len(env.stack))
	}
}

// A function that depends on the session must not be marked immutable, because partitions evaluate immutable
// functions and have no session.
func TestSessionFunctionsAreNotImmutable(t *testing.T) {
	for name, overloads := range builtins().byName {
		for _, fn := range overloads {
			if fn.Session && fn.Volatility == Immutable {
				t.Errorf("%s depends on the session, and is immutable", name)
			}
		}
	}
}

// Every operator and cast in the built-in tables has an implementing function, and nothing is declared twice.
func TestBuiltinTablesAreComplete(t *testing.T) {
	for line := range strings.Lines(operatorTable) {
		f := strings.Fields(line)
		if len(f) == 4 && builtins().byID[tableNumber(f[3])] == nil {
			t.Errorf("operator %s: function %s is not in the tables", f[0], f[3])
		}
	}
	for line := range strings.Lines(castTable) {
		f := strings.Fields(line)
		if len(f) == 3 && f[2][1] == 'f' && castFunctionOf(f[0], f[1]) == nil {
			t.Errorf("cast %s: no function", strings.TrimSpace(line))
		}
	}
	seen := map[string]bool{}
	ids := map[uint32]string{}
	for _, list := range functionTables() {
		for _, f := range list {
			key := f.Name + "(" + f.Args + ")"
			if rules := textfn.CaseRulesOf(f.ID); rules != textfn.UnicodeCase { // a variant has the signature of its original, and is not found by name
				key += " for the case rules " + strconv.Itoa(int(rules))
			}
			if slices.Contains(oidsOf(searchfn.AllAccentsFunctions()), f.ID) {
				key += " for all accents"
			}
			if seen[key] || ids[f.ID] != "" {
				t.Errorf("%s (%d) twice", key, f.ID)
			}
			seen[key], ids[f.ID] = true, key
			for _, a := range append(strings.Split(strings.ReplaceAll(f.Args, "...", ""), ","), f.Result) {
				if a != "" && tableType(a).OID == 0 {
					t.Errorf("%s: type %s", key, a)
				}
			}
		}
	}
	for i, a := range allAggregates() {
		for _, b := range allAggregates()[:i] {
			if a.ID == b.ID {
				t.Errorf("aggregate %d is declared twice", a.ID)
			}
		}
		if ids[a.ID] != "" {
			t.Errorf("aggregate %d is a function too", a.ID)
		}
	}
}

// TestCastsBetweenAllTypes casts the sample values between all pairs of types.
func TestCastsBetweenAllTypes(t *testing.T) {
	pool := samples(t)
	types := []datum.Type{datum.CharOf(3), datum.VarcharOf(2), datum.NumericOf(5, 2), datum.Timestamp.WithMod(1)}
	for oid := range pool {
		types = append(types, typeOf(oid))
	}
	slices.SortFunc(types, func(a, b datum.Type) int { return int(a.OID) - int(b.OID) })
	env := &Env{Env: sqlfn.Env{Format: &datum.Format{}}}
	for _, from := range types {
		for _, to := range types {
			for _, v := range pool[from.OID] {
				got, err := castValue(env, v, from.WithMod(-1), to, Explicit)
				if err == nil && !got.IsNull() && got.Kind() != to.Kind() {
					t.Errorf("%v to %v gives a %v", from, to, got.Kind())
				}
				if err != nil && pgerror.As(err) == nil {
					t.Errorf("%v to %v: %v", from, to, err)
				}
			}
		}
	}
}

// castValue converts a single value that is not part of an expression.
func castValue(env *Env, v datum.Datum, from, to datum.Type, ctx CoercionContext) (datum.Datum, error) {
	e, err := Coerce(&Const{Value: v, Typ: from}, to, ctx)
	if err != nil {
		return datum.Datum{}, err
	}
	return e.Eval(env)
}
