package index

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

var table = &catalog.Table{Columns: []catalog.Column{{Name: "s", Type: datum.Text}, {Name: "n", Type: datum.Numeric}, {Name: "i", Type: datum.Int4}, {Name: "j", Type: datum.JSONB}}}

func function(t *testing.T, name string, args ...expr.Expr) expr.Expr {
	t.Helper()
	x, err := expr.NewFunction(name, args...)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func column(i int) expr.Expr {
	return expr.NewColumn(i, table.Columns[i].Type, table.Columns[i].Name)
}

func on(x expr.Expr) *catalog.Index {
	d := &catalog.Index{Method: "btree", Keys: []catalog.IndexKey{{Column: -1, Type: x.Type(), Value: &catalog.StoredExpr{Expr: expr.Append(nil, x)}}}}
	if c, ok := x.(*expr.Column); ok {
		d.Keys[0].Column, d.Reads = c.Index, []int{c.Index}
	}
	return d
}

// TestMaintainedIndexKinds checks for which kinds of index a partition maintains entries.
func TestMaintainedIndexKinds(t *testing.T) {
	unique, gin := on(column(0)), on(column(0))
	unique.Unique, gin.Method = true, "gin"
	system := on(column(0))
	system.Reads = []int{len(table.Columns)}
	quotient, err := expr.NewOperator("/", column(2), column(2))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what string
		x    *catalog.Index
		kept bool
	}{
		{"a column", on(column(0)), true},
		{"lower", on(function(t, "lower", column(0))), true},
		{"an operator", on(quotient), true},
		{"unique", unique, false},
		{"gin", gin, false},
		{"a system column", system, false},
		{"jsonb", on(column(3)), false},
		{"a text in jsonb", on(function(t, "jsonb_object_field_text", column(3), expr.NewConst(datum.NewText("a"), datum.Text))), true},
		{"one whose name comes from the row", on(function(t, "jsonb_object_field_text", column(3), column(0))), false},
		{"a costly function", on(function(t, "md5", column(0))), false},
		{"lower of one", on(function(t, "lower", function(t, "md5", column(0)))), false},
	} {
		if got := New(table, c.x) != nil; got != c.kept {
			t.Errorf("%s: maintained = %v", c.what, got)
		}
	}
}

// TestKeys checks the keys of index entries. A key is Unknown if it is too expensive to compute, or if it needs
// the case of a non-ASCII character and lacks FoldsUnicode.
func TestKeys(t *testing.T) {
	huge, _, err := apd.NewFromString(strings.Repeat("9", 5000))
	if err != nil {
		t.Fatal(err)
	}
	text := func(s string) []byte {
		b, _ := datum.AppendKey(nil, datum.NewText(s), datum.Text)
		return b
	}
	lower, upper := function(t, "lower", column(0)), function(t, "upper", column(0))
	name := func(s string) expr.Expr { return expr.NewConst(datum.NewText(s), datum.Text) }
	part := function(t, "jsonb_object_field_text", function(t, "jsonb_object_field", column(3), name("a")), name("b"))
	null, _ := datum.AppendKey(nil, datum.Null, datum.Text)
	for _, c := range []struct {
		of   expr.Expr
		s, j string
		n    *apd.Decimal
		want []byte
	}{
		{of: lower, s: "Ab1", want: text("ab1")},
		{of: upper, s: "Ab1", want: text("AB1")},
		{of: lower, s: "É", want: []byte{Unknown}},
		{of: column(0), s: "É", want: text("É")},
		{of: column(0), s: strings.Repeat("x", 2*MaxBytes), want: text(strings.Repeat("x", 2*MaxBytes))[:MaxBytes]},
		{of: column(1), n: huge, want: []byte{Unknown}},
		{of: part, j: `{"a": {"b": "x\"\nY"}}`, want: text("x\"\nY")},
		{of: part, j: `{"a": {"b": [1.50, {"c": true}]}}`, want: text(`[1.50, {"c": true}]`)},
		{of: part, j: `{"a": {"b": null}}`, want: null},
		{of: part, j: `{"a": 1}`, want: null},
		{of: part, want: null},
		{of: function(t, "lower", part), j: `{"a": {"b": "Y"}}`, want: text("y")},
		{of: part, j: `{"a": {"b": "x"}, "c": "` + strings.Repeat("x", maxDocument) + `"}`, want: []byte{Unknown}},
	} {
		row := []datum.Datum{datum.NewText(c.s), datum.Null, datum.Null, datum.Null}
		if c.j != "" {
			row[3] = datum.NewJSONB(c.j)
		}
		if c.n != nil {
			row[1] = datum.NewNumeric(c.n)
		}
		got, ok := New(table, on(c.of)).Append(nil, &expr.Env{Row: row})
		if !ok || !bytes.Equal(got, c.want) {
			t.Errorf("%s of %.10q: %x", expr.Format(c.of), c.s, got)
		}
	}
}

// FuzzRange checks that the entry range for a key range includes the entries of all its keys, even if long keys are
// truncated.
func FuzzRange(f *testing.F) {
	f.Add("a", "b", "c", uint16(1020))
	f.Add("", "a", "", uint16(1024))
	f.Fuzz(func(t *testing.T, start, key, end string, before uint16) {
		long := strings.Repeat("k", int(before)%(2*MaxBytes))
		start, key, end = long+start, long+key, long+end
		if !(start <= key && key < end) {
			return
		}
		entry := key
		if len(entry) > MaxBytes {
			entry = entry[:MaxBytes] + "the primary key"
		}
		from, to := Range(start, end)
		if entry < from || to != "" && entry >= to {
			t.Errorf("%q is not in [%q, %q)", entry, from, to)
		}
	})
}

// A lookup skips the entries with unknown keys only if no row can have one.
func TestAlwaysKnown(t *testing.T) {
	with := func(c catalog.Column) *catalog.Table {
		return &catalog.Table{Columns: append(slices.Clip(table.Columns), c)}
	}
	for _, c := range []struct {
		what string
		t    *catalog.Table
		key  expr.Expr
		want bool
	}{
		{"text", table, column(0), true},
		{"an integer", table, column(2), true},
		{"a numeric, which may be too large", table, column(1), false},
		{"an expression", table, function(t, "lower", column(0)), false},
		{"a table with a row value", with(catalog.Column{Type: datum.Record}), column(2), false},
		{"a table with a dropped column", with(catalog.Column{Type: datum.Int4, Dropped: true}), column(2), false},
	} {
		if got := New(c.t, on(c.key)).AlwaysKnown; got != c.want {
			t.Errorf("%s: AlwaysKnown is %v, want %v", c.what, got, c.want)
		}
	}
}
