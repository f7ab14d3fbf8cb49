package pgcatalog

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Format version 10 may hold any text as the name of an operator class.
func TestUnknownOperatorClassIsNotPrinted(t *testing.T) {
	table := &catalog.Table{Columns: []catalog.Column{{Name: "n", Type: datum.Int4}}}
	key := &catalog.IndexKey{Type: datum.Int4, Operators: "); ALTER ROLE author SUPERUSER; SELECT (1"}
	if got := new(Source).keyText(table, "btree", key, false, false); got != "n" {
		t.Errorf("the key is printed as %q, want n", got)
	}
}
