package catalog

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

func enumType(n uint32) datum.Type { return datum.Type{OID: datum.EnumOID(n), Mod: -1} }

// catalogOfEnums has the enums 1 and 2, each with a renamed value, and a table with a column of the first.
func catalogOfEnums() (*Snapshot, *Table) {
	s := &Snapshot{}
	for n, name := range map[uint32]string{1: "used", 2: "other"} {
		e := NewEnum([]string{"a", "b"})
		e.Values[1] = e.Values[1].WithLabel("c")
		s.PutDefinition(&Definition{OID: object.OID(enumType(n).OID), Class: TypeClass, Name: name, Enum: e})
	}
	t := &Table{ID: 1, OID: 20000, Name: "t", Columns: []Column{{Name: "m", Type: enumType(1)}}}
	s.PutTable(t)
	return s, t
}

func TestCommandsCarryOnlyTheirLabels(t *testing.T) {
	s, table := catalogOfEnums()
	set := LabelSet{Catalog: s}
	set.AddTable(&Table{Columns: []Column{{Name: "n", Type: datum.Int4}}})
	set.AddExpr(expr.NewColumn(0, datum.Int4, "n"))
	if got := set.Labels.AddTo("UTC"); got != "UTC" {
		t.Errorf("a command without enums has the format %q", got)
	}
	set.AddTable(table)
	if renamed := set.Labels.RenamedValues(enumType(1)); len(set.Labels) != 1 || len(renamed) != 1 || renamed[0].Text() != "c" {
		t.Errorf("a command has the labels %v, want only c of its table's enum", set.Labels)
	}
}

func TestRenamingBackRestoresTheValue(t *testing.T) {
	v := NewEnum([]string{""}).Values[0]
	if got := v.WithLabel("a").WithLabel("b").WithLabel(""); got != v {
		t.Errorf("got %+v, want %+v", got, v)
	}
}

// TestDerivesFromLabels uses an index that SQL can no longer create.
func TestDerivesFromLabels(t *testing.T) {
	s, table := catalogOfEnums()
	used, other := object.OID(enumType(1).OID), object.OID(enumType(2).OID)
	if s.DerivesFromLabels(used) {
		t.Error("a plain column derives from labels")
	}
	cast, err := expr.NewCast(expr.NewColumn(0, enumType(1), "m"), datum.Text)
	if err != nil {
		t.Fatal(err)
	}
	indexed := *table
	indexed.Indexes = []Index{{Name: "i", Keys: []IndexKey{{Column: -1, Value: &StoredExpr{Expr: expr.Append(nil, cast)}}}}}
	s.PutTable(&indexed)
	if !s.DerivesFromLabels(used) || s.DerivesFromLabels(other) {
		t.Errorf("the index derives from its enum: %t, and from another: %t", s.DerivesFromLabels(used), s.DerivesFromLabels(other))
	}
}
