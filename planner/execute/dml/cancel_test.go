package dml

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/constraint"
)

func TestDecodingChangesIsCancelable(t *testing.T) {
	cause := errors.New("canceled")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	table := &catalog.Table{OID: 1, Columns: make([]catalog.Column, 1), PrimaryKey: []int{0}}
	w := &writeOperation{}
	w.cmd.Kind, w.output.constraintColumns = command.Delete, 1
	for range 1000 {
		w.output.rows = append(w.output.rows, returnedRow{row: datum.AppendTuple(nil, []datum.Datum{datum.NewInt(1)})})
	}
	if _, err := w.changes(ctx, &constraint.Set{Table: table, Columns: []int{0}}); !errors.Is(err, cause) {
		t.Errorf("got %v, want %v", err, cause)
	}
}
