package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// reservedSequenceValues holds the values of a column's sequence that a statement has allocated but not used yet.
type reservedSequenceValues struct {
	column int
	catalog.SequenceBlock
}

// maxReservedValues limits the number of sequence values that a statement allocates at once.
const maxReservedValues = 1 << 14

// nextSerial returns the next value of a column's sequence. It allocates all the values that the statement needs at
// once, so that its rows get consecutive values despite concurrent inserts.
func (in *insertExecution) nextSerial(ctx context.Context, column int) (int64, error) {
	at := slices.IndexFunc(in.reserved, func(d reservedSequenceValues) bool { return d.column == column })
	if at < 0 {
		at = len(in.reserved)
		in.reserved = append(in.reserved, reservedSequenceValues{column: column})
	}
	d := &in.reserved[at]
	if d.N == 0 {
		var err error
		if d.SequenceBlock, err = in.wr.NextValues(ctx, in.n.Table.Columns[column].Sequence, min(in.remainingSerials(column), maxReservedValues)); err != nil {
			return 0, err
		}
	}
	return d.Next(), nil
}

// remainingSerials counts the rows, from the current one on, that need a value from a column's sequence. It stops at
// a row that may call nextval itself, so that the values are drawn in the order of the rows.
func (in *insertExecution) remainingSerials(column int) (n int) {
	for _, row := range in.n.Rows[in.row:] {
		if in.mayCallNextval(row) {
			return max(n, 1)
		}
		if row[column] == nil {
			n++
		}
	}
	return n
}

func (in *insertExecution) mayCallNextval(row []expr.Expr) bool {
	return in.n.RowByRow || slices.ContainsFunc(row, expr.HasVolatileSessionCall)
}

// serialValues returns the source of the values of serial columns.
func (in *insertExecution) serialValues(ctx context.Context) plan.NextSerialFunc {
	t := in.n.Table
	return func(column int) (int64, error) {
		v, err := in.nextSerial(ctx, column)
		if err == nil {
			in.wr.Settings.NoteGenerated(t.Columns[column].Sequence, v)
		}
		return v, err
	}
}
