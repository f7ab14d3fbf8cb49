package catalog

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// A transaction that changes both the catalog and rows must commit in the oracle and in the partitions. A single
// decision row determines the outcome for both. The transaction inserts this row, marked as committed, atomically
// with its other writes. To resolve a transaction whose node has failed, another node tries to insert the same row
// marked as aborted. Each decision row has its own table. The table is dropped once the oracle knows the outcome,
// so the row can never be inserted again.

// DecisionTable returns the descriptor of the table that holds a transaction's commit decision. The table is not
// listed in the catalog.
func DecisionTable(id object.TableID) *Table {
	return &Table{
		ID: id, OID: object.OID(id), Schema: CatalogSchema, Version: 1, Name: "pg_xact",
		Columns:    []Column{{Name: "transaction", Type: datum.Int4, NotNull: true}, {Name: "committed", Type: datum.Bool, NotNull: true}},
		PrimaryKey: []int{0}, KeyName: "pg_xact_pkey", Placement: Placement{Policy: "hash", Static: true},
	}
}

// Decision returns the object ID and the encoded row of the only row in a DecisionTable.
func Decision(id object.TableID, committed bool) (object.ID, []byte) {
	key, err := datum.AppendKey(nil, datum.NewInt(1), datum.Int4)
	if err != nil {
		panic(err) // encoding an integer key cannot fail
	}
	return object.NewID(id, key), datum.AppendRow(nil, []datum.Datum{datum.NewInt(1), datum.NewBool(committed)})
}
