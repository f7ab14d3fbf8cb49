package index

import (
	"bytes"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// A row that is reconstructed from an index entry has the same values as the stored row. No row is reconstructed
// from an entry whose key is truncated or Unknown.
func TestRowFromEntryMatchesStoredRow(t *testing.T) {
	table := &catalog.Table{ID: 1, PrimaryKey: []int{0}, Columns: []catalog.Column{
		{Name: "id", Type: datum.Int8}, {Name: "a", Type: datum.Text}, {Name: "b", Type: datum.Date}, {Name: "price", Type: datum.Numeric}, {Name: "other", Type: datum.Int4}}}
	x := &catalog.Index{OID: 9, Method: "btree", Reads: []int{1, 2, 3}}
	for _, c := range []int{1, 3, 2} {
		x.Keys = append(x.Keys, catalog.IndexKey{Column: c, Type: table.Columns[c].Type})
	}
	set := func(columns ...int) datum.ColumnSet {
		s := datum.ColumnSet{}
		for _, c := range columns {
			s = s.With(c)
		}
		return s
	}
	for _, missing := range []datum.ColumnSet{nil, set(3), set(4), set(0, 5), set(300)} {
		if NewRowDecoder(table, x, missing) != nil {
			t.Errorf("an index has columns %b", missing)
		}
	}
	rows, n := NewRowDecoder(table, x, set(0, 1, 2)), New(table, x)
	price, err := datum.ParseText("1.50", datum.Numeric, &datum.Format{})
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range []datum.Datum{datum.Null, datum.NewText(""), datum.NewText("x\x00y"), datum.NewText(strings.Repeat("long", MaxBytes))} {
		row := []datum.Datum{datum.NewInt(-1 << 40), a, datum.NewDate(7), price, datum.NewInt(1)}
		keys, _ := n.Append(nil, &expr.Env{Row: row})
		primary, err := datum.AppendKey(nil, row[0], datum.Int8)
		if err != nil {
			t.Fatal(err)
		}
		got := rows.Row(keys, primary, nil)
		if len(a.String()) > MaxBytes {
			if got != nil {
				t.Error("a row was reconstructed from a truncated entry")
			}
			continue
		}
		decoded := make([]datum.Datum, len(row))
		if err := datum.DecodeRow(got, decoded, nil, nil); err != nil {
			t.Fatal(err)
		}
		for c := range 3 {
			if !datum.Equal(decoded[c], row[c]) || decoded[c].IsNull() != row[c].IsNull() {
				t.Errorf("column %d is %s, not %s", c, decoded[c], row[c])
			}
		}
	}
	if rows.Row([]byte{Unknown}, nil, nil) != nil {
		t.Error("a row was reconstructed from an entry without keys")
	}
}

// INCLUDE columns are decoded with the exact values of the row, not with the normalized values of the index key.
func TestRowsHaveIncludedColumns(t *testing.T) {
	table := &catalog.Table{ID: 1, PrimaryKey: []int{0}, Columns: []catalog.Column{
		{Name: "id", Type: datum.Int8}, {Name: "price", Type: datum.Numeric}, {Name: "note", Type: datum.Text}}}
	x := &catalog.Index{OID: 9, Method: "btree", Keys: []catalog.IndexKey{{Column: 1, Type: datum.Numeric}}, Reads: []int{1}, Include: []int{1, 2}}
	rows, n := NewRowDecoder(table, x, datum.ColumnSet{}.With(0).With(1).With(2)), New(table, x)
	price, err := datum.ParseText("1.50", datum.Numeric, &datum.Format{})
	if err != nil {
		t.Fatal(err)
	}
	for _, note := range []datum.Datum{datum.Null, datum.NewText("a"), datum.NewText(strings.Repeat("long", MaxBytes))} {
		env := &expr.Env{Row: []datum.Datum{datum.NewInt(5), price, note}}
		keys, _ := n.Append(nil, env)
		primary, err := datum.AppendKey(nil, env.Row[0], datum.Int8)
		if err != nil {
			t.Fatal(err)
		}
		got, want := rows.Row(keys, primary, n.AppendIncluded(nil, env)), datum.AppendRow(nil, env.Row)
		if len(note.String()) > MaxBytes {
			want = nil
		}
		if !bytes.Equal(got, want) {
			t.Errorf("the row is %x, not %x", got, want)
		}
	}
}
