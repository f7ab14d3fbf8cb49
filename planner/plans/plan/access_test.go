package plan

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// TestCeiling checks that a value that a key column cannot represent matches no row, and is rounded correctly when
// used as a range bound.
func TestCeiling(t *testing.T) {
	num := func(s string) datum.Datum {
		d, err := datum.ParseText(s, datum.Numeric, nil)
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	for _, c := range []struct {
		in   datum.Datum
		t    datum.Type
		want int64
		how  conversionResult
	}{
		{datum.NewInt(5), datum.Int2, 5, isExact},
		{datum.NewInt(math.MaxInt16 + 1), datum.Int2, 0, aboveAll},
		{datum.NewInt(math.MinInt16 - 1), datum.Int2, 0, belowAll},
		{datum.NewInt(math.MaxInt32 + 1), datum.Int4, 0, aboveAll},
		{datum.NewInt(math.MinInt64), datum.Int8, math.MinInt64, isExact},
		{num("5"), datum.Int4, 5, isExact},
		{num("5.000"), datum.Int4, 5, isExact},
		{num("1e3"), datum.Int4, 1000, isExact},
		{num("5.1"), datum.Int4, 6, isAbove},
		{num("-5.1"), datum.Int4, -5, isAbove},
		{num("-0.1"), datum.Int4, 0, isAbove},
		{num("0.1"), datum.Int4, 1, isAbove},
		{num("0"), datum.Int4, 0, isExact},
		{num("32767.5"), datum.Int2, 0, aboveAll},
		{num("-32768.5"), datum.Int2, -32768, isAbove},
		{num("-32769.5"), datum.Int2, 0, belowAll},
		{num("9223372036854775807"), datum.Int8, math.MaxInt64, isExact},
		{num("9223372036854775807.5"), datum.Int8, 0, aboveAll},
		{num("-9223372036854775808.5"), datum.Int8, math.MinInt64, isAbove},
		{num("9223372036854775808"), datum.Int8, 0, aboveAll},
		{num("-9223372036854775809"), datum.Int8, 0, belowAll},
		{num("1e130000"), datum.Int8, 0, aboveAll},
		{num("-1e130000"), datum.Int8, 0, belowAll},
		{num("1e-16000"), datum.Int8, 1, isAbove},
		{num("NaN"), datum.Int8, 0, aboveAll},
		{num("Infinity"), datum.Int8, 0, aboveAll},
		{num("-Infinity"), datum.Int8, 0, belowAll},
	} {
		got, how := ceiling(c.in, c.t)
		if how != c.how || (how == isExact || how == isAbove) && got.Int() != c.want {
			t.Errorf("ceiling(%s, %s) = %d, %d; want %d, %d",
				datum.AppendText(nil, c.in, datum.Numeric, nil), c.t, got.Int(), how, c.want, c.how)
		}
	}
}

func keyTable() *catalog.Table {
	return &catalog.Table{ID: 7, Name: "t", KeyName: "t_pkey", PrimaryKey: []int{0, 1}, Columns: []catalog.Column{
		{Name: "a", Type: datum.Int4, NotNull: true}, {Name: "b", Type: datum.Text, NotNull: true},
		{Name: "x", Type: datum.Int8, NotNull: true, Serial: true}, {Name: "gone", Type: datum.Int4, Dropped: true}}}
}

// TestResolveKeyLimit checks the limit on the number of keys that a statement may address.
func TestResolveKeyLimit(t *testing.T) {
	elems := make([]datum.Datum, 2000)
	for i := range elems {
		elems[i] = datum.NewInt(int64(2 * i))
	}
	table := keyTable()
	table.Columns[1].Type = datum.Int4
	array := expr.NewConst(datum.NewArray(datum.Int4, elems), datum.Int4Array)
	a := &Access{Table: table, Alternatives: []KeyCondition{{Prefix: []KeyValues{
		{Array: array, Type: datum.Int4}, {Array: array, Type: datum.Int4}}}}}
	if _, err := a.Resolve(&expr.Env{}); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.ProgramLimitExceeded {
		t.Errorf("4,000,000 keys: %v", err)
	}
	a.Alternatives[0].Prefix = a.Alternatives[0].Prefix[:1]
	o, err := a.Resolve(&expr.Env{})
	if err != nil || len(o.Spans) != 2000 || len(o.IDs) != 0 {
		t.Errorf("2000 prefixes: %d spans, %d ids, %v", len(o.Spans), len(o.IDs), err)
	}
}

// TestResolveWholeTable checks that a table's key range covers all of its objects and none of another table.
func TestResolveWholeTable(t *testing.T) {
	o, err := (&Access{Table: keyTable(), All: true}).Resolve(&expr.Env{})
	if err != nil || len(o.Spans) != 1 {
		t.Fatal(o, err)
	}
	s := o.Spans[0]
	for id, in := range map[object.ID]bool{
		object.NewID(7, nil): true, object.NewID(7, []byte{0xff, 0xff}): true, object.NewID(8, nil): false, object.NewID(6, []byte{0xff}): false,
	} {
		if (id >= s.Start && id < s.End) != in {
			t.Errorf("%x in the range: %v", id, !in)
		}
	}
}

// TestResolveKeysAndRanges checks that a key inside a range is not returned twice, and that individual keys are
// converted to ranges if the access also has ranges.
func TestResolveKeysAndRanges(t *testing.T) {
	table := keyTable()
	one := func(v int64) KeyValues {
		return KeyValues{Exprs: []expr.Expr{expr.NewConst(datum.NewInt(v), datum.Int4)}, Type: datum.Int4}
	}
	b := KeyValues{Exprs: []expr.Expr{expr.NewConst(datum.NewText("k"), datum.Text)}, Type: datum.Text}
	a := &Access{Table: table, Alternatives: []KeyCondition{
		{Prefix: []KeyValues{one(1)}}, {Prefix: []KeyValues{one(1), b}}, {Prefix: []KeyValues{one(2), b}}, {Prefix: []KeyValues{one(2), b}}}}
	o, err := a.Resolve(&expr.Env{})
	if err != nil || len(o.IDs) != 0 || len(o.Spans) != 2 {
		t.Fatalf("%x %v", o.Spans, err)
	}
	id, _ := KeyOf(table, []datum.Datum{datum.NewInt(2), datum.NewText("k")})
	if o.Spans[1].Start != id || o.Spans[1].End != id+"\x00" {
		t.Errorf("the span of one object is %x", o.Spans[1])
	}
	if a.IsPointLookup() || a.IsSingleKey() {
		t.Error("an access with ranges counts as a key access")
	}
}

// TestResolvePairs checks that multi-column keys are built from parallel arrays, and that keys that cannot exist
// (NULL or out of range) are omitted.
func TestResolvePairs(t *testing.T) {
	table := keyTable()
	array := func(elem, array datum.Type, values ...datum.Datum) KeyValues {
		return KeyValues{Array: expr.NewConst(datum.NewArray(elem, values), array), Type: elem}
	}
	a := &Access{Table: table, Alternatives: []KeyCondition{{Paired: true, Prefix: []KeyValues{
		array(datum.Int8, datum.Int8Array, datum.NewInt(2), datum.NewInt(1), datum.NewInt(1), datum.NewInt(1<<40), datum.Null),
		array(datum.Text, datum.TextArray, datum.NewText("x"), datum.NewText("y"), datum.Null, datum.NewText("z"), datum.NewText("z")),
	}}}}
	o, err := a.Resolve(&expr.Env{})
	if err != nil || !a.IsPointLookup() {
		t.Fatal(err)
	}
	var want []object.ID
	for _, k := range [][]datum.Datum{{datum.NewInt(1), datum.NewText("y")}, {datum.NewInt(2), datum.NewText("x")}} {
		id, err := KeyOf(table, k)
		if err != nil {
			t.Fatal(err)
		}
		want = append(want, id)
	}
	if !slices.Equal(o.IDs, want) {
		t.Errorf("%x, want %x", o.IDs, want)
	}
	a.Alternatives[0].Prefix[1] = KeyValues{Exprs: []expr.Expr{expr.NewConst(datum.NewText("k"), datum.Text)}, Type: datum.Text}
	if o, err = a.Resolve(&expr.Env{}); err != nil || len(o.IDs) != 2 {
		t.Errorf("with one value for all: %x %v", o.IDs, err)
	}
}

// BenchmarkResolvePoint measures the cost of computing the key for a point read.
func BenchmarkResolvePoint(b *testing.B) {
	table := &catalog.Table{ID: 7, PrimaryKey: []int{0}, Columns: []catalog.Column{{Name: "a", Type: datum.Int8}}}
	a := &Access{Table: table, Alternatives: []KeyCondition{{Prefix: []KeyValues{
		{Exprs: []expr.Expr{expr.NewParam(0, datum.Int8)}, Type: datum.Int8}}}}}
	env := &expr.Env{Params: []datum.Datum{datum.NewInt(42)}}
	b.ReportAllocs()
	for b.Loop() {
		if o, err := a.Resolve(env); err != nil || len(o.IDs) != 1 {
			b.Fatal(err)
		}
	}
}

// TestSinglePartition checks which accesses have a single home partition. An access must fix every placement
// column, and all key columns before it, to one value.
func TestSinglePartition(t *testing.T) {
	table := *keyTable()
	one := KeyValues{Exprs: []expr.Expr{expr.NewConst(datum.NewInt(1), datum.Int4)}, Type: datum.Int4}
	other := KeyValues{Exprs: []expr.Expr{expr.NewConst(datum.NewInt(2), datum.Int4)}, Type: datum.Int4}
	two := KeyValues{Exprs: append(one.Exprs, one.Exprs...), Type: datum.Int4}
	array := KeyValues{Array: one.Exprs[0], Type: datum.Int4}
	for _, c := range []struct {
		placed []int
		a      Access
		want   bool
	}{
		{[]int{0}, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{one}}}}, true},
		{[]int{0}, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{one, two}}}}, true},
		{[]int{1}, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{one}}}}, false},
		{[]int{1}, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{two, one}}}}, false},
		{[]int{1, 0}, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{one, one}}}}, true},
		{[]int{0}, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{two}}}}, false},
		{[]int{0}, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{array}}}}, false},
		{[]int{0}, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{one}}, {Prefix: []KeyValues{other}}}}, false},
		{[]int{0}, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{one}}, {Prefix: []KeyValues{one, other}}}}, true},
		{[]int{1}, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{one, one}}, {Prefix: []KeyValues{one, other}}}}, false},
		{[]int{0}, Access{Alternatives: []KeyCondition{{}}}, false},
		{[]int{0}, Access{All: true}, false},
		{[]int{0}, Access{}, false},
		{nil, Access{Alternatives: []KeyCondition{{Prefix: []KeyValues{one}}}}, false},
	} {
		table.Placement.Static, table.Placement.Columns = true, c.placed
		c.a.Table = &table
		if got := c.a.SinglePartition(); got != c.want {
			t.Errorf("%v, %+v: %v", c.placed, c.a.Alternatives, got)
		}
		table.Placement.Static = false
		if c.a.SinglePartition() {
			t.Error("a table without static placement has a single partition")
		}
	}
}

// interrupted is a context that reports cancellation from the nth call of Err onward.
type interrupted struct {
	context.Context
	looks, n int
}

func (c *interrupted) Err() error {
	if c.looks++; c.looks >= c.n {
		return context.Canceled
	}
	return nil
}

// A statement with many keys can be canceled while the keys are computed, not only while they are sorted.
func TestResolveIsCancelable(t *testing.T) {
	const many = 500
	var out, in []expr.Expr
	for i := range many * many {
		out = append(out, expr.NewConst(datum.NewInt(math.MaxInt32+1+int64(i)), datum.Int8))
		if i < many {
			in = append(in, expr.NewConst(datum.NewInt(int64(i)), datum.Int4))
		}
	}
	texts := make([]expr.Expr, many)
	for i := range texts {
		texts[i] = expr.NewConst(datum.NewText(string(rune('a'+i))), datum.Text)
	}
	for what, a := range map[string]KeyCondition{
		"keys that no object has": {Prefix: []KeyValues{{Exprs: out, Type: datum.Int8}}},
		"pairs of values":         {Prefix: []KeyValues{{Exprs: in, Type: datum.Int4}, {Exprs: texts, Type: datum.Text}}},
	} {
		r := keyResolver{table: keyTable(), env: &expr.Env{Env: sqlfn.Env{Interrupt: &interrupted{Context: t.Context(), n: 100}}}}
		if _, err := r.prefixes(&a); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
