package scans

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
)

// ExportChunkBytes is the approximate size of the rows that Export.Scan passes to one call of its callback.
const ExportChunkBytes = 512 << 10

// Export reads whole tables from one snapshot, without checking privileges or row security. It is
// safe for concurrent use.
type Export struct {
	svc      *Service
	snapshot *snapshots.Snapshot
	held     map[object.TableID]bool // see IgnoreUncommitted
}

// BeginExport takes a snapshot of the tables, which lasts until Close but no longer than txn.Config.SnapshotAge.
func (svc *Service) BeginExport(ctx context.Context, tables ...*catalog.Table) (*Export, error) {
	s, err := svc.deps.Txns.Snapshots.ForStatement(ctx, tables...)
	if err != nil {
		return nil, err
	}
	return svc.ExportOf(s), nil
}

// ExportOf returns an export of a snapshot. Close is then the same as releasing the snapshot.
func (svc *Service) ExportOf(s *snapshots.Snapshot) *Export { return &Export{svc: svc, snapshot: s} }

// IgnoreUncommitted lets Scan read t although the snapshot may have the private descriptor of the transaction that holds it.
// The caller must have seen the same holder before and after it took the snapshot. Call it before the first Scan.
func (e *Export) IgnoreUncommitted(t *catalog.Table) {
	if e.held == nil {
		e.held = make(map[object.TableID]bool)
	}
	e.held[t.ID] = true
}

// Close releases the snapshot.
func (e *Export) Close() { e.snapshot.Release() }

// Scan passes the rows of t that are in partition p to use, in key order. Each row is a datum.AppendTuple encoding with
// one value for each of t.Columns. Dropped columns are NULL.
//
// The error is routing.ErrReplan or routing.ErrSnapshotTooOld if the snapshot has another version of the descriptor. It
// is routing.ErrRestart if the snapshot was lost.
func (e *Export) Scan(ctx context.Context, t *catalog.Table, p object.PartitionID, use func(rows [][]byte) error) error {
	return e.ScanSpan(ctx, t, p, command.TableSpan(t.ID), use)
}

// ScanSpan is Scan for the rows in a key range.
func (e *Export) ScanSpan(ctx context.Context, t *catalog.Table, p object.PartitionID, span command.Span, use func(rows [][]byte) error) error {
	parts, _, err := e.snapshot.PartitionsOf(t)
	if err != nil || !slices.Contains(parts, p) {
		return err
	}
	var program command.PushdownExpr
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Dropped {
			program.Project = append(program.Project, expr.NewConst(datum.Null, datum.Bool))
		} else {
			program.Project = append(program.Project, expr.NewColumn(i, c.Type, c.Name))
		}
	}
	var descriptor []byte
	if e.held[t.ID] {
		if descriptor, err = command.EncodeTable(t); err != nil {
			return err
		}
	}
	return e.svc.readChunks(ctx, e.snapshot, p, t, &command.Read{
		Table: t.ID, Schema: t.Version, Spans: []command.Span{span},
		PushdownExpr: command.EncodePushdownExpr(&program), Limit: -1, ChunkBytes: ExportChunkBytes, Descriptor: descriptor,
	}, func(chunk *command.ReadChunk) (bool, error) {
		if chunk.Rejection != nil {
			return false, fmt.Errorf("scans: partition %d rejected a scan of a snapshot with reason %d", p, chunk.Rejection.Reason)
		}
		return true, use(chunk.Rows)
	})
}
