package pgcatalog

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// TestTypesMatchPgType compares the definition of every built-in type with its row from PostgreSQL's pg_type.
func TestTypesMatchPgType(t *testing.T) {
	for _, typ := range datum.BuiltinTypes() {
		if typ.IsUserDefined() {
			continue
		}
		row := builtinTypeRow(typ.OID)
		if row == nil {
			t.Errorf("pg_type lacks %s; run \"go generate ./planner/sysviews/pgcatalog\"", typ)
			continue
		}
		isSet := func(column string) bool { return oidOf(row.get(column)) != 0 }
		check := func(column string, got, want datum.Datum) {
			if !datum.Equal(got, want) {
				t.Errorf("the definition of %s gives %v for %s, but PostgreSQL has %v", typ, got, column, want)
			}
		}
		array, _ := typ.Array()
		_, modifierErr := datum.ByName(typ.Name(), []int32{1})
		check("typname", text(typ.Name()), row.get("typname"))
		check("typlen", integer(int(typ.Len())), row.get("typlen"))
		check("typispreferred", datum.NewBool(typ.IsPreferred()), row.get("typispreferred"))
		check("typtype = 'p'", datum.NewBool(typ.IsPseudo()), datum.NewBool(row.get("typtype").String() == "p"))
		check("typmodin <> 0", datum.NewBool(modifierErr == nil), datum.NewBool(isSet("typmodin")))
		if !typ.IsCatalogVector() { // ssmr has no arrays of arrays
			check("typarray", integer(array.OID), row.get("typarray"))
		}
		if !typ.Is(datum.RecordArray) { // it resolves like any other array
			check("typcategory", text(string(typ.Category())), row.get("typcategory"))
		}
		if !typ.Is(datum.Unknown) { // a literal can have a COLLATE clause
			check("typcollation <> 0", datum.NewBool(typ.IsCollatable()), datum.NewBool(isSet("typcollation")))
		}
	}
}

// TestTypesHaveComparisons checks that a type has the comparison operators if PostgreSQL can sort it.
func TestTypesHaveComparisons(t *testing.T) {
	for _, typ := range datum.BuiltinTypes() {
		if typ.IsArray() || operatorClass("btree", "", typ) == 0 {
			continue
		}
		if !typ.IsComparable() {
			t.Errorf("%s has a btree operator class, but is defined as incomparable", typ)
		}
		for _, op := range []string{"=", "<>", "<", "<=", ">", ">="} {
			if _, err := expr.NewOperator(op, expr.NewColumn(0, typ, "a"), expr.NewColumn(1, typ, "b")); err != nil {
				t.Errorf("%s %s %s: %v", typ, op, typ, err)
			}
		}
	}
}

// TestFunctionsAreListedOnce checks that pg_proc.tsv does not repeat a function that pgProc takes from package expr.
func TestFunctionsAreListedOnce(t *testing.T) {
	for _, f := range functions() {
		if builtins("pg_proc").byOID[f.ID] != nil {
			t.Errorf("pg_proc has two rows for %s (%d); run \"go generate ./planner/sysviews/pgcatalog\"", f.Name, f.ID)
		}
	}
}
