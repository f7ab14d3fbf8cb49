package constraint

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/execute/scans"
)

func TestFindingParentsIsCancelable(t *testing.T) {
	cause := errors.New("canceled")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	table := &catalog.Table{OID: 1, Columns: make([]catalog.Column, 1), PrimaryKey: []int{0}}
	ce := New(&scans.Scanner{}, nil)
	if err := ce.FindParents(ctx, table, &catalog.ForeignKey{Parent: 1, ParentColumns: []int{0}}, make([]RowChange, 1000)); !errors.Is(err, cause) {
		t.Errorf("got %v, want %v", err, cause)
	}
}
