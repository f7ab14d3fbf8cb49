package scans

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// BatchRows and BatchBytes are the approximate number of rows and bytes that a build or a check of a whole table
// processes in one step.
const (
	BatchRows  = 1000
	BatchBytes = 1 << 20
)

// RowsPerBatch returns BatchRows, or fewer for a wide table, because each row in memory has a slot for every
// column.
func RowsPerBatch(t *catalog.Table) int {
	return min(inject.Shrink(inject.BuildSteps, BatchRows, 16), 4*BatchBytes/(len(t.Columns)*int(datum.SlotBytes)))
}

// ScanOfColumns returns a scan of the primary key and the given columns of all rows.
func ScanOfColumns(t *catalog.Table, columns []int) *plan.Scan {
	scan := &plan.Scan{Table: t, Access: &plan.Access{Table: t, All: true}}
	scan.Program.PushdownExpr = projection.KeyAndColumns(t, columns)
	scan.Columns, scan.Program.Encoded = len(scan.Program.Project), command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	return scan
}

// HasRow reports whether a row of t matches a filter, which is a table expression or nil.
func (sc *Scanner) HasRow(ctx context.Context, t *catalog.Table, filter expr.Expr) (bool, error) {
	onNode := expr.HasRoutine(filter)
	scan := &plan.Scan{Table: t, Access: &plan.Access{Table: t, All: true}}
	if onNode {
		scan.Program.Project, scan.Columns = projection.AllColumns(t), len(t.Columns)
	} else {
		scan.Program.Filter, scan.Limit = filter, &plan.Limit{Count: expr.NewConst(datum.NewInt(1), datum.Int8)}
	}
	scan.Program.Encoded = command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	rows, err := sc.OpenScan(scan)
	if err != nil {
		return false, err
	}
	defer rows.Close()
	for {
		row, found, err := rows.Next(ctx)
		if err != nil || !found || !onNode {
			return found, err
		}
		sc.Settings.Values.Release()
		sc.Env.Row = row
		if found, _, err = expr.EvalBoolOfTable(uint32(t.OID), filter, &sc.Env); err != nil || found {
			return found, err
		}
	}
}

// IsEmpty reports whether the statement sees no rows in t.
func (sc *Scanner) IsEmpty(ctx context.Context, t *catalog.Table) (bool, error) {
	found, err := sc.HasRow(ctx, t, nil)
	return !found, err
}

// ScanPartitions sends a read of key ranges to the given partitions. It reads the statement's snapshot, if there is one.
// The rows have width columns, and are merged in the given order unless it is nil.
func (sc *Scanner) ScanPartitions(t *catalog.Table, read command.Read, width int, order []command.SortKey, parts []object.PartitionID) operator.Rows {
	read.ChunkBytes = sc.svc.cfg.ChunkBytes
	scan := sc.scan(t, read, width, order, parts)
	scan.useSnapshot(sc.Snapshot)
	return scan
}

// CheckLocalIndexes asks partition p to compare its local indexes of t with its rows in the statement's snapshot. It passes
// at most limit differences to report, and stops at the first error.
func (sc *Scanner) CheckLocalIndexes(ctx context.Context, t *catalog.Table, p object.PartitionID, limit int64, report func(command.IndexMismatch) error) error {
	read := command.Read{Table: t.ID, Schema: t.Version, Spans: []command.Span{command.TableSpan(t.ID)}, CheckIndexes: true, Limit: limit}
	err := sc.svc.readChunks(ctx, sc.Snapshot, p, t, &read, func(chunk *command.ReadChunk) (bool, error) {
		for _, row := range chunk.Rows {
			m, err := command.DecodeMismatch(row)
			if err == nil {
				err = report(m)
			}
			if err != nil {
				return false, err
			}
		}
		return true, nil
	})
	if errors.Is(err, routing.ErrSnapshotTooOld) {
		return routing.MarkRestartable(routing.ErrRetryBudgetExhausted("it has not received the table's descriptor"))
	} else if err != nil {
		return routing.ReadError(ctx, err)
	}
	return nil
}

// readChunks sends a read to one partition, outside any transaction, and calls visit with each chunk until it returns false
// or an error. It reads the latest state if from is nil.
func (svc *Service) readChunks(ctx context.Context, from routing.Snapshot, p object.PartitionID, t *catalog.Table, read *command.Read, visit func(*command.ReadChunk) (more bool, err error)) error {
	chunk, err := svc.router.Read(ctx, from, p, t, read, nil)
	for err == nil {
		cursor, more := chunk.Cursor, false
		if chunk.Err != nil {
			err = chunk.Err
		} else {
			more, err = visit(chunk)
		}
		if cursor.IsZero() {
			break
		}
		if more && err == nil {
			if chunk, err = svc.deps.Partitions.Next(ctx, p, cursor); err == nil {
				continue
			}
			err = routing.ReadError(ctx, err)
		}
		svc.deps.Partitions.CloseCursor(p, cursor)
		break
	}
	return err
}

// readPartition sends a read to one partition, outside any statement, and calls visit with each row until it returns
// false. width is the number of columns in a row.
func (svc *Service) readPartition(ctx context.Context, p object.PartitionID, t *catalog.Table, read *command.Read, width int, visit func([]datum.Datum) (bool, error)) error {
	return svc.readChunks(ctx, nil, p, t, read, func(chunk *command.ReadChunk) (bool, error) {
		for _, b := range chunk.Rows {
			row, err := projection.Decode(ctx, b, nil, width, false)
			if err != nil {
				return false, err
			}
			if more, err := visit(row); !more {
				return false, err
			}
		}
		return true, nil
	})
}
