package expr

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/extension/hstore"
	"github.com/ssmr/ssmr/internal/sql/extension/ltree"
	"github.com/ssmr/ssmr/internal/sql/extension/vector"
)

// The tests in this file call every built-in function, operator and cast with the largest and most unusual
// arguments that its types allow. Each call must respect cancellation and memory limits.

// hostileSize sets the length of the long strings and long arrays that are used as arguments.
type hostileSize struct{ bytes, elements int }

var somePieces = hostileSize{5*sqlfn.PieceBytes + 3, 5 * sqlfn.PieceBytes / 64}

// testRow returns a record with the given text fields.
func testRow(t testing.TB, texts ...string) datum.Datum {
	row, fields := &datum.RowType{Names: texts}, []datum.Datum{}
	for _, s := range texts {
		row.Types, fields = append(row.Types, datum.Text), append(fields, datum.NewText(s))
	}
	d, err := datum.NewRecord(row, fields)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// hostileValues returns adversarial values of a type, with the short ones first.
func hostileValues(t testing.TB, typ datum.Type, size hostileSize) []datum.Datum {
	long := func(s string) datum.Datum { return datum.NewText(strings.Repeat(s, size.bytes/len(s))) }
	texts := func(list ...string) (values []datum.Datum) {
		for _, s := range list {
			v, err := datum.ParseText(s, typ, nil)
			if err != nil {
				t.Fatalf("%s %q: %v", typ, s, err)
			}
			values = append(values, v)
		}
		return values
	}
	ints := func(list ...int64) (values []datum.Datum) {
		for _, n := range list {
			values = append(values, datum.NewInt(n))
		}
		return values
	}
	switch typ.OID {
	case datum.Bool.OID:
		return []datum.Datum{datum.NewBool(true), datum.NewBool(false)}
	case datum.Int2.OID:
		return ints(0, 1, -1, 7, math.MaxInt16, math.MinInt16)
	case datum.Int4.OID:
		return ints(0, 1, -1, 3, int64(size.bytes/2), 1000000, math.MaxInt32, math.MinInt32)
	case datum.Int8.OID:
		return ints(0, 1, -1, 100, math.MaxInt64, math.MinInt64)
	case datum.OID.OID:
		return ints(0, 23, math.MaxUint32)
	case datum.XID.OID, datum.CID.OID, datum.RegClass.OID, datum.RegCollation.OID:
		return ints(0, 3, math.MaxUint32)
	case anEnum.OID:
		return []datum.Datum{datum.NewEnum(1, "a"), datum.NewEnum(2, "b")}
	case datum.QuotedChar.OID:
		return texts("", "r", "é")
	case datum.OIDVector.OID:
		return texts("", "1 23 4294967295")
	case datum.NodeTree.OID, datum.ACLItem.OID:
		return []datum.Datum{datum.NewText(""), long("a")}
	case datum.Float4.OID, datum.Float8.OID:
		return texts("0", "1.5", "-1", "1e30", "-1e-30", "NaN", "Infinity", "-Infinity")
	case datum.Numeric.OID:
		return texts("0", "1", "-2.5", "0.00000000000000000001", "NaN", "Infinity", strings.Repeat("9", 400)+".5",
			"1e-16383", "1e131071", strings.Repeat("7", 60000)+"."+strings.Repeat("3", 16383), "1."+strings.Repeat("0", 16000))
	case datum.TID.OID:
		return append(texts("(0,1)", "(x)"), datum.NewByteString("\x01"+strings.Repeat("a", size.bytes)+"\x00\x01"))
	case datum.CIText.OID:
		return append(texts("", "a", "É", `\`, "%", "g"), datum.NewCIText(strings.Repeat("Aé", size.bytes/3)), datum.NewCIText(strings.Repeat("aÉ", size.bytes/3)+"("))
	case datum.Text.OID, datum.Varchar.OID, datum.Char.OID, datum.Unknown.OID:
		return append(texts("", "a", "é", " ", `\`, "%", "_", "2020-01-01", "UTF8", "hex", "base64", "escape", "year", "UTC", "g", "9,999.99", "YYYY-MM-DD"),
			long("a"), long("é"), long("ab "), long(`\`), long("%a_"), long("'\""), long("1"), long("(a|b)*"), datum.NewText("%"+strings.Repeat("a", size.bytes/2)+"_b%"))
	case datum.Name.OID:
		return texts("", "name", "UTF8", strings.Repeat("n", 63))
	case datum.Bytea.OID:
		return []datum.Datum{datum.NewByteString(""), datum.NewByteString("\x00\xff"), datum.NewByteString(strings.Repeat("\xff", size.bytes)),
			datum.NewByteString(strings.Repeat("a\\", size.bytes/2))}
	case datum.XID8.OID:
		return texts("0", "3", "18446744073709551615")
	case datum.UUID.OID:
		return texts("00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff")
	case datum.Inet.OID:
		return texts("1.2.3.4/8", "::", "255.255.255.255")
	case datum.CIDR.OID:
		return texts("1.2.0.0/16", "::/0", "255.255.255.255/32")
	case datum.RegConfig.OID:
		return texts("simple", "english", "russian")
	case datum.RegDictionary.OID:
		return texts("simple", "english_stem")
	case datum.TSVector.OID:
		var many strings.Builder
		for i := range min(size.bytes/32, 50000) {
			fmt.Fprintf(&many, "a%d:%d,%dA ", i, 1+i%9000, 2+i%9000)
		}
		return texts("", "a ab:1,2", many.String())
	case datum.TSQuery.OID:
		return texts("", "a", "!ab", "a:* & a1:*", strings.Repeat("a:* <-> ", 500)+"ab", strings.Repeat("!ab & z | ", 4000)+"a")
	case datum.LSN.OID:
		return texts("0/0", "FFFFFFFF/FFFFFFFF")
	case datum.Point.OID:
		return texts("(0,0)", "(1.7e308,-1.7e308)", "(5e-324,NaN)", "(Infinity,-Infinity)")
	case hstore.Type.OID:
		var many strings.Builder
		for i := range size.bytes / 32 {
			fmt.Fprintf(&many, "a%d=>%d,", i, i)
		}
		return texts("", "a=>NULL", many.String(), "a=>"+strings.Repeat(`\\`, size.bytes/2))
	case ltree.Type.OID:
		return texts("", "a", strings.Repeat("a.", min(size.bytes/2, 65534))+"b", strings.Repeat(strings.Repeat("a_", 500)+".", size.bytes/1001)+"a")
	case ltree.PatternType.OID:
		return texts("*", strings.Repeat("*.a.", 30000)+"c", "*."+strings.Repeat(strings.Repeat("b_", 500)+"%@|", 150)+"c.*")
	case ltree.TextQueryType.OID:
		return texts("a", strings.Repeat("c_b%@ | ", 1000)+"c", strings.Repeat("!", 1000)+"a")
	case vector.Type.OID, vector.HalfType.OID:
		return texts("[0]", "["+strings.Repeat("65504,", 15999)+"-1e-7]")
	case datum.MACAddr.OID:
		return texts("00:00:00:00:00:00", "ff:ff:ff:ff:ff:ff")
	case datum.TimeTZ.OID:
		return texts("00:00+15:59", "24:00-15:59")
	case datum.Bit.OID, datum.Varbit.OID:
		return []datum.Datum{datum.NewByteString("1"), datum.NewByteString(strings.Repeat("10", size.bytes/2))}
	case datum.Date.OID:
		return texts("2000-01-01", "4713-01-01 BC", "5874897-12-31", "infinity", "-infinity")
	case datum.Time.OID:
		return texts("00:00", "24:00", "23:59:59.999999")
	case datum.Timestamp.OID, datum.TimestampTZ.OID:
		return texts("2000-01-01", "4713-11-25 BC", "294276-12-31 23:59:59", "infinity", "-infinity")
	case datum.Interval.OID:
		return texts("0", "1 mon", "-1 us", "178000000 years", "-178000000 years", "1 year 2 mons 3 days 04:05:06.7")
	case datum.JSONPath.OID:
		return texts("$", "$.**", "$.** ? (@.** == 1)", "strict $[*].type()", "$.**.** ? (exists(@.**))", `$.** ? (@ like_regex "(a|aa)*b")`,
			"(1e300 * 1e300) % 0.1", "$[0 to last].size() * -2", "$.**.keyvalue().double()")
	case datum.JSON.OID, datum.JSONB.OID:
		deep := strings.Repeat("[", 900) + strings.Repeat("]", 900)
		return texts("null", "1", `"a"`, "{}", "[]", `{"a": {"b": [1, 2, {"c": null}]}}`, deep,
			"["+strings.Repeat(`"a", `, size.bytes/5)+`1]`, `["`+strings.Repeat("a", size.bytes)+`"]`,
			"["+strings.Repeat("["+deep+", 1], ", size.bytes/2000)+"1]", `{"a": "`+strings.Repeat(`\n`, size.bytes/2)+`"}`)
	}
	if typ.Kind() == datum.KindRange {
		if typ.IsMultirange() {
			return texts("{}", "{(,)}", disjointRanges(typ, min(size.bytes/64, 2000)))
		}
		return texts("empty", "(,)", strings.Trim(disjointRanges(typ, 1), "{}"))
	}
	if typ.OID == datum.Record.OID {
		return []datum.Datum{testRow(t), testRow(t, "a", strings.Repeat(`\"`, min(size.bytes/2, 12<<20))), testRow(t, slices.Repeat([]string{"a,"}, min(size.bytes/64, somePieces.elements))...)}
	}
	elem, ok := typ.Elem()
	if !ok {
		return nil
	}
	values := hostileValues(t, elem, size)
	last := values[len(values)-1]
	return []datum.Datum{
		datum.NewArray(elem, values[max(len(values)-3, 0):][:1]), // for int4, this element is one million
		datum.NewArray(elem, nil), datum.NewArray(elem, slices.Clone(values[:2])), datum.NewArray(elem, []datum.Datum{{}, values[0]}),
		datum.NewArray(elem, slices.Repeat(values[:1], size.elements)), datum.NewArray(elem, slices.Repeat([]datum.Datum{last}, 40)),
		datum.NewArrayDims(elem, []datum.Dim{{Len: 2, Lower: -5}, {Len: 3, Lower: 0}}, slices.Repeat(values[:2], 3)),
	}
}

// disjointRanges returns the literal of a multirange with n ranges.
func disjointRanges(typ datum.Type, n int) string {
	pattern, list := "[%d,%d]", make([]string, n)
	if typ.RangeType().Subtype.IsDateTime() {
		pattern = "[%d-01-01,%d-06-01]"
	}
	for i := range list {
		list[i] = fmt.Sprintf(pattern, 2000+2*i, 2000+2*i)
	}
	return "{" + strings.Join(list, ",") + "}"
}

// concrete returns a concrete type to substitute for a polymorphic one. It returns other types unchanged.
func concrete(d datum.Type) datum.Type {
	switch d.OID {
	case oidAny, oidAnyElement, oidAnyNonArray, oidAnyCompatible, oidAnyCompatibleNon:
		return datum.Text
	case oidAnyArray, oidAnyCompatibleArray:
		return datum.TextArray
	case oidAnyEnum:
		return anEnum
	case oidAnyRange, oidAnyMultirange:
		return with(d, datum.Numeric)
	}
	return d
}

// anEnum is the enum type that tests use for anyenum arguments.
var anEnum = datum.Type{OID: datum.EnumOID(1), Mod: -1}

// stopper is an Env.Interrupt that starts to fail after a given number of checks.
type stopper struct {
	looks  int // remaining checks that succeed
	failed int // checks that have failed
}

var errStopped = errors.New("stopped")

func (s *stopper) Err() error {
	if s.looks--; s.looks >= 0 {
		return nil
	}
	s.failed++
	return errStopped
}

func allocated() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// hostileCall is an expression with parameters, together with the parameter values.
type hostileCall struct {
	name string
	e    Expr
	args []datum.Datum
}

func (h *hostileCall) String() string {
	var b strings.Builder
	b.WriteString(h.name)
	for _, a := range h.args {
		s := "NULL"
		if !a.IsNull() {
			s = datum.TextOf(a, datum.Type{}, nil)
		}
		fmt.Fprintf(&b, " %.20q(%d)", s, len(s))
	}
	return b.String()
}

func (h *hostileCall) size() (n int64) {
	for _, a := range h.args {
		n += int64(sqlfn.TextSize(a, datum.Type{}))
	}
	return n
}

// check verifies that the call does not panic, and that it respects cancellation and memory limits.
func (h *hostileCall) check(t *testing.T) {
	defer func() {
		if p := recover(); p != nil {
			t.Errorf("%s: panic: %v", h, p)
		}
	}()
	session := &sqlfn.Session{}
	// After an interrupt, the call must stop promptly and return the interrupt's error.
	for _, looks := range []int{1, 4} {
		env := &Env{Params: h.args, Env: sqlfn.Env{Session: session}}
		stop := &stopper{looks: looks}
		env.Interrupt = stop
		_, err := h.e.Eval(env)
		if stop.failed > 0 && !errors.Is(err, errStopped) {
			t.Errorf("%s: was stopped, and returned %v", h, err)
		}
		if stop.failed > 100 {
			t.Errorf("%s: made %d more cancellation checks after it was canceled", h, stop.failed)
		}
		if stop.failed == 0 {
			break
		}
	}
	if h.e.Type() == datum.Numeric {
		return // numerics are small, and their intermediate results are short-lived
	}
	// A call must not build a large value before it has reserved the memory. The runtime may count earlier
	// allocations late, so a call that appears to allocate too much is measured again.
	var grown int64
	var err error
	for range 5 {
		env := &Env{Params: h.args, Env: sqlfn.Env{Session: session, Reserve: func(int64) error { return errStopped }}}
		env.Interrupt = &stopper{looks: 400}
		before := allocated()
		_, err = h.e.Eval(env)
		if grown = int64(allocated() - before); grown <= 6*h.size()+(2<<20) {
			return
		}
	}
	t.Errorf("%s: allocated %d bytes although its reservation failed; %v", h, grown, err)
}

// forEveryFunction generates calls of all built-in functions and passes them to each. If only is not empty, it
// skips functions with other names.
func forEveryFunction(t testing.TB, size hostileSize, only string, each func(h *hostileCall)) {
	ids := make([]uint32, 0, len(builtins().byID))
	for id, fn := range builtins().byID {
		if fn.Supported && (only == "" || only == fn.Name) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	known := map[datum.Type][]datum.Datum{}
	for _, id := range ids {
		fn, rnd := builtins().byID[id], rand.New(rand.NewPCG(5, uint64(id)))
		values := make([][]datum.Datum, len(fn.Args))
		params := make([]Expr, len(fn.Args))
		for i, a := range fn.Args {
			typ := concrete(a)
			if fn.Variadic && i == len(fn.Args)-1 && typ.IsArray() {
				typ, _ = typ.Elem()
			}
			params[i] = NewParam(i, typ)
			if known[typ] == nil {
				known[typ] = hostileValues(t, typ, size)
			}
			if values[i] = known[typ]; len(values[i]) == 0 {
				t.Fatalf("%s: no values of type %s", fn.Name, typ)
			}
		}
		call, err := newCall(fn, params, concrete(fn.Result), "")
		if err != nil {
			t.Fatalf("%s: %v", fn.Name, err)
		}
		for range min(10, 4<<(2*len(values))) {
			args := make([]datum.Datum, len(values))
			for i := range args {
				if args[i] = values[i][rnd.IntN(len(values[i]))]; rnd.IntN(20) == 0 {
					args[i] = datum.Datum{}
				}
			}
			each(&hostileCall{fmt.Sprintf("%s(%d)", fn.Name, id), call, args})
		}
	}
}

func TestEveryFunctionRespectsResourceLimits(t *testing.T) {
	called := 0
	forEveryFunction(t, somePieces, "", func(h *hostileCall) {
		h.check(t)
		called++
	})
	if called < 4000 {
		t.Errorf("only %d calls", called)
	}
}

// Results of immutable functions are computed once and stored in indexes, so they must not depend on the session's
// time zone or output styles.
func TestImmutableFunctionsIgnoreSettings(t *testing.T) {
	zone, err := time.LoadLocation("America/New_York")
	if err != nil {
		t.Fatal(err)
	}
	forEveryFunction(t, somePieces, "", func(h *hostileCall) {
		if VolatilityOf(h.e) != Immutable || h.size() > 1000 {
			return
		}
		eval := func(f *datum.Format) (datum.Datum, error) {
			return h.e.Eval(&Env{Params: h.args, Env: sqlfn.Env{Format: f, Interrupt: &stopper{looks: 1}, Reserve: func(int64) error { return errStopped }}})
		}
		one, err1 := eval(nil)
		other, err2 := eval(&datum.Format{Location: zone, DateOrder: datum.DMY, IntervalStyle: datum.IntervalISO8601})
		typ := h.e.Type()
		if (err1 == nil) != (err2 == nil) || err1 == nil && datum.TextOf(one, typ, nil) != datum.TextOf(other, typ, nil) {
			t.Errorf("%s: %v, %v; with other settings %v, %v", h, one, err1, other, err2)
		}
	})
}
