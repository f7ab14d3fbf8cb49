package placement

import "testing"

// A policy is configured once for each table, so tables that differ only in their schema must not share a key.
func TestTablesOfDifferentSchemasAreConfiguredSeparately(t *testing.T) {
	if tableKey(nil, Table{Schema: "acme", Name: "orders"}) == tableKey(nil, Table{Schema: "zeta", Name: "orders"}) {
		t.Error("the tables have the same key")
	}
}
